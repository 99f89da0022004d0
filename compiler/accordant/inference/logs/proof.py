"""The standard lemmas about a replicated log: election safety, log matching, leader completeness.

These are candidates, since samples decide which of them hold of a protocol.
"""

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from accordant.inference.logs.formulas import Family, Formulas
from accordant.inference.logs.log import OPEN, Log, some
from accordant.model.layout import leaves
from accordant.model.term import Term, Var, conjunction, equal, negation

ELECTION, MATCHING, COMPLETENESS, COMMITMENT = range(4)
"""The layers of a proof. A lemma rarely needs one of a later layer."""


class Step(NamedTuple):
    """A family of lemmas with its name and layer."""

    name: str
    layer: int
    family: Family


def steps(f: Formulas[Log]) -> Iterator[Step]:
    """Yield them all."""
    for part in (_leaders, _matching, _completeness):
        yield from part(f)


def _leaders(f: Formulas[Log]) -> Iterator[Step]:
    """An epoch has one leader, whose log only grows."""
    (s, t, i, _), other, entry = f.variables, Var("r", f.log.node.sort), f.log.entry("e")
    led, now = f.led(s, t), f.epoch(s)
    yield Step("one_leader_per_epoch", ELECTION, Family((led, f.led(other, t)), equal(s, other)))
    yield Step("leaders_are_not_behind", ELECTION, Family((led,), f.at_most(t, now)))
    for state in f.states(s):
        yield Step("leaders_state", ELECTION, Family((f.led(s, now),), negation(state)))
    given, leads = (f.led(s, now), f.had(now, i, entry)), f.log.is_leader(s, now)
    yield Step("leaders_keep_entries", MATCHING, Family(given, f.log.has(s, i, entry), (leads,)))


def _matching(f: Formulas[Log]) -> Iterator[Step]:
    """Up to each entry, a log is that of the leader who created the entry."""
    (s, t, i, j), log = f.variables, f.log
    one, other, before = log.entry("e"), log.entry("f"), f.at_most(j, i)
    (has_i, at_i), (has_j, at_j) = log.stored(s, i, "e"), log.stored(s, j, "f")
    had_i, had_j = f.had(t, i, one), f.had(t, j, other)
    for whose, upper, high, lower, low, keeps, bound in (
        ("node", has_i, at_i, has_j, at_j, log.has(s, j, other), f.epoch(s)),
        ("leader", had_i, one, had_j, other, had_j, t),
    ):
        families: dict[str, Family] = {}
        real: tuple[Term, ...] = ()
        if isinstance(log.stamp, int):
            u, real = high[log.stamp], (f.positive(high[log.stamp]),)
            families = {
                "log_matches": Family((upper, lower, before), f.had(u, j, low), real),
                "log_matches_conversely": Family((upper, f.had(u, j, other), before), keeps, real),
                "epochs_ascend": Family((upper, lower, before), f.at_most(low[log.stamp], u)),
                "entries_are_not_later": Family((upper,), f.at_most(u, bound)),
                "entries_have_an_epoch": Family((upper,), f.positive(u), (f.is_index(i),)),
            }
        families["entries_have_an_index"] = Family((upper,), f.is_index(i), real)
        yield from (Step(f"{whose}_{name}", MATCHING, one) for name, one in families.items())
    pairs = map(equal, one, other)
    for same in (conjunction(islice(pairs, len(leaves(shape)))) for shape in log.shapes):
        yield Step("one_entry_per_index", MATCHING, Family((had_i, f.had(t, i, other)), same))
    yield Step("entries_have_a_leader", MATCHING, Family((had_i,), f.reached(t, i)))


def _completeness(f: Formulas[Log]) -> Iterator[Step]:
    """While an entry can be committed, nodes keep it and later leaders have it."""
    (s, t, i, _), u, log = f.variables, Var("u", f.epochs), f.log
    held, now, any_ = f.held(s, t, i), f.epoch(s), log.entry(OPEN, t)
    has, possible = log.has_own(s, t, i), f.possible(t, i)
    exists = Family((held,), some(f.had(t, i, any_), any_), (f.positive(t),))
    yield Step("holders_are_not_behind", ELECTION, Family((held,), f.at_most(t, now)))
    yield Step("held_entries_exist", MATCHING, exists)
    yield Step("held_entries_stay", MATCHING, Family((held, equal(t, now)), has))
    yield Step("nodes_keep_what_they_held", COMPLETENESS, Family((held, possible), has))
    entry = log.entry("e", t) if f.histories.finite else any_
    given = f.elected(u), f.less(t, u), *(f.had(t, i, entry),) * f.histories.finite, possible
    yield Step("leader_completeness", COMPLETENESS, Family(given, some(f.had(u, i, entry), entry)))
