"""Checks answers for eventual consistency with a sequential model whose updates commute.

An answer is explained by any subset of the updates that were invoked before it. Final answers must
all come from one state, which has every acknowledged update and any of the indeterminate ones.

Subsets are applied in the order of invocation only. That covers all orders if any two updates
commute after each subset of the others, by induction on the length of an order. So an explanation
always counts, and its absence only where `clash` finds nothing.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Literal

from accordant_runtime.contract import Message

from accordant.conformance.sequential import Sequential, State


@dataclass(slots=True, eq=False)
class Call:
    """A client's request. A `refused` one had no effect; that of an `open` or `failed` is unknown.

    `asked` and `replied` are its messages as text.
    """

    node: str
    request: Message
    asked: str
    invoked: float
    outcome: Literal["open", "answered", "refused", "failed"] = "open"
    responded: float = float("inf")
    answer: Message | None = None
    replied: str = "no answer"
    client: str = ""

    def __str__(self) -> str:
        return f"{self.node}: {self.asked} -> {self.replied}"


class Convergence:
    """The checks of the `updates` of one run, which are in the order of invocation."""

    def __init__(self, model: Sequential, updates: Iterable[Call]) -> None:
        self._model = model
        self._updates = [call for call in updates if call.outcome != "refused"]

    def unexplained(self, calls: Iterable[Call]) -> Call | None:
        """Return the first call whose answer no subset of the updates explains."""
        states, waiting = [self._model.initial], self._updates[::-1]
        explained: set[tuple[Message, Message | None]] = set()
        for call in sorted(calls, key=lambda call: call.responded):
            if call.outcome == "answered" and (call.request, call.answer) not in explained:
                while waiting and waiting[-1].invoked <= call.responded:
                    states = self._after(states, waiting.pop(), optional=True)
                if not any(self._fits(state, call) for state in states):
                    return call
                explained.add((call.request, call.answer))
        return None

    def final_states(self, since: float) -> list[State]:
        """Return the states with all updates acknowledged by some time; the first has no others."""
        states = [self._model.initial]
        for call in self._updates:
            optional = call.outcome != "answered" or call.responded > since
            states = self._after(states, call, optional)
        return states

    def has_converged(self, reads: Sequence[Call]) -> bool:
        """Whether one final state explains all these reads."""
        states = self.final_states(min(call.invoked for call in reads))
        return any(all(self._fits(state, call) for call in reads) for state in states)

    def clash(self) -> tuple[Call, Call] | None:
        """Return two updates that do not commute."""
        apply = self._model.apply
        for a, b in combinations(self._updates, 2):
            others = [self._model.initial]
            for call in self._updates:
                if call is not a and call is not b:
                    others = self._after(others, call, optional=True)
            for state in others:
                one, other = apply(state, a.request)[0], apply(state, b.request)[0]
                if apply(one, b.request)[0] is not apply(other, a.request)[0]:
                    return a, b
        return None

    def _after(self, states: list[State], update: Call, optional: bool) -> list[State]:
        after = [self._model.apply(state, update.request)[0] for state in states]
        return list(dict.fromkeys([*states, *after] if optional else after))

    def _fits(self, state: State, call: Call) -> bool:
        return call.answer is not None and self._model.apply(state, call.request)[1] == call.answer
