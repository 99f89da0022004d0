"""The assertions that an old node's calls meet only stored values that its version has.

A place refuses a call that reads or overwrites a row with an added member or case, or with an added
field that lacks its default. That call has never run, which every proof allows, so no claim depends
on these assertions. They show that the old nodes keep working during a rolling upgrade.

They follow the rows of a database. An entry of a map is one row, and so is an element of a set.
Where the keys are not known before the statement, all rows below the known keys count.
A list counts as one row.

In a loop, an assertion stands before its statement too. It is lowered for every round that reaches
it, over the state before the loop. That covers every order of the rounds: a row that the code meets
either is as it was before the loop, or has been written by this call, which stores only old values.

In a chain they apply only to the version before the newest, since a place refuses all older ones
once the newest has opened it. So v2 may add a member that v3 stores, although v1 lacks it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import filterfalse, takewhile
from typing import Any, NamedTuple

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.upgrade.extension import Extension
from accordant.upgrade.pairing import Pairing, variables_of


class _Access(NamedTuple):
    """The rows of a variable whose keys begin with `keys`, which are used if `conditions` hold."""

    variable: checked.Variable
    keys: tuple[Expression, ...]
    span: Span
    conditions: tuple[Expression, ...] = ()


def grown_variables(pairing: Pairing, service: str) -> dict[str, types.Type]:
    """Return the old types of the variables that both versions use and whose types have grown."""
    return {
        name: before.type
        for (role, name), before in variables_of(pairing.old).items()
        if role == service and before.kind != "ghost" and pairing.extension.changes(before.type)
        if (pair := pairing.pairs.get((role, name))) and pair.shared
    }


def holds_old_values(
    extension: Extension, value: Expression, old: types.Type, initial: Expression
) -> Expression:
    """Return the condition that the rows of a variable, or of a part of it, have an old type.

    An entry with the `initial` value has no row.
    """
    keys: list[checked.Local] = []
    known: list[Expression] = []
    while isinstance(old, types.MapType):
        binding = extension.binding("key", extension.image(old.key), value.span)
        keys.append(checked.Local(binding, value.span))
        known.append(extension.has_old_parts(keys[-1], old.key))
        old = old.value
    entry, old_keys = terms.looked_up(value, keys), terms.all_of(known, value.span)
    fits = extension.has_old_parts(entry, old)
    if not terms.is_true(old_keys):
        fits = terms.choice(old_keys, fits, terms.equals(entry, initial))
    return terms.for_all((key.binding for key in keys), fits)


def asserting(
    handler: checked.Handler,
    grown: Mapping[str, types.Type],
    extension: Extension,
    admitted: Sequence[Expression],
) -> checked.Handler:
    """Return an old handler of a service, with an assertion before each use of a `grown` row.

    `admitted` are the conditions under which the caller's version may still use the service.
    """

    def assertions(statement: Statement) -> Iterator[Statement]:
        for variable, keys, span, conditions in dict.fromkeys(_accesses(statement)):
            if variable.role is None or (old := grown.get(variable.name)) is None:
                continue
            for _ in keys:
                assert isinstance(old, types.MapType)
                old = old.value
            whole = checked.Read(checked.SelfNode(variable.role, span), variable, span)
            rows = terms.looked_up(whole, keys)
            condition = holds_old_values(extension, rows, old, terms.initial_of(variable))
            if not terms.is_true(condition):
                is_used = terms.all_of((*admitted, *conditions), span)
                yield checked.Assert(terms.implies(is_used, condition), False, span)

    def block(body: Sequence[Statement]) -> tuple[Statement, ...]:
        return tuple(part for one in body for part in (*assertions(one), inside(one)))

    def inside(statement: Statement) -> Statement:
        match statement:
            case checked.If():
                branches = tuple(replace(one, body=block(one.body)) for one in statement.branches)
                return replace(statement, branches=branches, otherwise=block(statement.otherwise))
            case checked.For() | checked.Perform():
                return replace(statement, body=block(statement.body))
            case _:
                return statement

    return replace(handler, body=block(handler.body))


def without_assertions(handler: checked.Handler, places: Collection[Span]) -> checked.Handler:
    """Return a handler without the assertions that `asserting` has added at some places."""

    def is_added(node: object) -> bool:
        return isinstance(node, checked.Assert) and node.span in places

    def rule(node: Any) -> Any:
        return tuple(filterfalse(is_added, node)) if isinstance(node, tuple) else node

    return replace(handler, body=walk.rewritten(handler.body, rule))


def added_assertions(before: object, after: object) -> set[Span]:
    """Return the places of the assertions that `asserting` has added to some handlers."""
    olds, news = (
        {part.span for part in checked.walk(root) if isinstance(part, checked.Assert)}
        for root in (before, after)
    )
    return news - olds


def _accesses(statement: Statement) -> Iterator[_Access]:
    """Yield the rows that the code of a statement uses, without the statements inside it."""
    match statement:
        case checked.Assume() | checked.Linearize() | checked.Assert(executable=False):
            return
        case checked.Assign(variable=variable) | checked.Clear(variable=variable):
            if variable.kind == "ghost":
                return
            if isinstance(statement, checked.Clear) or statement.operator == "set":
                yield _Access(variable, statement.keys, statement.span)
        case _:
            pass
    expressions = walk.rewritten(walk.own_expressions(statement), _inlined)
    bound = {number for one in expressions for number in _bound_in(one)}
    if isinstance(statement, checked.Clear):
        bound |= {binding.number for binding in walk.bindings(statement.pattern)}
    elif isinstance(statement, checked.PickFrom):
        parts = () if statement.parts is None else walk.bindings(statement.parts)
        bound |= {binding.number for binding in (statement.binding, *parts)}
    conditions: tuple[Expression, ...] = ()
    for expression in expressions:
        yield from _reads(expression, bound, conditions)
        if isinstance(statement, checked.If):
            conditions += _implied(expression, bound, truth=False)


def _inlined(node: Any) -> Any:
    return node.value if isinstance(node, checked.Call) else node


def _bound_in(expression: Expression) -> Iterator[int]:
    for part in walk.everything(expression):
        yield from (binding.number for binding in walk.binders(part))
        if isinstance(part, checked.Match):
            yield from (binding.number for binding in walk.bindings(part.pattern))


def _is_known(expression: Expression, bound: set[int]) -> bool:
    """Whether an expression has a value before its statement: it has no `bound` local."""
    locals_ = (one for one in walk.everything(expression) if isinstance(one, checked.Local))
    return not any(one.binding.number in bound for one in locals_)


def _implied(condition: Expression, bound: set[int], *, truth: bool) -> tuple[Expression, ...]:
    """Return what can be said before a statement, given that a condition in it is true or false.

    In `if is_open and orders[id].paid`, the row is read only if `is_open`, so only then must it
    have an old value. The assertion stands before the statement, where the names that the statement
    binds do not exist yet. So the conjuncts are dropped from the first that uses one. That makes
    the assertion stronger. If the condition is false, a dropped conjunct may be the reason, so
    nothing is known unless all are kept.
    """
    parts = [
        checked.IsSome(part.subject, part.span) if isinstance(part, checked.Match) else part
        for part in walk.conjuncts(condition)
    ]
    known = tuple(takewhile(lambda part: _is_known(part, bound), parts))
    if truth:
        return known
    is_whole = len(known) == len(parts)
    return (terms.negated(terms.all_of(known, condition.span)),) if is_whole else ()


def _reads(
    expression: Expression, bound: set[int], conditions: tuple[Expression, ...]
) -> Iterator[_Access]:
    """Yield the rows that an expression reads, which is evaluated if some `conditions` hold."""

    def after(test: Expression, part: Expression, truth: bool) -> Iterator[_Access]:
        return _reads(part, bound, (*conditions, *_implied(test, bound, truth=truth)))

    inner: Sequence[Expression]
    match expression:
        case checked.Logical(operator="and" | "or" | "implies"):
            inner = (expression.left,)
            yield from after(expression.left, expression.right, expression.operator != "or")
        case checked.Conditional():
            inner = (expression.condition,)
            yield from after(expression.condition, expression.then, True)
            yield from after(expression.condition, expression.otherwise, False)
        case checked.Member(set=whole) if _is_stored_set(whole):  # one row, with an old key
            inner = (expression.element, *walk.lookups(whole)[1])
        case _:
            base, keys = walk.lookups(expression)
            inner = keys if isinstance(base, checked.Read) else walk.parts(expression)
            if isinstance(base, checked.Read):
                known = tuple(takewhile(lambda key: _is_known(key, bound), keys))
                yield _Access(base.variable, known, expression.span, conditions)
    for part in inner:
        yield from _reads(part, bound, conditions)


def _is_stored_set(value: Expression) -> bool:
    is_stored = isinstance(walk.lookups(value)[0], checked.Read)
    return is_stored and isinstance(value.type, types.SetType)
