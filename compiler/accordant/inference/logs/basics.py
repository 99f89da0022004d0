"""Candidate lemmas about a log and its history alone, whatever the messages are."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product

from accordant.inference.logs.formulas import OPEN, Family, Formulas, some
from accordant.model.term import (
    FALSE,
    Apply,
    Quantified,
    Term,
    Var,
    children,
    conjunction,
    equal,
    exists,
    forall,
    negation,
)


def basics(f: Formulas) -> Iterator[Family]:
    """Yield all of them."""
    for families in (recorded, _leaders, _matching, _extent, _contents, _completeness, _commits):
        yield from families(f)


def _variables(f: Formulas) -> tuple[Var, Var, Var, Var]:
    return Var("s", f.log.node.sort), Var("t", f.epochs), Var("i", f.indexes), Var("j", f.indexes)


def _leaders(f: Formulas) -> Iterator[Family]:
    """An epoch has one leader, whose log only grows."""
    (s, t, i, _), other, entry = _variables(f), Var("r", f.log.node.sort), f.log.entry("e")
    now = f.epoch(s)
    leads = f.log.is_leader(s, now)
    yield Family((f.led(s, t), f.led(other, t)), equal(s, other))
    yield Family((f.led(s, t),), f.at_most(t, now))
    yield Family((f.led(s, t),), f.reached(t))
    yield Family((f.reached(t),), exists((s,), f.led(s, t)))
    for state in f.states(s):
        yield Family((f.led(s, now),), negation(state))
    yield Family((f.led(s, now), f.had(now, i, entry)), f.log.has(s, i, entry), (leads,))
    yield Family((f.led(s, now), f.reached(now, i)), f.at_most(i, f.end(s)), (leads,))


def _matching(f: Formulas) -> Iterator[Family]:
    """Up to each entry, a log is that of the leader who created the entry."""
    (s, t, i, j), log = _variables(f), f.log
    one, other, before = log.entry("e"), log.entry("f"), f.at_most(j, i)
    (has_i, at_i), (has_j, at_j) = f.stored(s, i, "e"), f.stored(s, j, "f")
    had_i, had_j = f.had(t, i, one), f.had(t, j, other)
    for upper, u, lower, entry, keeps, bound in (
        (has_i, at_i[log.stamp], has_j, at_j, log.has(s, j, other), f.epoch(s)),
        (had_i, one[log.stamp], had_j, other, had_j, t),
    ):
        real = (f.positive(u),)
        yield Family((upper, lower, before), f.had(u, j, entry), real)
        yield Family((upper, f.had(u, j, other), before), keeps, real)
        yield Family((upper, lower, before), f.at_most(entry[log.stamp], u))
        yield Family((upper,), f.at_most(u, bound))
        yield Family((upper,), f.positive(u), (f.positive(i),))
        yield Family((upper,), f.positive(i), real)
    for left, right in zip(one, other, strict=True):
        yield Family((had_i, f.had(t, i, other)), equal(left, right))


def _extent(f: Formulas) -> Iterator[Family]:
    """A log has no holes, and nothing after its end."""
    (s, t, i, j), log = _variables(f), f.log
    entry, any_ = log.entry("e"), log.entry(OPEN)
    inside = log.within(i, f.end(s))
    yield Family((f.had(t, i, entry),), f.reached(t, i))
    yield Family((f.reached(t, i), f.at_most(j, i)), f.reached(t, j))
    yield Family(
        (f.reached(t, i), log.within(j, i)), some(f.had(t, j, any_), any_), (f.positive(j),)
    )
    if log.entries.unique:
        yield Family((inside,), some(log.stores(s, i, any_), any_), (f.positive(i),))
        yield Family((log.stores(s, i, entry),), inside)
    else:
        yield Family((f.positive(Apply(log.entries, (s, i))),), inside)
    for part in (part for part in log.contents if part.symbol.unique):
        content, any_ = part.named("c"), part.named(OPEN)
        yield Family((part.at(s, i, content),), inside)
        yield Family((part.at(s, i, content),), f.positive(i))
        yield Family((inside,), some(part.at(s, i, any_), any_), (f.positive(i),))


def _contents(f: Formulas) -> Iterator[Family]:
    """An epoch and an index determine the rest of an entry, which somebody has asked for."""
    (s, t, i, _), own = _variables(f), f.log.entry(OPEN, Var("t", f.epochs))
    has, entry = f.stored(s, i, "e")
    yield from _requested(f, f.had(t, i, f.log.entry("e")), f.log.entry("e"))
    for part, created in f.histories.created.items():
        one, other = part.named("c"), part.named("d")
        wrote = Apply(created, (entry[f.log.stamp], i, *one))
        yield Family((has, part.at(s, i, one)), wrote, (f.positive(i),))
        yield Family((wrote, has), part.at(s, i, one))
        wrote = Apply(created, (t, i, *one))
        yield Family((wrote,), some(f.had(t, i, own), own))
        yield from _requested(f, wrote, one)
        for left, right in zip(one, other, strict=True):
            yield Family((wrote, Apply(created, (t, i, *other))), equal(left, right))
        for case, symbol in f.histories.created.items():
            if case.symbol == part.symbol and created.name < symbol.name:
                yield Family((wrote, Apply(symbol, (t, i, *case.named("d")))), FALSE)


def _requested(f: Formulas, premise: Term, values: Sequence[Term]) -> Iterator[Family]:
    for symbol in (symbol for symbol in f.symbols if symbol.kind == "requested"):
        columns = [Var(f"{OPEN}{n}", sort) for n, sort in enumerate(symbol.arguments)]
        for row in product(*([v for v in values if v.sort == x.sort] or [x] for x in columns)):
            if [*row] != columns:
                yield Family((premise,), some(Apply(symbol, row), row))


def _completeness(f: Formulas) -> Iterator[Family]:
    """While an entry can be committed, nodes keep it and later leaders have it."""
    (s, t, i, _), u, log = _variables(f), Var("u", f.epochs), f.log
    held, now = f.held(s, t, i), f.epoch(s)
    any_ = log.entry(OPEN, t)
    yield Family((held,), f.at_most(t, now))
    yield Family((held,), some(f.had(t, i, any_), any_), (f.positive(t),))
    yield Family((held, equal(t, now)), f.has_own(s, t, i))
    possible, certified = f.possible(t, i), f.certified(t, i)
    yield Family((held, possible), f.has_own(s, t, i))
    created = (f.had(t, i, log.entry("e", t)),) * f.histories.finite
    yield Family((f.reached(u), f.less(t, u), *created, possible), some(f.had(u, i, any_), any_))
    if f.histories.finite:  # so what an earlier leader creates from now on cannot be committed
        q = Var("q", log.quorum.sort)
        there = conjunction((Apply(log.quorum.member, (s, q)), f.at_most(u, now)))
        yield Family((f.reached(u),), forall((q,), exists((s,), there)))
    yield Family((certified,), possible)
    yield Family((certified,), some(f.had(t, i, any_), any_), (f.positive(t),))
    for symbol, (formals, body) in f.histories.monotone.items():
        yield Family((Apply(symbol, formals),), body)


def _commits(f: Formulas) -> Iterator[Family]:
    """A committed entry stays so, and is in all later leaders' logs."""
    if f.histories.committed is None:
        return
    (_, t, i, _), u = _variables(f), Var("u", f.epochs)
    one = f.log.entry("e")
    committed = Apply(f.histories.committed, (t, i, *one))
    yield Family((committed,), f.covered(t, i, one))
    if f.histories.finite:
        yield Family((committed,), f.reached(t))
        yield Family((committed, f.at_most(t, u), f.reached(u)), f.had(u, i, one))
        return
    yield Family((committed, f.at_most(t, u)), f.committed(u, i, one))
    yield Family((committed,), exists((u,), conjunction((f.committed(u, i, one), f.reached(u)))))
    yield Family((committed, f.reached(t)), f.had(t, i, one))


def recorded(f: Formulas) -> Iterator[Family]:
    """Yield that each body implies its history, as the declaration of a history does."""
    for symbol, (formals, body) in f.histories.bodies.items():
        is_open = isinstance(body, Quantified) and body.kind == "exists"
        yield Family(children(body) if is_open else (body,), Apply(symbol, formals))
