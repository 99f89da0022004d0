"""`pending` in formulas.

Which relations hold the copies of a message is known only when all handlers are lowered. Until
then a formula has a placeholder for each `Query`, applied to the query's variables; `links`
replaces it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from accordant.lower.state.histories import Recorded, is_sent_set
from accordant.lower.state.storage import Placeholder
from accordant.lower.terms import values
from accordant.lower.terms.context import Context
from accordant.lower.terms.values import (
    Columns,
    OptionValue,
    Scalar,
    SetValue,
    SymbolicValue,
    flatten,
)
from accordant.model.clocks import armed_symbol
from accordant.model.formulas.pending import Pattern, Query
from accordant.model.layout import FieldLayout, History, Leaf, SignatureLayout
from accordant.model.liveness.symbols import owed_symbol, pending_symbol, race_symbol, recorded_row
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    exists,
    negation,
)
from accordant.typecheck.tree import checked


def lower_pending(
    scope: Context,
    node: checked.Pending | checked.Ahead | checked.PendingSum,
    records: Sequence[Recorded],
) -> Term:
    """Return a placeholder for the value; `records` are what the handler has sent so far."""
    event = node.first if isinstance(node, checked.Ahead) else node.event
    sends = sum(record.symbol.kind == "sent" for record in records)

    def placeholder(query: Query) -> Term:
        known, variables = scope.storage.placeholders, query.variables
        sorts, result = tuple(v.sort for v in variables), INT if query.kind == "sum" else BOOL
        symbol = Symbol(f"pending query {len(known)}", sorts, result, mutable=True)
        known[symbol] = Placeholder(query, event.old, sends, node.span)
        return Apply(symbol, variables)

    if isinstance(node, checked.Pending) and node.awaited:
        return _awaited(scope, event)
    if isinstance(node, checked.Pending):
        return placeholder(Query("twice" if node.twice else "some", (*patterns(scope, event),)))
    if isinstance(node, checked.Ahead):
        first, second = (tuple(patterns(scope, one)) for one in (event, node.second))
        return placeholder(Query("ahead", first, second))
    weighted: list[Pattern] = []
    with scope.binding():
        for pattern in patterns(scope, event, node.bindings):
            there = placeholder(Query("some", (replace(pattern, free=()),)))
            with scope.given(there, pattern.free):
                counts = TRUE if node.condition is None else scope.formula(node.condition)
                with scope.given(counts):
                    weight = scope.term(node.element)
            condition = conjunction((pattern.condition, counts))
            weighted.append(replace(pattern, condition=condition, weight=weight))
    return placeholder(Query("sum", tuple(weighted)))


def _awaited(scope: Context, event: checked.Sent) -> Term:
    """Return `pending` on unordered links, which only a liveness proof can mention."""
    histories = {
        h.symbol: h for h in scope.storage.signature("message", event.subject.name).histories
    }
    found = []
    for pattern in patterns(scope, event):
        history, row = histories[pattern.history], pattern.row
        atoms = (
            Apply(pending_symbol(history), row),
            Apply(history.symbol, recorded_row(history, row)),
        )
        found.append(exists(pattern.free, conjunction((*atoms, pattern.condition))))
    return disjunction(found)


def lower_armed(scope: Context, node: checked.Armed) -> Apply:
    """Return `armed`, `due_before` or `owed`, which only a liveness proof can mention."""
    row = scope.term(node.node), *(c for one in node.arguments for c in scope.columns(one))
    if not isinstance(node.event, checked.Timer):
        return Apply(owed_symbol(node.event.name, row), row)
    symbol = armed_symbol(row[0].sort, node.event.name, (column.sort for column in row[1:]))
    if node.later is None:
        return Apply(symbol, row)
    later = lower_armed(scope, node.later)
    return Apply(race_symbol(symbol, later.symbol), (*row, *later.arguments))


def receiver_sort(history: History) -> Sort:
    """Return the role that receives the messages of a history."""
    found = history.receiver or history.broadcast_to
    assert found is not None
    return found


def patterns(
    scope: Context, event: checked.Sent, bindings: Sequence[checked.Binding] = ()
) -> Iterator[Pattern]:
    """Yield a pattern per history that fits; `bindings` are bound to the last one's columns."""
    layout = scope.storage.signature("message", event.subject.name)
    for history in layout.histories:
        ends = (event.sender, history.sender), (event.receiver, receiver_sort(history))
        if all(end is None or scope.shapes.of(end.type) == Leaf(sort) for end, sort in ends):
            yield _pattern(scope, layout, history, event, {b.number for b in bindings})


def _pattern(
    scope: Context, layout: SignatureLayout, history: History, event: checked.Sent, bound: set[int]
) -> Pattern:
    row: list[Term] = []
    free: list[Var] = []
    conditions: list[Term] = []

    def anything(sorts: Sequence[Sort], hint: str) -> Columns:
        made = tuple(scope.names.fresh(hint, sort) for sort in sorts)
        free.extend(made)
        return made

    def binds(part: checked.Expression | None) -> checked.Binding | None:
        is_bound = isinstance(part, checked.Local) and part.binding.number in bound
        return part.binding if is_bound and isinstance(part, checked.Local) else None

    for end, sort, hint in (
        (event.sender, history.sender, "from"),
        (event.receiver, receiver_sort(history), "to"),
    ):
        binding = binds(end)
        row += anything((sort,), hint) if end is None or binding else (scope.term(end),)
        if binding is not None:
            scope.locals[binding.number] = Scalar(row[-1])
    fields = layout.split(history, history.symbol.arguments)
    for (field, tag, payload), argument in zip(fields, event.arguments, strict=True):
        sorts, binding = payload if isinstance(tag, bool) else (tag, *payload), binds(argument)
        if argument is None or binding is not None:
            columns = anything(sorts, field.name)
            if binding is not None:
                scope.locals[binding.number] = _value(scope, field, binding, tag, columns)
        else:
            value = scope.argument(field, argument)
            known = _columns(field, tag, value)
            columns = anything(sorts, field.name) if known is None else known
            conditions.append(_is(scope, field, tag, value, columns, known is not None))
        row += columns
    return Pattern(history.symbol, tuple(row), tuple(free), conjunction(conditions))


def _value(
    scope: Context, field: FieldLayout, binding: checked.Binding, tag: Sort | bool, columns: Columns
) -> SymbolicValue:
    """Return the value of a field that has these columns."""
    if not field.optional:
        return scope.of_columns(binding.type, columns)
    if tag is False:
        return values.none_of(field.shape)
    if tag is True:
        return values.some_of(field.shape, values.unflatten(field.shape, columns))
    return values.option_of(field.shape, columns[0], values.unflatten(field.shape, columns[1:]))


def _columns(field: FieldLayout, tag: Sort | bool, value: SymbolicValue) -> Columns | None:
    """Return the columns of a field with this value, if there are terms for them."""
    if isinstance(value, SetValue):
        return None if value.term is None else (value.term,)
    if not isinstance(value, OptionValue):
        return flatten(value)
    if not isinstance(tag, bool):
        return values.tagged_columns(value, field.blanks)
    if not tag:
        return ()
    return None if value.content is None else flatten(value.content)


def _is(
    scope: Context,
    field: FieldLayout,
    tag: Sort | bool,
    value: SymbolicValue,
    columns: Columns,
    known: bool,
) -> Term:
    """Return the formula that a field has this value; `known`: the columns are the value's own."""
    if isinstance(value, SetValue) and not known:
        assert field.member is not None
        return is_sent_set(field.member, columns[0], value, scope.names)
    if not isinstance(value, OptionValue):
        return TRUE
    if not isinstance(tag, bool):
        return TRUE if known else values.is_tagged(value, field.blanks, scope.names, columns)
    if not known:
        return value.some(columns)
    present = values.is_present(value, scope.names)
    return present if tag else negation(present)
