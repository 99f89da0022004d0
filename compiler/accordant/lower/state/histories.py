"""Rows of the histories of messages, requests and outputs: testing for them and adding them.

The network is the set of all messages ever sent. `send Vote(b) to c` adds the row `(self, c, b)` to
the relation `sent.Vote`, and `on Vote(b)` requires such a row. Receiving removes nothing, and
nothing forces a handler to run. So a message may arrive late, twice or never, without any action
for those faults. `links` adds the stronger guarantees.

One message may have several relations: one for each pair of roles, and for each combination of
`some` and `none` in its optional fields. A test is therefore a disjunction over them.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from accordant.lower.actions.assignments import Loop
from accordant.lower.terms import values
from accordant.lower.terms.values import (
    Columns,
    Names,
    OptionValue,
    SetValue,
    SymbolicValue,
    flatten,
)
from accordant.model.formulas.operations import empty, entry, joined
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.layout import FieldLayout, Flat, Leaf, Product, SignatureLayout, leaves
from accordant.model.term import (
    BOOL,
    Apply,
    Operation,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    implication,
    ite,
    negation,
    subterms,
)

_INLINE_FLAGS = 6
"""Each formula among an atom's arguments doubles it in a proof; beyond this they get variables."""


@dataclass(frozen=True, slots=True)
class Recorded:
    """A row that a history gets: those of which `row` holds."""

    symbol: Symbol
    row: Callable[[Columns], Term]


def is_sent_set(member: Symbol, term: Term, value: SetValue, names: Names) -> Term:
    """Return the formula that a field's column stands for the set `value`.

    The history may be the guard of a variable for a nested set. An equivalent equation then gives
    evaluators its values, while the solver can keep to the elements.
    """
    same = values.is_set(member, term, value, names)
    if not any(isinstance(part, Operation) for part in subterms(same)):
        return same
    row = names.for_shape(value.shape)
    whole = values.packed_set(value.contains(row), row)
    if not isinstance(whole, Var):
        return same
    entries = ite(Apply(member, (*row, term)), entry(whole.sort, row), empty(whole.sort))
    return disjunction((same, equal(whole, joined(row, entries))))


def recorded(
    layout: SignatureLayout,
    sender: Term | None,
    receiver: Term | None,
    fields: Sequence[SymbolicValue | None],
    names: Names,
    records: Sequence[Recorded] = (),
    positive: bool = False,
) -> Term:
    """Return the formula that such a message (request, output) is recorded; None is any.

    `records` are rows that are not in the state yet. Columns that a formula determines have exactly
    one value, so either quantifier can bind them. It is `forall` where the result is `positive`:
    then the solver never has to guess a row.
    """
    found: list[Term] = []
    for history in layout.histories:
        if sender is not None and sender.sort != history.sender:
            continue
        if receiver is not None and receiver.sort not in (history.receiver, history.broadcast_to):
            continue
        free: list[Var] = []

        def any_of(shape: Flat, hint: str, free: list[Var] = free) -> Columns:
            made = names.for_shape(shape, hint)
            free.extend(made)
            return made

        columns: list[Term] = []
        columns.extend((sender,) if sender is not None else any_of(Leaf(history.sender), "from"))
        if history.receiver is not None:
            columns.extend(
                (receiver,) if receiver is not None else any_of(Leaf(history.receiver), "to")
            )
        conjuncts: list[Term] = []
        determined: list[Var] = []
        definitions: list[Term] = []
        present = iter(history.present)
        for field, value in zip(layout.fields, fields, strict=True):
            if field.member is not None and isinstance(value, SetValue) and value.term is None:
                (term,) = any_of(field.shape, field.name)
                conjuncts.append(is_sent_set(field.member, term, value, names))
                columns.append(term)
            elif isinstance(value, SetValue):
                assert value.term is not None
                columns.append(value.term)
            elif not field.optional:
                columns.extend(any_of(field.shape, field.name) if value is None else flatten(value))
            elif (some := next(present)) is None:
                assert value is None or isinstance(value, OptionValue)
                tagged = None if value is None else values.tagged_columns(value, field.blanks)
                if tagged is None:
                    shape = Product((Leaf(BOOL), field.shape))
                    tagged = any_of(shape, field.name, free if value is None else determined)
                    if value is not None:
                        definitions.append(values.is_tagged(value, field.blanks, names, tagged))
                columns.extend(tagged)
            elif some:
                if isinstance(value, OptionValue) and value.content is not None:
                    row = flatten(value.content)
                    conjuncts.append(values.is_present(value, names))
                else:
                    row = any_of(field.shape, field.name)
                    if value is not None:
                        assert isinstance(value, OptionValue)
                        conjuncts.append(value.some(row))
                columns.extend(row)
            elif value is not None:
                assert isinstance(value, OptionValue)
                conjuncts.append(negation(values.is_present(value, names)))
        flags = [
            i for i, c in enumerate(columns) if c.sort == BOOL and not isinstance(c, Var | Truth)
        ]
        for i in flags if len(flags) > _INLINE_FLAGS else ():
            (flag,) = any_of(Leaf(BOOL), "flag", determined)
            definitions.append(equivalence(flag, columns[i]))
            columns[i] = flag
        row = tuple(columns)
        added = [record.row(row) for record in records if record.symbol == history.symbol]
        conjuncts.append(disjunction((Apply(history.symbol, row), *added)))
        there, defined = exists_conjunction(free, conjuncts), conjunction(definitions)
        if determined and positive:
            there = forall(determined, implication(defined, there))
        elif determined:
            there = exists(determined, conjunction((defined, there)))
        found.append(there)
    return disjunction(found)


def new_rows(
    layout: SignatureLayout,
    sender: Term,
    target: Sort | None,
    receiver: Term | None,
    arguments: Sequence[SymbolicValue],
    path: Term,
    loop: Loop,
    names: Names,
    is_set: Callable[[FieldLayout, SetValue], Callable[[Columns], Term]],
) -> Iterator[Recorded]:
    """Yield the rows that histories get; `is_set` says that a column of a `SetSort` is a set."""
    for history in layout.histories:
        if history.sender != sender.sort:
            continue
        if target not in (history.receiver, history.broadcast_to):
            continue
        head: list[Term | None] = [sender]
        if history.receiver is not None:
            head.append(receiver)  # None, of a broadcast: every node
        present = iter(history.present)
        conditions = [loop.condition, path]
        tests: list[tuple[int, int, Callable[[Columns], Term]]] = []
        columns: list[Term | None] = list(head)
        for field, value in zip(layout.fields, arguments, strict=True):
            if field.member is not None:
                assert isinstance(value, SetValue)
                if value.term is None:
                    tests.append((len(columns), 1, is_set(field, value)))
                columns.append(value.term)
                continue
            if not field.optional:
                columns.extend(flatten(value))
                continue
            assert isinstance(value, OptionValue)
            some, width = next(present), len(leaves(field.shape))
            if some is None:
                test = partial(values.as_tagged, value, field.blanks, names)
                tests.append((len(columns), 1 + width, test))
                columns.extend([None] * (1 + width))
            elif some:
                tests.append((len(columns), width, value.some))
                columns.extend([None] * width)
            else:
                conditions.append(negation(values.is_present(value, names)))

        def row(
            given: Columns,
            columns: list[Term | None] = columns,
            tests: list[tuple[int, int, Callable[[Columns], Term]]] = tests,
            conditions: list[Term] = conditions,
        ) -> Term:
            equations = [
                equal(column, wanted)
                for column, wanted in zip(given, columns, strict=True)
                if wanted is not None
            ]
            contents = [some(given[at : at + width]) for at, width, some in tests]
            return exists_conjunction(loop.variables, [*equations, *conditions, *contents])

        yield Recorded(history.symbol, row)
