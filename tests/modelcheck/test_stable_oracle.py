"""Random protocols on a stable network, against a direct search in discrete time.

The search shares no code with the checker. Two nodes have a mode and two timers each. `Ask` can
cause `Tell`, which causes nothing, and no delay is random and also slower than another.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import product
from random import Random
from typing import Any

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.verdict import Possible, Reachable

from tests.compiling import model_of

TIMERS, MODES = ("t", "u"), range(3)
SENDS = {"t": ("Ask", "Tell"), "u": ("Ask", "Tell"), "Ask": ("Tell",), "Tell": ()}


class Protocol:
    """`rules`: by node, event and mode, the next mode, the sends and the operations on timers."""

    def __init__(self, seed: int) -> None:
        random = Random(seed)
        keys = list(product((0, 1), TIMERS))
        self.delays = {key: random.choice(((1, 2), (1, 1), (3, 3), (1, 3), (4, 4))) for key in keys}
        self.always, self.crashes = random.random() < 0.4, random.random() < 0.4
        self.premise = random.choice(MODES[:2])
        self.rules: dict[Any, Any] = {}
        for node, event, mode in product((0, 1), SENDS, MODES):
            if random.random() < 0.9:
                sends = [name for name in SENDS[event] if random.random() < 0.6]
                choices = ("arm {}", "arm {} if idle", "arm {} if idle", "pass", "disarm {}")
                timers = [random.choice(choices[: 3 if t == event else 5]) for t in TIMERS]
                later = min(2, mode + 1) if random.random() < 0.7 else random.choice(MODES)
                self.rules[node, event, mode] = later, sends, timers

    def text(self) -> str:
        lines = ["protocol P", "enum Mode: M0, M1, M2"]
        lines += (f"message {name}{node}" for name in ("Ask", "Tell") for node in (0, 1))
        for node in (0, 1):
            lines += [f"role N{node} single{'' if self.crashes else ' never crashes'}:"]
            lines += ["    mode: Mode = M0", "    on start: arm t", "    on recover: arm u"][
                : 2 + self.crashes
            ]
            lines += (
                "    timer {} after {} to {}".format(t, *self.delays[node, t]) for t in TIMERS
            )
            lines += (f"    on timeout {t} when false: pass" for t in TIMERS)
            for name in ("Ask", "Tell"):
                lines += [f"    on {name}{node} when false: pass"]
                lines += [f"    on timeout t when false: send {name}{1 - node} to N{1 - node}"]
            for (own, event, mode), (later, sends, timers) in self.rules.items():
                head = f"timeout {event}" if event in TIMERS else f"{event}{node}"
                body = [f"mode := M{later}", *(f"send {m}{1 - node} to N{1 - node}" for m in sends)]
                body += (what.format(t) for what, t in zip(timers, TIMERS, strict=True))
                if own == node:
                    lines += [
                        f"    on {head} when mode = M{mode}:",
                        *(f"        {s}" for s in body),
                    ]
        goal = "always " * self.always + "N1.mode = M2"
        return "\n".join(
            (*lines, f"eventually p when stable: N0.mode = M{self.premise} leads to {goal}")
        )

    def step(self, modes: Any, times: Any, node: int, event: str) -> Any:
        """Return the modes, the times of the armed timers and the messages after an event."""
        times, modes = dict(times), list(modes)
        times.pop((node, event), None)
        modes[node], sends, timers = self.rules.get(
            (node, event, modes[node]), (modes[node], [], [])
        )
        for what, timer in zip(timers, TIMERS, strict=False):
            if what in ("arm {}", "disarm {}"):
                times.pop((node, timer), None)
            if what.startswith("arm"):
                times.setdefault((node, timer), 0)
        return tuple(modes), tuple(sorted(times.items())), [(1 - node, name) for name in sends]

    def unstable(self, state: Any) -> Iterator[Any]:
        modes, armed, sent, phases, due = state
        due = (due or modes[0] == self.premise) and (self.always or modes[1] != 2)
        for node, phase in enumerate(phases):

            def put(pair: Any, value: Any, node: int = node) -> Any:
                return (*pair[:node], value, *pair[node + 1 :])

            if phase != "up":
                yield modes, armed | {(node, phase)}, sent, put(phases, "up"), due
                continue
            if self.crashes:
                others = frozenset(key for key in armed if key[0] != node)
                yield put(modes, 0), others, sent, put(phases, "u"), due
            for event in (event for own, event in armed | sent if own == node):
                later, times, sends = self.step(modes, dict.fromkeys(armed, 0), node, event)
                yield later, frozenset(dict(times)), sent.union(sends), phases, due

    def stable(self, state: Any) -> Iterator[Any]:
        modes, times, flying = state
        due = [key for key, time in times if time >= self.delays[key][0]]
        for event in flying or due:
            later, clocks, sends = self.step(modes, times, *event)
            rest = list(flying)
            rest.remove(event) if flying else None
            yield later, clocks, tuple(sorted((*rest, *sends)))
        if not flying and all(time < self.delays[key][1] for key, time in times):
            yield modes, tuple((key, time + 1) for key, time in times), ()

    def stalls(self) -> bool:
        first: Any = ((0, 0), frozenset(), frozenset(), ("t", "t"), False)
        entries = {
            (modes, tuple(zip(sorted(armed), times, strict=True)), ())
            for modes, armed, _, phases, due in closure([first], self.unstable)
            if phases == ("up", "up") and (due or modes[0] == self.premise)
            for times in product(*(range(self.delays[key][1] + 1) for key in sorted(armed)))
        }

        def pending(state: Any) -> Iterable[Any]:
            return self.stable(state) if self.always or state[0][1] != 2 else ()

        edges = {state: set(pending(state)) for state in closure(entries, pending)}
        live = set(edges)
        while True:  # keep the states that can come to a failing one again and again
            back = {s for s in live if s[0][1] != 2 and edges[s] & live}
            while more := {s for s in live - back if edges[s] & back}:
                back |= more
            if back == live:
                return bool(live)
            live = back


def closure(first: Iterable[Any], after: Callable[[Any], Iterable[Any]]) -> set[Any]:
    seen = set(waiting := list(first))
    for state in waiting:
        new = set(after(state)) - seen
        seen |= new
        waiting += new
    return seen


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
def test_the_verdict_is_that_of_a_search_in_discrete_time(seed: int) -> None:
    protocol = Protocol(seed)
    model = model_of(protocol.text())
    verdict = confirmed(model, decide(model, model.eventualities[0], 3600).verdict)
    assert isinstance(verdict, Reachable) == protocol.stalls()
    assert isinstance(verdict, Possible | Reachable) or "never" in verdict.reason
