"""Reads the services of an audit into tables, and changes nothing where they are stored."""

import asyncio
import math
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from typing import Any

from accordant_runtime.contract import Message, Module, Role
from accordant_runtime.groups import service_of
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.upgrades.service_overrides import with_keys
from accordant_runtime.services import places
from accordant_runtime.services.adapter import connect
from accordant_runtime.services.checked_reading import CheckedReading
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.spellings.compared import Compared
from accordant_runtime.versions import rows_of

from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.spellings import Spellings
from accordant.conformance.audit.tables import Tables, count_rows
from accordant.deadline import OutOfTime, limited, time_left
from accordant.errors import UsageError
from accordant.model.system import Model
from accordant.model.term import symbols_of


class ServiceRows:
    """The rows at the `given` places, each from a snapshot of its own.

    `counts` has the number of rows by label, and `recorded` the services whose outputs were read.
    `constants` are those that the places have recorded, if any, and `assumptions` those of their
    readers. `record_audits` store a pass for the services whose first start waits for one.

    Raises `ServiceError`, `Unknown`, `UsageError` and `OutOfTime`.
    """

    def __init__(
        self,
        model: Model,
        module: Module,
        given: Mapping[str, Any],
        advance: Callable[[int, int, str], None],
    ) -> None:
        wanted = {symbol for one in model.properties for symbol in symbols_of(one.formula)}
        wanted |= {symbol for one in model.initial for symbol in symbols_of(one.value)}
        self._spellings = Spellings()
        self.tables = Tables(model, module, wanted, {}, self._spellings)
        self.counts: dict[str, int] = {}
        self.assumptions: list[str] = []
        self.recorded: set[str] = set()
        self.record_audits: dict[str, Callable[[Mapping[str, object]], None]] = {}
        self.constants: Constants | None = None
        for done, (label, place) in enumerate(given.items()):
            advance(done, len(given), f"reading {label}")
            reading = CheckedReading(module, label)
            limited(None, partial(self._read, reading, place))
            # The outputs of one group are not all outputs of its service.
            if label == service_of(label) and self.tables.histories_of(label):
                self._read_outputs(reading, place)

    def _read(self, reading: CheckedReading, place: Any) -> None:
        code: Any = _awaited(reading.read(place))
        service = reading.provisional
        if reading.problems:
            raise UsageError(f"{service.label}: {reading.problems[0]}")
        self.assumptions += reading.assumptions
        if reading.record_audit is not None:
            self.record_audits[service.label] = reading.record_audit
        if service.is_bucket and not places.is_adapter(place):
            rows = with_keys(service, rows_of(service.module, code))
            code = Declaration(service.module, service.label, code.cluster).code(rows)
        # The user's own system compares values itself, so it may have any spellings.
        kept = () if places.is_users_code(place) else Compared(service.module, [service.name]).names
        self._spellings.begin_place(kept)
        self.tables.add_node(code, service.variables)
        self._spellings.begin_place(())  # outputs and constants may have other spellings too
        layout = next(role for role in self.tables.model.roles if role.name == service.name)
        self.counts[service.label] = sum(
            count_rows(one.stored, getattr(code, code.VARIABLES[one.name]))
            for one in layout.variables
            if one.name in service.variables and one.kind != "ghost"
        )
        self._take_constants(service.label, code)

    def _take_constants(self, label: str, code: Role) -> None:
        module = self.tables.module
        cluster = getattr(code, "cluster", None)
        if not isinstance(cluster, module.Cluster):  # no node has recorded any
            return
        found = Constants.of_cluster(module, cluster)
        known = self.constants or found
        if (known.parameters, known.shared) != (found.parameters, found.shared):
            raise UsageError(
                f"{label} has recorded other parameters or constants than the services before it; "
                "give the URLs of one deployment"
            )
        self.constants = found

    def _read_outputs(self, reading: CheckedReading, place: Any) -> None:
        outputs = _awaited(_recorded_outputs(reading, place)) if places.is_adapter(place) else None
        if outputs is not None:
            self.tables.add_outputs(reading.provisional.name, outputs)
            self.recorded.add(reading.provisional.name)


async def _recorded_outputs(reading: CheckedReading, place: object) -> list[Message] | None:
    caller = Caller("reader", node_logger("reader", "error"))
    adapter = await connect(reading.provisional, place, caller)
    try:
        return await adapter.outputs()
    finally:
        await adapter.close()


def _awaited[Result](work: Coroutine[Any, Any, Result]) -> Result:
    seconds = time_left()
    try:
        return asyncio.run(asyncio.wait_for(work, None if math.isinf(seconds) else seconds))
    except TimeoutError:
        raise OutOfTime from None
