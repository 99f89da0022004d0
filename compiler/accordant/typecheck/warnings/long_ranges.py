"""The warning for a `range` that a client can make arbitrarily long.

A node does nothing else while a handler runs, so one request with a huge number would stop it. The
analysis looks at one handler at a time: it does not follow a number through variables or messages.
"""

from collections.abc import Iterator, Sequence

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.typecheck.rules.finiteness import conjuncts
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import has_integer

type _Open = frozenset[tuple[int, bool]]
"""Bindings by their numbers, each with whether it is unbounded upwards (else downwards)."""


def report_long_ranges(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Warn of each `range` that is enumerated up to, or from, an unchecked number of a request."""
    found: dict[Span, None] = {}
    for handler in (handler for role in protocol.roles for handler in role.handlers):
        if isinstance(handler.event, checked.RequestEvent):
            given = (b for pattern in handler.event.patterns for b in walk.bindings(pattern))
            open_ = _both([b for b in given if has_integer(b.type)])
            if handler.guard is not None:
                found |= dict.fromkeys(_in_expression(handler.guard, open_))
                open_ = _given(handler.guard, True, open_)
            found |= dict.fromkeys(_in_block(handler.body, open_))
    for span in found:
        diagnostics.warning(
            Code.LONG_RANGE,
            "a request chooses the length of this range, so one request can keep the node busy "
            "indefinitely",
            span,
            "bound the number in the handler's `when`, with `require`, or with `min(…, limit)`",
        )


def _both(bindings: Sequence[checked.Binding]) -> _Open:
    return frozenset((b.number, up) for b in bindings for up in (False, True))


def _in_block(body: Sequence[checked.Statement], open_: _Open) -> Iterator[Span]:
    for statement in body:
        if isinstance(statement, checked.If):
            rest = open_
            for branch in statement.branches:
                yield from _in_expression(branch.condition, rest)
                yield from _in_block(branch.body, _given(branch.condition, True, rest))
                rest = _given(branch.condition, False, rest)
            yield from _in_block(statement.otherwise, rest)
        elif isinstance(statement, checked.Assume | checked.Assert):
            open_ = _given(statement.condition, True, open_)
        elif not (isinstance(statement, checked.Assign) and statement.ghost):
            for expression in walk.own_expressions(statement):
                yield from _in_expression(expression, open_)
            open_ = _after(statement, open_)
            for block in walk.inner_blocks(statement):
                yield from _in_block(block, open_)


def _after(statement: checked.Statement, open_: _Open) -> _Open:
    match statement:
        case checked.Require(condition=condition):
            return _given(condition, True, open_)
        case checked.Let(pattern=p, value=value) | checked.For(pattern=p, domain=value):
            named = _both([b for b in walk.bindings(p) if has_integer(b.type)])
            return open_ - named | {(n, up) for n, up in named if _causes(value, up, open_)}
        case _:
            return open_


def _in_expression(node: checked.Expression, open_: _Open) -> Iterator[Span]:
    parts = walk.parts(node)
    match node:
        case (
            checked.Member(set=checked.Interval() as s) | checked.Size(set=checked.Interval() as s)
        ):
            parts = (*(part for part in parts if part is not s), s.start, s.stop)  # not enumerated
        case checked.Interval(start=start, stop=stop):
            high = _causes(stop, True, open_) - _causes(start, True, open_)
            if high or _causes(start, False, open_) - _causes(stop, False, open_):
                yield node.span
        case checked.Logical(operator="and" | "or" | "implies"):
            yield from _in_expression(node.left, open_)
            parts, open_ = (node.right,), _given(node.left, node.operator != "or", open_)
        case checked.Conditional(condition=condition):
            yield from _in_expression(node.then, _given(condition, True, open_))
            yield from _in_expression(node.otherwise, _given(condition, False, open_))
            parts = (condition,)
        case _:
            pass
    for part in parts:
        yield from _in_expression(part, open_)


def _causes(node: checked.Expression, up: bool, open_: _Open) -> _Open:
    """Return those of `open_` that make an expression unbounded in a direction."""
    match node:
        case checked.Local(binding=binding):
            return open_ & {(binding.number, up)}
        case checked.Arithmetic(operator="-", left=left, right=right):
            return _causes(left, up, open_) | _causes(right, not up, open_)
        case checked.Arithmetic(operator="//", left=left):
            return _causes(left, up, open_)
        case checked.Arithmetic(operator="%", right=right, nonlinear=True):
            return _causes(right, up, open_)
        case checked.Extremum(kind=kind, left=left, right=right):
            one, other = _causes(left, up, open_), _causes(right, up, open_)
            return one | other if (one and other) or up == (kind == "max") else frozenset()
        case checked.Conditional(condition=condition):
            then = _causes(node.then, up, _given(condition, True, open_))
            return then | _causes(node.otherwise, up, _given(condition, False, open_))
        case checked.Call(value=inner) | checked.Lookup(map=inner) | checked.Element(list=inner):
            return _causes(inner, up, open_)
        case checked.Interval(start=start, stop=stop):
            return _causes(stop if up else start, up, open_)
        case checked.Arithmetic(operator="%", nonlinear=False) | checked.Length() | checked.Size():
            return frozenset()
        case _:
            return frozenset().union(*(_causes(part, up, open_) for part in walk.parts(node)))


def _given(node: checked.Expression, truth: bool, open_: _Open) -> _Open:
    """Return what stays unbounded if a condition has the value `truth`."""

    def at_most(small: checked.Expression, large: checked.Expression) -> _Open:
        high, low = _causes(small, True, open_), _causes(large, False, open_)
        return (frozenset() if _causes(large, True, open_) else high) | (
            frozenset() if _causes(small, False, open_) else low
        )

    if not open_:
        return open_
    match node:
        case checked.Not(operand=operand):
            return _given(operand, not truth, open_)
        case checked.Call(value=value):
            return _given(value, truth, open_)
        case checked.Logical(operator=word, left=left, right=right) if word != "iff":
            first = truth != (word == "implies")
            if truth != (word == "and"):
                return _given(left, first, open_) | _given(right, truth, open_)
            # A later conjunct can make an earlier bound finite, so comparisons get a second pass.
            literals = list(conjuncts(node, truth))
            again = [
                one for one in literals if isinstance(one[0], checked.Compare | checked.Member)
            ]
            for literal in (*literals, *again):
                open_ = _given(*literal, open_)
        case checked.Compare(operator="=" | "!=", left=left, right=right):
            if truth == (node.operator == "="):
                return open_ - at_most(left, right) - at_most(right, left)
        case checked.Compare(operator=operator, left=left, right=right):
            ascending = operator.startswith("<") == truth
            return open_ - (at_most(left, right) if ascending else at_most(right, left))
        case checked.Member(element=element, set=set_) if truth:
            return open_ - at_most(element, set_) - at_most(set_, element)
        case _:
            pass
    return open_
