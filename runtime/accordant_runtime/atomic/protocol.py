"""A driver of the generated `prepared_commit` that runs in its caller's thread.

A host would make the calls in other threads, and could give up on one that still uses the
application's connection. The roles have no durable state and send no messages, so each `Node` is a
new node of the proof, and one that is dropped has crashed.
"""

from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.calls import Call, Calls
from accordant_runtime.load import load

spec: Final[Any] = load("prepared_commit")

_CALLS: Final = Calls(spec)
_CLUSTER: Final = spec.Cluster(db=("Db",), log=("Log",), writer=("Writer",), sweeper=("Sweeper",))


class Node:
    """A node of a `role`. Its `adapters` have a method for each operation, by service.

    An exception of an adapter is an unknown outcome, and is added to `failures`.
    """

    def __init__(
        self,
        role: str,
        adapters: Mapping[str, object],
        is_overdue: Callable[[str, Any], bool] | None = None,
        fresh: Callable[[], str] = lambda: uuid4().hex,
    ) -> None:
        self.failures: list[Exception] = []
        self._code = spec.ROLES[role](role, _CLUSTER)
        self._adapters = adapters
        self._is_overdue = is_overdue
        self._fresh = fresh

    def request(self, request: object) -> list[Any]:
        """Run all the steps that follow from a request, and return their outputs."""
        outputs = []
        events = deque([spec.Requested(request)])
        while events:
            for effect in self._step(events.popleft()):
                if isinstance(effect, spec.Arm):  # the spec's only timer has no delay
                    events.append(spec.TimedOut(effect.timer))
                elif call := _CALLS.made(self._code.id, effect.output):
                    # A task goes first, so its locks are released before the next task begins.
                    events.appendleft(spec.Requested(self._outcome(call)))
                else:
                    outputs.append(effect.output)
        return outputs

    def _step(self, event: object) -> list[Any]:
        effects = self._code.step(event) or []
        if effects and isinstance(effects[0], spec.Ask):
            effects = self._code.step(event, self._answer(effects[0].question))
        return effects

    def _answer(self, question: Any) -> dict[str, object]:
        if isinstance(question, spec.FreshId):
            return {"fresh Id": self._fresh()}
        assert self._is_overdue is not None
        return {"is_overdue": self._is_overdue(question.site, question.tx)}

    def _outcome(self, call: Call) -> object:
        site = call.site
        try:
            result = getattr(self._adapters[site.service], site.operation)(*call.arguments)
        except Exception as error:
            self.failures.append(error)
            return call.unknown()
        return call.answered(
            site.returns(result) if site.returns.__match_args__ else site.returns()
        )
