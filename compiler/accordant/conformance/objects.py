"""Checks the requests and outputs of a run against the sequential objects of its spec."""

from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any, Final

from accordant_runtime.history.check import Bounds, Illegal, Unknown, check
from accordant_runtime.history.operation import Operation
from accordant_runtime.integers import show

from accordant.conformance.abstraction import CheckingError
from accordant.finite.domains import Row, Structure
from accordant.finite.runs import Call, History, SequentialObject, Signal, signal_text
from accordant.finite.steps import Machine
from accordant.model.layout import Flat, flat_text
from accordant.model.system import Action
from accordant.model.term import Var

_BOUNDS: Final = Bounds(steps=2_000_000, stored=500_000)

_SHOWN: Final = 6
"""Operations at most in the description of a history that is not linearizable."""


class UndecidedHistory(CheckingError):
    """The search for an order of the operations has reached its bounds."""


class Objects:
    """The histories of one run. Operations that have the same time are concurrent."""

    def __init__(self, machine: Machine) -> None:
        self._model = machine.model
        self._histories = [History(machine, claim) for claim in self._model.linearizabilities]

    @property
    def operations(self) -> dict[str, int]:
        """The number of operations so far, by claim."""
        return {history.claim.name: len(history.calls) for history in self._histories}

    def record(
        self, action: Action, arguments: Mapping[Var, Hashable], before: Structure, time: int
    ) -> list[tuple[str, str]]:
        """Add a step. Return the claims that an output of it violates, each with the reason."""
        found = []
        for history in self._histories:
            known = len(history.strays)
            history.record(action, arguments, before, time)
            for stray in history.strays[known:]:
                why = "answers no operation"
                if stray.call is not None:
                    why = f"differs from the earlier answer: {self._call(stray.call)}"
                text = self._text(stray.output, is_request=False)
                found.append((history.claim.name, f"{text} at {stray.node} {why}"))
        return found

    def violations(self, state: Callable[[], Structure]) -> Iterator[tuple[str, str]]:
        """Yield the claims whose histories are not linearizable. Raises `UndecidedHistory`."""
        undecided = []
        for history in self._histories:
            claim, calls = history.claim, history.calls
            if all(call.answer is None for call in calls):
                continue
            operations = [_operation(number, call) for number, call in enumerate(calls)]
            object_ = SequentialObject(self._model, claim, state(), len(calls))
            verdict = check(object_, operations, _BOUNDS)
            if isinstance(verdict, Unknown):
                undecided.append(f"the {len(calls):,} operations on {claim.object}")
            elif isinstance(verdict, Illegal):
                window = verdict.window
                shown = (*window.before, *window.operations)[-_SHOWN:]
                texts = "; ".join(self._call(calls[int(one.client)]) for one in shown)
                yield claim.name, f"no order of the operations on {claim.object} explains {texts}"
                return
        if undecided:
            raise UndecidedHistory(
                f"it is unknown whether {undecided[0]} are linearizable: too many overlap; "
                "use a shorter run"
            )

    def _call(self, call: Call) -> str:
        answer = "no answer" if call.answer is None else self._text(call.answer, is_request=False)
        return f"{call.node}: {self._text(call.request, is_request=True)} -> {answer}"

    def _text(self, signal: Signal, *, is_request: bool) -> str:
        return signal_text(self._model, signal, is_request, _flat)


def _operation(number: int, call: Call) -> Operation:
    return Operation(str(number), *call.request, *call.interval, call.answer)


def _flat(shape: Flat, row: Row) -> str:
    return flat_text(shape, map(_column, row))


def _column(value: Any) -> str:
    if isinstance(value, bool | str):
        return value if isinstance(value, str) else str(value).lower()
    return f"{show(value):.40}"
