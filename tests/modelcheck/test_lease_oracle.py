"""Random protocols with a lease, against a direct search in discrete time.

The search shares no code with the checker. One node has a mode, two timers with fixed delays, and
a variable `until`. A state has the time that is left on each of the three.
"""

from __future__ import annotations

from itertools import product
from random import Random

import pytest
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.liveness.eventually import decide

from tests.compiling import model_of

TESTS = {
    "true": lambda left: True,
    "now < until": lambda left: left > 0,
    "now >= until": lambda left: left <= 0,
    "now - until > 0": lambda left: left < 0,
    "now = until": lambda left: left == 0,
    "now + 2 <= until": lambda left: left >= 2,
}
WRITES = {
    "until": lambda left: left,
    "now": lambda left: 0,
    "now + 2": lambda left: 2,
    "now + 4": lambda left: 4,
    "max(until, now + 3)": lambda left: max(left, 3),
}


class Protocol:
    """`rules`: by event and mode, a test, and for each outcome a mode, a write and timers."""

    def __init__(self, seed):
        random = Random(seed)
        self.delays = [random.randint(1, 5) for _ in "tu"]
        self.stable, self.always = random.random() < 0.7, random.random() < 0.3
        self.goal = random.choice(("true", "true", "now < until", "now >= until"))

        def effect(event, mode):
            later = min(2, mode + 1) if random.random() < 0.6 else random.randrange(3)
            write = random.choice(("until", "until", *WRITES))
            choices = ("arm {}", "arm {}", "arm {} if idle", "pass", "pass", "disarm {}")
            return later, write, [random.choice(choices[: 3 if t == event else 6]) for t in "tu"]

        self.rules = {
            (event, mode): (random.choice([*TESTS]), effect(event, mode), effect(event, mode))
            for event, mode in product("tu", range(3))
        }

    def text(self):
        lines = ["protocol P", "clocks drift 0", "enum Mode: M0, M1, M2"]
        lines += ["role N single never crashes:", "    mode: Mode = M0", "    until: int = -1"]
        lines += (f"    timer {t} after {d} to {d}" for t, d in zip("tu", self.delays, strict=True))
        lines += ["    on start:", "        arm t", "        arm u"]
        for (event, mode), (test, *effects) in self.rules.items():
            lines += [f"    on timeout {event} when mode = M{mode}:"]
            for head, (later, write, timers) in zip((f"if {test}", "else"), effects, strict=True):
                body = (f"mode := M{later}", f"until := {write}", *map(str.format, timers, "tu"))
                lines += [f"        {head}:", *(f"            {line}" for line in body)]
        goal = self.goal.replace("now", "N.now").replace("until", "N.until")
        clauses = f"{' when stable' * self.stable}: true leads to {'always ' * self.always}"
        return "\n".join((*lines, f"eventually e{clauses}N.mode = M2 and {goal}", ""))

    def steps(self, state, punctual):
        """Yield each next state, with the timers that were fired or restarted, or `tick`."""
        mode, left, *timers = state
        if not (punctual and 0 in timers):
            yield (mode, max(-1, left - 1), *(t and t - 1 for t in timers)), {"tick"}
        for event in (name for name, due in zip("tu", timers, strict=True) if due == 0):
            test, *effects = self.rules[event, mode]
            later, write, commands = effects[not TESTS[test](left)]
            new, touched = [], {event}
            for name, due, delay, command in zip("tu", timers, self.delays, commands, strict=True):
                due = None if name == event or command == "disarm {}" else due
                if command == "arm {}" or (command == "arm {} if idle" and due is None):
                    due, touched = delay, touched | {name}
                new.append(due)
            yield (later, WRITES[write](left), *new), touched

    def stalls(self):
        def is_goal(state):
            return state[0] == 2 and TESTS[self.goal](state[1])

        def reached(first, punctual, keep=lambda state: True):
            found = [first]
            for state in found:
                new = {s for s, _ in self.steps(state, punctual) if keep(s) and s not in found}
                found += new
            return set(found)

        def keep(state):
            return self.always or not is_goal(state)

        states = filter(keep, reached((0, -1, *self.delays), False))
        after = {state: reached(state, self.stable, keep) for state in states}
        for state in (one for one in after if not is_goal(one)):
            part = {other for other in after[state] if state in after[other]}
            seen = {
                name for s in part for name, due in zip("tu", s[2:], strict=True) if due is None
            }
            for source in part:
                seen.update(*(did for s, did in self.steps(source, self.stable) if s in part))
            if seen == {"tick", "t", "u"}:
                return True
        return False


def outcome(seed):
    protocol = Protocol(seed)
    model = model_of(protocol.text())
    result = decide(model, model.eventualities[0], 600)
    confirmed(model, result.verdict)
    stalls = protocol.stalls()
    assert result.status != ("holds" if stalls else "refuted"), (seed, protocol.text())
    return result.status


@pytest.mark.ci
@pytest.mark.parametrize(("seed", "expected"), [(0, "refuted"), (3, "holds")])
def test_a_verdict_of_each_kind_is_that_of_the_search(seed, expected):
    assert outcome(seed) == expected


@pytest.mark.slow
def test_no_verdict_contradicts_the_search():
    assert set(map(outcome, range(16))) >= {"holds", "refuted"}
