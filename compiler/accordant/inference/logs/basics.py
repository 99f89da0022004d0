"""Templates of lemmas about a log in maps and its history variables, without any message."""

from collections.abc import Iterator, Sequence
from itertools import product

from accordant.inference.language import witnessed
from accordant.inference.logs.formulas import Family, Formulas
from accordant.inference.logs.log import OPEN, some
from accordant.inference.logs.maps import MapLog
from accordant.inference.logs.proof import steps
from accordant.model.term import (
    FALSE,
    Apply,
    Term,
    Var,
    conjunction,
    equal,
    exists,
)


def basics(f: Formulas[MapLog]) -> Iterator[Family]:
    """Yield the proof about any log, and what maps and their further histories need besides."""
    yield from recorded(f)
    yield from (step.family for step in steps(f))
    for families in (_extent, _contents, _quorums, _commits):
        yield from families(f)


def _extent(f: Formulas[MapLog]) -> Iterator[Family]:
    """A log has no holes, and nothing after its end."""
    (s, t, i, j), log = f.variables, f.log
    entry, any_ = log.entry("e"), log.entry(OPEN)
    now, end = f.epoch(s), Apply(log.end, (s,))
    inside, leads = log.within(i, end), log.is_leader(s, now)
    yield Family((f.led(s, t),), f.reached(t))
    yield Family((f.reached(t),), exists((s,), f.led(s, t)))
    yield Family((f.led(s, now), f.reached(now, i)), f.at_most(i, end), (leads,))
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


def _contents(f: Formulas[MapLog]) -> Iterator[Family]:
    """An epoch and an index determine the rest of an entry, which somebody has asked for."""
    (s, t, i, _), own = f.variables, f.log.entry(OPEN, Var("t", f.epochs))
    has, entry = f.log.stored(s, i, "e")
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


def _requested(f: Formulas[MapLog], premise: Term, values: Sequence[Term]) -> Iterator[Family]:
    for symbol in (symbol for symbol in f.symbols if symbol.kind == "requested"):
        columns = [Var(f"{OPEN}{n}", sort) for n, sort in enumerate(symbol.arguments)]
        for row in product(*([v for v in values if v.sort == x.sort] or [x] for x in columns)):
            if [*row] != columns:
                yield Family((premise,), some(Apply(symbol, row), row))


def _quorums(f: Formulas[MapLog]) -> Iterator[Family]:
    """The histories about quorums mean what their formulas say."""
    (s, t, i, _), any_ = f.variables, f.log.entry(OPEN, Var("t", f.epochs))
    if f.histories.finite:  # so what an earlier leader creates from now on cannot be committed
        yield Family((f.reached(t),), f.blocking(s, f.at_most(t, f.epoch(s))))
    yield Family((f.certified(t, i),), f.possible(t, i))
    yield Family((f.certified(t, i),), some(f.had(t, i, any_), any_), (f.positive(t),))
    for symbol, (formals, body) in f.histories.monotone.items():
        yield Family((Apply(symbol, formals),), body)


def _commits(f: Formulas[MapLog]) -> Iterator[Family]:
    """A committed entry stays so, and is in all later leaders' logs."""
    if f.histories.committed is None:
        return
    (_, t, i, _), u = f.variables, Var("u", f.epochs)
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


def recorded(f: Formulas[MapLog]) -> Iterator[Family]:
    """Yield that each body implies its history, as the declaration of a history does."""
    for symbol, (formals, body) in f.histories.bodies.items():
        yield Family((witnessed(body)[1],), Apply(symbol, formals))
