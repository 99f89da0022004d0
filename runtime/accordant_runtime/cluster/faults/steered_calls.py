"""A node's calls to services, with the picks and faults that a test has chosen (steering.py)."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any
from uuid import uuid4

from accordant_runtime.calls import Call, Values
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.faults.steering import (
    Fault,
    Faults,
    name_of,
    picked_index,
    take_fault,
)
from accordant_runtime.codec import Json
from accordant_runtime.contract import Message, Role
from accordant_runtime.host.calls.service_calls import ServiceCalls
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.indexing.indexes import Searcher


class SteeredCalls(ServiceCalls):
    """`picks` has values by operation. `on_fault` learns of each call that meets a fault."""

    def __init__(self, host: Any, outcome: Callable[[int, Message], None]) -> None:
        super().__init__(host, outcome)
        self.picks: dict[str, list[Json]] = {}
        self.planned: Faults = []
        self.on_fault: Callable[[Call, Fault], None] = lambda call, fault: None
        self.refusal: ClusterFailure | None = None

    def _declare(self, name: str, agreed: Mapping[str, str]) -> Declaration:
        declaration = _SteeredDeclaration(self._host.module, name, self._host.cluster, agreed)
        declaration.calls = self
        return declaration

    async def _answer(self, call: Call) -> Message:
        fault = take_fault(self.planned, name_of(call.site))
        if fault is None:
            return await self.run(call)
        self.on_fault(call, fault)
        if fault == "drop_answer":
            await self.run(call)
        raise Unknown(f"the test has asked for `{fault}`")

    async def run(self, call: Call) -> Message:
        """Run a call without a fault. Raises `Unknown`, and `ClusterFailure` for a wrong pick."""
        try:
            return await super()._answer(call)
        except Unknown:
            if self.refusal is None:
                raise
            raise self.refusal from None  # which the database has taken for a failed operation


class _SteeredDeclaration(Declaration):
    """A service whose picks take the chosen values."""

    calls: SteeredCalls

    def run(self, code: Role, operation: str, arguments: Values, **options: Any) -> Ran:
        """Run an operation; see `Declaration`."""
        name = f"{self.name}.{operation}"
        wanted = self.calls.picks.get(name)
        if not wanted:
            return super().run(code, operation, arguments, **options)
        left = [*wanted]

        def pick(candidates: Sequence[Any]) -> Any:
            if not left:
                return candidates[0]
            try:
                return candidates[picked_index(self.codec, name, left.pop(0), candidates)]
            except ClusterFailure as refusal:
                self.calls.refusal = refusal
                raise

        draw = options.pop("fresh", lambda *_: str(uuid4()))

        def fresh(*tables: str) -> object:
            left[:] = wanted  # the operation begins again
            return draw(*tables)

        service: Any = code
        index = getattr(service, "_index", None)
        if index is not None:
            service._index = _Scanning(index)
        try:
            return super().run(code, operation, arguments, **options, pick=pick, fresh=fresh)
        finally:
            if index is not None:
                service._index = index


class _Scanning:
    """Keeps a service's indexes right, but has it scan: an index gives a `pick` one candidate."""

    def __init__(self, searcher: Searcher) -> None:
        self.tracked = searcher.tracked

    def find(self, kind: str, queries: Callable[[], Any], summand: object = None) -> bool:
        """Decline the search."""
        return False
