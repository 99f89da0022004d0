"""Counterexamples with only the state that the violation depends on."""

import re
from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import product
from typing import cast

from msgspec.structs import replace

from accordant.describe import common
from accordant.describe.counterexamples.clocks import deadlines, milliseconds, readings
from accordant.describe.counterexamples.executions import describe_step, integer_parameters
from accordant.describe.counterexamples.repetitions import repetitions
from accordant.describe.counterexamples.states import Painter, added, changes, stated
from accordant.describe.counterexamples.variables import written_instance
from accordant.describe.proofs.graph import claim_text
from accordant.diagnostics import Span
from accordant.document.common import Witness
from accordant.finite.domains import Structure, Value
from accordant.finite.reference import Cell, evaluate, slice_of
from accordant.model.clocks import stamp_symbol
from accordant.model.sorts import OpaqueSort
from accordant.model.system import Model
from accordant.model.term import FALSE, Sort, Term, Var, free_variables
from accordant.verdict import Counterexample, Obligation, Reachable

_ABSENT = 2
"""Up to so many absent records of one message are listed; more are summarised."""


@dataclass(frozen=True, slots=True)
class Relevant:
    """The relevant part of a counterexample, as short phrases.

    `where` describes the elements, and `instance` has the values for which the claim is false.
    `before` and `after` are formulas; their forms `in_words` have one phrase for each task.
    """

    where: tuple[str, ...]
    before: tuple[str, ...]
    step: str
    after: tuple[str, ...]
    instance: tuple[str, ...]
    before_in_words: tuple[str, ...] = ()
    after_in_words: tuple[str, ...] = ()


def relevant(
    model: Model, obligation: Obligation, found: Counterexample, text: str = ""
) -> Relevant:
    """Return what an invariant has to exclude, and how the step then violates the claim.

    A claim that has no place in the spec needs its `text`.
    """
    step, state = found.step, found.before
    action, arguments = (None, {}) if step is None else (step.action, step.arguments)
    formula, span = _claim(model, obligation)
    cells = slice_of(formula, state, action, arguments, found.after)
    painter = Painter(model, state, only=cells.before)
    after: list[str] = []
    if found.after is not None:
        # The claim of a step property is a hidden variable, so all changes are shown then.
        after = _changes(model, state, found.after, cells.after)
        after = after or _changes(model, state, found.after, None)
    values = (
        (variable.name, painter.naming(variable.sort, value))
        for variable, value in cells.instance.items()
        if variable.sort != model.positions
    )
    instance = written_instance(values, text or claim_text({}, obligation.name, span), span)
    before = tuple(_state(painter, state, cells.before))
    return Relevant(
        tuple(_where(painter, state, cells.before | cells.after)),
        before,
        "" if step is None else str(describe_step(painter, step, state)),
        tuple(after),
        tuple(f"{name} = {value}" for name, value in instance.items()),
        painter.in_words(before),
        painter.in_words(after, changed=True),
    )


def witness(model: Model, found: Reachable) -> Witness | None:
    """Return the claim that an execution violates, with its values in the last state.

    Linearizability has none: the history of the execution shows its violation.
    """
    trace, endless = found.trace, found.endless
    state, given = trace.states[-1], dict[Var, Value]()
    claims: dict[str, tuple[Term, Span | None]]
    claims = {c.name: (c.formula, c.span) for c in model.properties}
    claims |= {c.name: (c.formula, c.span) for c in model.possibilities}
    claims |= {c.name: (c.after, c.span) for c in model.eventualities}
    for step in trace.steps[-1:] if found.name not in claims else ():
        claims = {a.name: (a.formula, a.span) for a in step.action.assertions}
        state, given = trace.states[-2], dict(step.arguments)
    if found.name not in claims or any(c.name == found.name for c in model.linearizabilities):
        return None
    (formula, span), naming = claims[found.name], Painter(model, state, trace.named).naming
    instance = {} if endless is None else {name: str(value) for name, value in endless.values}
    if endless is not None:
        (claim,) = (one for one in model.eventualities if one.name == found.name)
        given = dict(zip(claim.variables, endless.row, strict=False))
    values: list[str] = []
    repeated: list[str] = []
    if free_variables(formula) <= given.keys() and not evaluate(formula, state, given):
        cells = slice_of(formula, state, None, given, None)
        shown = (v for v in cells.instance if v.sort != model.positions)
        instance |= {v.name: naming(v.sort, cells.instance[v]) for v in shown}
        painter = Painter(model, state, trace.named, cells.before)
        values += painter.in_words(_state(painter, state, cells.before))
        if state is not trace.states[-1]:  # an assertion is a formula over the state before
            still = {*painter.in_words(_state(painter, trace.states[-1], cells.before))}
            values = [one if one in still else f"{one} (before the last step)" for one in values]
        else:
            repeated = repetitions(painter, found, cells.before)
    text = claim_text({}, found.name, span)
    if endless is not None and claim.proof:  # its proof is no part of what is claimed
        text = re.split(rf" proof ?: {claim.proof[0].kind}\b", text)[0]
    instance = written_instance(instance.items(), text, span)
    words = {*re.findall(r"\w+", " ".join((*instance.values(), *values)))}
    nodes = (naming(r.sort, n) for r in model.roles if r.sort for n in state.carriers[r.sort])
    involved = [node for node in nodes if node in words]
    return Witness(text, common.place(span), instance, values, involved, repeated)


def _claim(model: Model, obligation: Obligation) -> tuple[Term, Span | None]:
    name = obligation.name
    if obligation.kind == "assertion" and obligation.action is not None:
        return next((a.formula, a.span) for a in obligation.action.assertions if a.name == name)
    claims = model.with_marks.properties
    return next(((one.formula, one.span) for one in claims if one.name == name), (FALSE, None))


def _where(painter: Painter, state: Structure, cells: Collection[Cell]) -> Iterator[str]:
    """Yield the elements of the sorts that matter, and the parameters that do."""
    model = painter.model
    symbols = {symbol for symbol, _ in cells}
    sorts: set[Sort] = {sort for s in symbols for sort in (*s.arguments, s.result)}
    sorts -= {*model.singles, *(declaration.sort for declaration in model.sorts_of(OpaqueSort))}
    yield from painter.elements(state, sorts)
    used = {symbol.declared for symbol in symbols if symbol.kind == "parameter"}
    yield from (f"{n} = {value}" for n, value in integer_parameters(model, state) if n in used)


def _state(painter: Painter, state: Structure, cells: Collection[Cell]) -> Iterator[str]:
    """Yield the variables that differ from the initial state, the records, then the others."""
    picture, kinds = painter.picture(state), {symbol.kind for symbol, _ in cells}
    hidden = _unread_times(painter, state, kinds)
    places = {p: value for p, value in picture.places.items() if p not in hidden}
    initial = painter.initial.places
    yield from (stated(p, value) for p, value in places.items() if initial.get(p) != value)
    yield from dict.fromkeys(_records(painter, state, cells))
    yield from _ages(painter, state, cells)
    pending = {symbol.declared for symbol, _ in cells if symbol.kind == "pending"}
    yield from (one for one in picture.pending if _message(one) in pending)
    yield from (stated(p, value) for p, value in places.items() if initial.get(p) == value)


def _ages(painter: Painter, state: Structure, cells: Collection[Cell]) -> Iterator[str]:
    """Yield the ages of the messages whose stamps matter."""
    if (clocks := painter.model.clocks) is None or clocks.real is None:
        return
    (now,), read = state.functions[clocks.real].values(), {symbol for symbol, _ in cells}
    for layout, word in product(painter.model.messages, ("sent", "pending")):
        for history in layout.histories:
            symbol, to = stamp_symbol(history, word == "pending"), history.broadcast_to
            shown = replace(history, receiver=to) if word == "pending" and to else history
            for row in sorted(state.relations[symbol] if symbol in read else (), key=str):
                age = milliseconds(cast(int, now) - cast(int, row[-1]), clocks.units)
                yield f"age({word} {painter.record('sent', layout, shown, row[:-1])}) = {age}"


def _message(record: str) -> str:
    """Return the name in a record such as `pending Vote(t1) from n1`."""
    return record.split()[1].partition("(")[0]


def _unread_times(painter: Painter, state: Structure, kinds: Collection[str]) -> set[str]:
    """Return the places of the clocks and timers, unless cells of their kind matter."""
    times = {"clock": readings, "deadline": deadlines}
    unread = (shown for kind, shown in times.items() if kind not in kinds)
    return {place for shown in unread for place, _ in shown(painter.model, state, painter.naming)}


def _records(painter: Painter, state: Structure, cells: Collection[Cell]) -> Iterator[str]:
    """Yield the messages, requests and outputs whose presence or absence matters."""
    for verb, layout in painter.signatures():
        present = [(h, row) for h in layout.histories for row in painter.recorded(h, state)]
        read = [(h, row) for h in layout.histories for symbol, row in cells if symbol == h.symbol]
        absent = [one for one in read if one not in present]
        if len(absent) > _ABSENT or any(not row for _, row in absent):
            yield from (f"{verb} {painter.record(verb, layout, *one)}" for one in present)
            yield f"no {'other ' * bool(present)}{layout.name} was {verb}"
        else:
            yield from (f"{verb} {painter.record(verb, layout, *x)}" for x in present if x in read)
            yield from sorted(f"not {verb} {painter.record(verb, layout, *x)}" for x in absent)


def _changes(
    model: Model, before: Structure, after: Structure, cells: Collection[Cell] | None
) -> list[str]:
    """Return what a step has changed, among some cells or among all."""
    painter = Painter(model, before, only=cells)
    old, new = painter.picture(before), painter.picture(after)
    records, copies = added(old, new), Counter(new.pending)
    copies.subtract(old.pending)
    found = changes(old, new)
    if cells is not None:
        hidden = _unread_times(painter, after, {symbol.kind for symbol, _ in cells})
        found = [change for change in found if change.place not in hidden]
        records = [one for one in dict.fromkeys(_records(painter, after, cells)) if one in records]
        pending = {symbol.declared for symbol, _ in cells if symbol.kind == "pending"}
        copies = Counter({one: n for one, n in copies.items() if _message(one) in pending})
    return [
        *(f"{change} (was {change.before})" for change in found),
        *records,
        *(one if n > 0 else f"no longer {one}" for one, n in copies.items() if n),
    ]
