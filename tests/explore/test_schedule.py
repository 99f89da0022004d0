"""How `explore` divides its time among instances."""

from __future__ import annotations

from itertools import islice
from pathlib import Path

import accordant
from accordant.frontend import compile_file
from accordant.modelcheck.explicit.exhaustive import (
    Ending,
    ExploreOptions,
    Schedule,
    Seen,
    Turn,
    Visited,
    instances,
)

from tests.compiling import ROOT

OVERSOLD = Path(__file__).parent / "lists/oversold.accord"


def result(turn: Turn, ending: Ending, states: int = 1) -> Seen:
    return Seen(Visited(turn.scope, states, states, 1, ending == "done"), ending)


def test_a_shallow_bug_that_needs_longer_lists_is_found() -> None:
    found = accordant.explore(OVERSOLD, time=25)
    assert (found.status, found.violated) == ("refuted", "never_oversold")
    assert not found.instances[0].complete


def test_unfinished_probes_are_searched_again_in_order() -> None:
    model = compile_file(OVERSOLD).model
    sizes = {"Client": 1, "Sku": 1, "list Line": 1}
    schedule, taken = Schedule(model, ExploreOptions(sizes, 600.0)), []
    for turn in schedule.turns():
        taken.append((turn.number, turn.probe is not None))
        done = turn.number == 0 or (turn.number == 1 and turn.probe is None)
        schedule.record(turn, result(turn, "done" if done else "time", 9 if turn.probe else 5))
    assert taken == [*((number, True) for number in range(6)), (1, False), (2, False)]
    found = schedule.summary()
    assert found.ending == "time"
    assert [(v.complete, v.states) for v in found.visited[:3]] == [(True, 9), (True, 5), (False, 9)]


def test_an_interrupt_ends_the_probes() -> None:
    schedule = Schedule(compile_file(OVERSOLD).model, ExploreOptions(seconds=600.0))
    for turn in schedule.turns():
        schedule.record(turn, result(turn, "interrupted" if turn.number else "time"))
    assert (len(schedule.seen), schedule.summary().ending) == (2, "interrupted")


def test_no_probes_without_lists_or_growth_or_when_resuming() -> None:
    plain = compile_file(ROOT / "specs/two_phase_commit.accord").model
    turns = [*islice(Schedule(plain, ExploreOptions(seconds=600.0)).turns(), 5)]
    assert [(t.scope, t.probe) for t in turns] == [(s, None) for s in islice(instances(plain), 5)]
    lists = compile_file(OVERSOLD).model
    fixed = ExploreOptions(dict(next(instances(lists)).sizes))
    for options in (fixed, ExploreOptions(resume=True)):
        assert next(Schedule(lists, options).turns()).probe is None
