"""Plans the queries for code that goes over some rows, and that no index of ours answers.

In `for c in {c in cards where cards[c].lane = lane and moves(c)}`, a card of another lane cannot
matter. So `cards` is replaced by the rows of that lane, and the code runs unchanged on those. It
still makes all its tests, so the queries may leave out any of them.

As with a sum, no place keeps an index for this, but a table of the application can answer it.
"""

from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from accordant.emit.indexing.index_terms import (
    MOST_ALTERNATIVES,
    NEGATED,
    NoIndex,
    Terms,
    stored_entry,
)
from accordant.emit.indexing.searches import Node, Query, Search, Selection, query_for, selection_of
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import EnumType, element_type

type _Conjunction = tuple[Expression, ...]
type _Place = Callable[[Expression], Node]


def group_searches(node: Node) -> Iterator[Search]:
    """Yield a search for each stored collection of which some code needs only a group."""
    for each, condition, inner, place in _ranges(node):
        with suppress(NoIndex):
            if each.domain and (found := selection_of(each.domain)):
                queries = _queries(found.where(each, condition)._replace(joins=True), inner)
                if queries and all(map(selects, queries)):
                    yield Search("rows", queries, *_stored(each.domain, place))


def _ranges(node: Node) -> Iterator[tuple[checked.Range, Expression | None, Set[int], _Place]]:
    """Yield each range, a condition without which an element has no effect, and how to replace it.

    That condition may mention the names of inner ranges and patterns, whose numbers come third.
    """
    match node:
        case checked.QuantifiedIn():
            body = node.body if node.kind == "exists" else terms.negated(node.body)
            each = checked.Range(node.binding, node.parts, node.domain)
            yield each, body, set(), lambda rows: replace(node, domain=rows)
        case checked.PickFrom():
            each = checked.Range(node.binding, node.parts, node.domain)
            yield each, node.condition, set(), lambda rows: replace(node, domain=rows)
        case checked.For(pattern=pattern):
            whole = checked.Binding("element", element_type(node.domain.type), 0, node.span)
            named = dict(terms.bound(pattern, checked.Local(whole, node.span)))
            acts = walk.substituted(_acts(node.body, node), named)
            each = checked.Range(whole, None, node.domain)
            yield each, acts, _matched_in(acts), lambda rows: replace(node, domain=rows)
        case checked.MapOf(each=each):
            yield each, node.condition, set(), lambda s: replace(node, each=replace(each, domain=s))
        case checked.SetOf() | checked.Sum():
            for at, each in enumerate(node.ranges):
                inner = _bound_by(replace(node, ranges=node.ranges[at + 1 :]))
                yield each, node.condition, inner, partial(_with_domain, node, at)
        case _:
            pass


def _bound_by(node: Expression) -> set[int]:
    return {binding.number for binding in walk.binders(node)}


def _matched_in(condition: Expression) -> set[int]:
    matches = (one for one in walk.everything(condition) if isinstance(one, checked.Match))
    return {binding.number for one in matches for binding in walk.bindings(one.pattern)}


def _with_domain(node: checked.SetOf | checked.Sum, at: int, domain: Expression) -> Expression:
    ranges = [*node.ranges]
    ranges[at] = replace(ranges[at], domain=domain)
    return replace(node, ranges=tuple(ranges))


def _acts(block: Sequence[checked.Statement], loop: checked.For) -> Expression:
    """Return a condition without which a round of a loop does nothing.

    It can be tested before the loop: no round reads what another writes, and a round has written
    nothing before its first test that holds.
    """
    if not block:
        return checked.BoolValue(False, loop.span)
    first, rest = block[0], _acts(block[1:], loop)
    match first:
        case checked.Let():
            return walk.substituted(rest, dict(terms.bound(first.pattern, first.value)))
        case checked.If():
            own = _acts(first.otherwise, loop)
            for branch in reversed(first.branches):
                own = terms.choice(branch.condition, _acts(branch.body, loop), own)
            return terms.any_of((own, rest), loop.span)
        case _:
            return checked.BoolValue(True, loop.span)


def _stored(set_: Expression, place: _Place) -> tuple[Expression, _Place]:
    """Return the stored collection inside a selection, and how to replace that."""
    match set_:
        case checked.Changed():
            return _stored(set_.set, lambda rows: place(replace(set_, set=rows)))
        case checked.SetOf(ranges=[checked.Range(domain=domain)]) if domain:
            return _stored(domain, lambda rows: place(_with_domain(set_, 0, rows)))
        case _:
            return set_, place


def _queries(found: Selection, inner: Set[int]) -> tuple[Query, ...]:
    own = found.terms()
    condition = own.plain(terms.all_of(found.conditions, found.value.span))
    queries = []
    for alternative in _Weakening(own, inner).of(condition, holds=True):
        tested: _Conjunction = ()
        for part in alternative:
            with suppress(NoIndex):  # a query bounds only one value
                query_for(found, own, (*tested, part))
                tested += (part,)
        queries.append(query_for(found, own, tested))
    return tuple(dict.fromkeys(queries))


def selects(query: Query) -> bool:
    """Whether a query compares a column, so that a database need not visit all rows for it."""
    index = query.index
    is_bounded = any(sign != "!=" for sign, _ in query.bounds)
    tests = (test for test in index.tests if not _is_about_rows(test))
    compared = (*index.group[len(index.row) - 1 :], *tests, *(index.key if is_bounded else ()))
    return any(map(has_sql, compared))


def _is_about_rows(test: Expression) -> bool:
    """Whether a test only says that another variable has some key, or lacks it."""
    match test.operand if isinstance(test, checked.Not) else test:
        case checked.Member(set=whole) | checked.IsSome(subject=whole):
            return stored_entry(whole) is not None
        case _:
            return False


def has_sql(term: Expression) -> bool:
    """Whether the runtime can probably turn a stored term into SQL (see `mapping.searching`)."""
    match term:
        case checked.Arithmetic() if term.nonlinear or term.operator not in ("+", "-", "*"):
            return False
        case checked.Member() if not stored_entry(term.set):
            listed = term.set.elements if isinstance(term.set, checked.SetValue) else (term.set,)
            is_literal = all(isinstance(one, checked.IntValue) for one in listed)
            return is_literal or isinstance(term.element.type, EnumType)
        case _:
            return all(map(has_sql, walk.parts(term)))


class _Weakening:
    """Finds what a condition says about the element alone, apart from the `inner` names."""

    def __init__(self, own: Terms, inner: Set[int]) -> None:
        self._own = own
        self._inner = inner

    def of(self, node: Expression, *, holds: bool) -> list[_Conjunction]:
        """Return conjunctions, at least one of which is true where a condition `holds` or fails."""
        match node:
            case checked.BoolValue(value=value):
                return [()] if value == holds else []
            case checked.Not():
                return self.of(node.operand, holds=not holds)
            case checked.Logical(operator="and" | "or" | "implies"):
                left = self.of(node.left, holds=holds != (node.operator == "implies"))
                join = self._both if holds == (node.operator == "and") else self._either
                return join(left, self.of(node.right, holds=holds))
            case checked.Conditional():
                then, otherwise = (
                    self._both(self.of(node.condition, holds=taken), self.of(branch, holds=holds))
                    for taken, branch in ((True, node.then), (False, node.otherwise))
                )
                return self._either(then, otherwise)
            case checked.QuantifiedIn() if holds == (node.kind == "exists"):
                inner = _Weakening(self._own, {*self._inner, *_bound_by(node)})
                return inner.of(node.body, holds=holds)
            case checked.Compare() if not holds:
                return self.of(replace(node, operator=NEGATED[node.operator]), holds=True)
            case _:
                return [(node if holds else terms.negated(node),) if self._is_tested(node) else ()]

    def _is_tested(self, node: Expression) -> bool:
        own = self._own
        locals_ = (one for one in walk.everything(node) if isinstance(one, checked.Local))
        if any(one.binding.number in self._inner for one in locals_):
            return False
        if own.is_given(node):  # it may protect a value that is compared
            return isinstance(node, checked.IsSome | checked.IsCase)
        if own.stored(node) is not None:
            return has_sql(node)
        with suppress(NoIndex):
            if isinstance(node, checked.Compare) and node.operator != "!=":
                return has_sql(own.comparison(node).stored)
        return False

    def _is_equation(self, node: Expression) -> bool:
        is_equality = isinstance(node, checked.Compare) and node.operator == "="
        return is_equality and self._own.stored(node) is None

    def _either(self, left: list[_Conjunction], right: list[_Conjunction]) -> list[_Conjunction]:
        return self._merged([*dict.fromkeys(left + right)])

    def _both(self, left: list[_Conjunction], right: list[_Conjunction]) -> list[_Conjunction]:
        return self._merged([tuple(dict.fromkeys(one + other)) for one in left for other in right])

    def _merged(self, found: list[_Conjunction]) -> list[_Conjunction]:
        """One query serves if all alternatives are in one group, and must if they are many."""
        if len(found) < 2:
            return found
        shared = tuple(part for part in found[0] if all(part in other for other in found))
        is_few = len(found) <= MOST_ALTERNATIVES and shared not in found
        return found if is_few and not any(map(self._is_equation, shared)) else [shared]
