"""Plans the searches of a service's code: which index answers each, and with which range.

A search is `pick`, `first`, `min`, `max`, `any`, `all`, `size` or a test for emptiness, over a
stored set or the keys of a stored map. Its condition is split into alternatives that exclude each
other. Each becomes one query: its stored tests select the entries of an index, its equations a
group of them, and its inequalities a range of their key. The code then runs unchanged on the few
elements that the queries return, which include one that decides its result.

A `sum` is a search too, whose queries select at least the elements that contribute. No place keeps
an index for it, but the database can answer it if the variable is in a table of the application.
groups.py plans such queries for all other code that goes over some rows.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal, NamedTuple

from msgspec.structs import replace

from accordant.emit.indexing.index_terms import (
    MIRRORED,
    Comparison,
    NoIndex,
    Operator,
    Sum,
    Terms,
    as_sum,
    flattened,
    stored_entry,
    written,
)
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import IntType, MapType, SetType, Type

type Node = checked.Expression | checked.Statement
type Kind = Literal["any", "pick", "first", "size", "sum", "rows"]
type Order = Literal["ascending", "descending", "equality"]
"""How an index sorts its keys. With `equality`, only equal keys are next to each other."""


@dataclass(frozen=True, slots=True)
class Index:
    """The rows of `source` that pass the `tests`, by `group` and then by `key`.

    All terms are over `row`, which has a local for each key of a row.
    """

    source: checked.Variable
    row: tuple[checked.Local, ...]
    tests: tuple[Expression, ...]
    group: tuple[Expression, ...]
    key: tuple[Expression, ...] = ()
    order: Order = "ascending"


@dataclass(frozen=True, slots=True)
class Query:
    """If the `guards` hold, the entries of a `group` whose keys are within `bounds`.

    The bounds apply after the first `skipped` parts of the key.
    """

    index: Index
    guards: tuple[Expression, ...]
    group: tuple[Expression, ...]
    bounds: tuple[tuple[Operator, Expression], ...]
    skipped: int


@dataclass(frozen=True, slots=True)
class Search:
    """The `queries` that replace `scanned`, a part of some code or all of it.

    `rebuilt` returns that code with another term in the place of `scanned`. A sum has the binding
    of an element, and its `summand`.

    All indexes use the same locals for their rows, so that equal ones are kept only once. Those
    locals must occur nowhere else: a search inside that code would take them for its own row.
    """

    kind: Kind
    queries: tuple[Query, ...]
    scanned: Expression
    rebuilt: Callable[[Expression], Node]
    summand: tuple[checked.Binding, Expression] | None = None

    @property
    def is_kept(self) -> bool:
        """Whether a place keeps indexes for it."""
        return self.kind not in ("sum", "rows")


class Selection(NamedTuple):
    """A set as the `value` of each row of `source` at `outer` that meets the `conditions`.

    With `joins`, its queries may look up an entry at a key that is stored in another.
    """

    source: checked.Variable
    outer: tuple[Expression, ...]
    row: tuple[checked.Local, ...]
    conditions: tuple[Expression, ...]
    value: Expression
    joins: bool = False

    def terms(self) -> Terms:
        """Return what classifies the terms over its row."""
        return Terms(self.row, self.outer, joins=self.joins)

    def applied(
        self, each: checked.Range | checked.QuantifiedIn | checked.PickFrom, node: Expression
    ) -> Expression:
        """Return a term over the names of `each` as one over the row."""
        names: dict[int, Expression] = {each.binding.number: self.value}
        if each.parts is not None:
            names |= terms.bound(each.parts, self.value)
        return walk.substituted(node, names)

    def where(
        self,
        each: checked.Range | checked.QuantifiedIn | checked.PickFrom,
        condition: Expression | None,
    ) -> Selection:
        """Return the elements that also meet a condition over the names of `each`."""
        if condition is None:
            return self
        return self._replace(conditions=(*self.conditions, self.applied(each, condition)))

    @property
    def maps_elements(self) -> bool:
        """Whether the set has values that are made of the stored elements, and not those."""
        return self.value != self.row[-1]

    def require_elements(self) -> None:
        """Raise `NoIndex` if it `maps_elements`."""
        if self.maps_elements:
            raise NoIndex(
                "an index can count or choose stored elements, but no values made of them"
            )


def search_of(node: Node) -> Search | None:
    """Return the plan for some code; None if it is no search of a stored collection.

    Raises `NoIndex` if it is one, but no index answers it.
    """
    match node:
        case checked.PickFrom() if found := selection_of(node.domain):
            found.require_elements()
            queries = _queries(found.where(node, node.condition))
            return _search("pick", queries, node.domain, lambda s: replace(node, domain=s))
        case checked.QuantifiedIn() if found := _witnesses(node):
            return _search("any", _queries(found), node.domain, lambda s: replace(node, domain=s))
        case checked.Best() if found := selection_of(node.set):
            return _search("first", _best(node, found), node.set, lambda s: replace(node, set=s))
        case checked.Conditional(
            condition=checked.QuantifiedIn() as test,
            then=checked.SomeValue(content=checked.Best() as best),
        ) if (found := _witnesses(test)) and _same(found, selection_of(best.set)):
            # The least candidate is a witness too, so `first` needs one lookup.
            return _search(
                "first",
                _best(best, found),
                test.domain,
                lambda s: replace(node, condition=replace(test, domain=s)),
            )
        case checked.Compare():
            return _emptiness(node)
        case checked.Size() if found := selection_of(node.set):
            found.require_elements()
            return Search("size", _queries(found), node, lambda size: size)
        case checked.Sum(ranges=[each]) if each.domain and (found := selection_of(each.domain)):
            found.require_elements()
            found = found.where(each, node.condition)
            if isinstance(node.element, checked.IntValue) and node.element.value == 1:
                with suppress(NoIndex):
                    return Search("size", _queries(found), node, lambda n: n)
            return _sum(node, found._replace(joins=True), found.applied(each, node.element))
        case _:
            return None


def _sum(node: checked.Sum, found: Selection, summand: Expression) -> Search | None:
    """Plan a sum. If its queries can select a group, the summand takes over the other conditions.

    So one that SQL cannot test makes the code read only that group.
    """
    if any(_is_search(part) for inner in walk.parts(node) for part in walk.everything(inner)):
        return None  # where it scans, it needs the indexes of those
    own = found.terms()
    summand = own.plain(summand)
    condition = own.plain(terms.all_of(found.conditions, node.span))
    wanted = walk.conjuncts(condition)
    parts = (*wanted, _may_contribute(summand))
    equations = [one for one in parts if _selects_group(found, one)]
    inner = (part for one in equations for part in walk.everything(one))
    options = [part.subject for part in inner if isinstance(part, checked.Content)]
    guards = [one for one in parts if isinstance(one, checked.IsSome) and one.subject in options]
    tested = _testable(found, guards + equations)
    if not (tested or found.outer):
        tested = _testable(found, parts)
    if any(part not in tested and not terms.is_true(part) for part in wanted):
        summand = terms.choice(condition, summand, checked.IntValue(0, node.span))
    queries = _queries(found._replace(conditions=tested))
    if not queries:
        return None
    element = node.ranges[0].binding
    named = {found.row[-1].binding.number: checked.Local(element, node.span)}
    summand = walk.substituted(summand, named)
    return Search("sum", queries, node, lambda total: total, (element, summand))


def _testable(found: Selection, conditions: Sequence[Expression]) -> tuple[Expression, ...]:
    tested: tuple[Expression, ...] = ()
    for part in conditions:
        with suppress(NoIndex):
            _queries(found._replace(conditions=(*tested, part)))
            tested += (part,)
    return tested


def _selects_group(found: Selection, condition: Expression) -> bool:
    with suppress(NoIndex):
        queries = _queries(found._replace(conditions=(condition,)))
        return all(len(query.group) > len(found.outer) for query in queries)
    return False


def _is_search(node: Expression) -> bool:
    with suppress(NoIndex):
        return search_of(node) is not None
    return False


def _may_contribute(summand: Expression) -> Expression:
    """Return a condition without which a summand is 0, such as the `c` of `x if c else 0`."""
    match summand:
        case checked.IntValue():
            return checked.BoolValue(summand.value != 0, summand.span)
        case checked.Conditional():
            branches = map(_may_contribute, (summand.then, summand.otherwise))
            return terms.choice(summand.condition, *branches)
        case checked.Arithmetic(operator="+" | "-"):
            left, right = map(_may_contribute, (summand.left, summand.right))
            if not (terms.is_true(left) or terms.is_true(right)):
                return terms.any_of((left, right), summand.span)
        case _:
            pass
    return checked.BoolValue(True, summand.span)


def _same(one: Selection, other: Selection | None) -> bool:
    def tests(found: Selection) -> list[Expression]:
        return [part for part in found.conditions if not terms.is_true(part)]

    if other is None or tests(one) != tests(other):
        return False
    return one._replace(conditions=()) == other._replace(conditions=())


def _witnesses(node: checked.QuantifiedIn) -> Selection | None:
    found = selection_of(node.domain)
    body = node.body if node.kind == "exists" else checked.Not(node.body, node.body.span)
    return found and found.where(node, body)


def _best(node: checked.Best, found: Selection) -> tuple[Query, ...]:
    key = found.value
    if node.key is not None:
        found.require_elements()
        key = found.applied(node.each, node.key)
    return _queries(found, key, "ascending" if node.kind == "min" else "descending")


def _emptiness(node: checked.Compare) -> Search | None:
    """Plan a comparison of a set with `{}`, or of its size with 0."""
    for side, own, other in (("left", node.left, node.right), ("right", node.right, node.left)):
        match own, other:
            case _, checked.SetValue(elements=()) if found := selection_of(own):
                return _search("any", _queries(found), own, _placing(node, side))
            case checked.Size() as size, checked.IntValue(value=0) if found := selection_of(
                size.set
            ):
                place = _placing(node, side)
                return _search("any", _queries(found), size.set, _sized(size, place))
            case _:
                pass
    return None


def _placing(node: checked.Compare, side: str) -> Callable[[Expression], Node]:
    return lambda part: replace(node, **{side: part})


def _sized(size: checked.Size, place: Callable[[Expression], Node]) -> Callable[[Expression], Node]:
    return lambda set_: place(replace(size, set=set_))


def _search(
    kind: Kind, queries: tuple[Query, ...], set_: Expression, place: Callable[[Expression], Node]
) -> Search:
    """Return a search that replaces a set of stored elements, since an index returns those.

    In `{seat_of[o] for o in orders} - {0}` that is `orders`. The code around it still maps and
    tests what the index has found.
    """
    if isinstance(set_, checked.Changed) and _maps_elements(set_):
        difference = set_
        return _search(kind, queries, set_.set, lambda inner: place(replace(difference, set=inner)))
    if isinstance(set_, checked.SetOf):
        builder = set_
        [each] = builder.ranges
        assert each.domain is not None
        return _search(
            kind,
            queries,
            each.domain,
            lambda inner: place(replace(builder, ranges=(replace(each, domain=inner),))),
        )
    return Search(kind, queries, set_, place)


def _maps_elements(set_: Expression) -> bool:
    found = selection_of(set_)
    assert found is not None
    return found.maps_elements


def selection_of(node: Expression) -> Selection | None:
    """Return a set as a selection of stored rows, if it is one. Raises `NoIndex`."""
    match node:
        case checked.SetOf(ranges=[each]) if each.domain and (found := selection_of(each.domain)):
            value = found.applied(each, node.element)
            if isinstance(value, checked.TupleValue) and value.type == found.value.type:
                is_whole = list(value.parts) == terms.parts_of(found.value)
                value = found.value if is_whole else value
            return found.where(each, node.condition)._replace(value=value)
        case checked.Changed(operator="difference" | "remove") if found := selection_of(node.set):
            test: Expression = checked.Member(found.value, node.value, node.span)
            if node.operator == "remove":
                test = checked.Compare("=", found.value, node.value, node.span)
            return found._replace(conditions=(*found.conditions, checked.Not(test, node.span)))
        case checked.Keys():
            return _rows(node.map, node.type.element)
        case _:
            return _rows(node, node.type.element) if isinstance(node.type, SetType) else None


def _rows(collection: Expression, element: Type) -> Selection | None:
    if (entry := stored_entry(collection)) is None:
        return None
    source, outer = entry
    initial = source.initial
    is_empty = isinstance(initial, checked.SetValue) and not initial.elements
    if isinstance(source.type, MapType) and not (
        initial is None or is_empty or isinstance(initial, checked.NoneValue)
    ):
        where = "a service with groups" if source.grouped else "a map"
        raise NoIndex(f"an index needs the sets in {where} to be empty at first")
    named = [(f"key_{at + 1}", key.type) for at, key in enumerate(outer)]
    span = collection.span
    row = tuple(
        checked.Local(checked.Binding(name, type_, -1 - at, span), span)
        for at, (name, type_) in enumerate([*named, ("element", element)])
    )
    return Selection(source, outer, row, (), row[-1])


def _queries(
    found: Selection, key: Expression | None = None, order: Order = "ascending"
) -> tuple[Query, ...]:
    own = found.terms()
    condition = own.plain(terms.all_of(found.conditions, found.value.span))
    parts = None if key is None else own.key(own.plain(key))
    return tuple(query_for(found, own, one, parts, order) for one in own.alternatives(condition))


def query_for(
    found: Selection,
    own: Terms,
    conjuncts: Sequence[Expression],
    key: tuple[Expression, ...] | None = None,
    order: Order = "ascending",
) -> Query:
    """Return the query for the rows that meet some conjuncts. Raises `NoIndex`."""
    guards: list[Expression] = []
    tests: list[Expression] = []
    group: list[Expression] = [*found.row[:-1]]
    values = [*found.outer]
    inequalities: list[tuple[Expression, Comparison]] = []
    for part in conjuncts:
        if own.is_given(part):
            guards.append(part)
        elif (test := own.stored(part)) is not None:
            tests.append(test)
        elif (comparison := own.comparison(part)).operator == "=":
            group.append(comparison.stored)
            values.append(comparison.given)
        else:
            inequalities.append((part, comparison))
    if key is None:
        key, order = _key_for([one for _, one in inequalities])
    bounds: list[tuple[Operator, Expression]] = []
    places = set[int]()
    for part, comparison in inequalities:
        place, bound = _bound(comparison, key, order)
        places.add(place)
        if bound is None or len(places) > 1:
            raise NoIndex(
                f"`{written(part)}` is no bound on the key of the search: an index can bound one "
                "value, by which it also orders, and test the others for equality"
            )
        bounds.append(bound)
    index = Index(found.source, found.row, tuple(tests), tuple(group), key, order)
    return Query(index, tuple(guards), tuple(values), tuple(bounds), max(places, default=0))


def _key_for(inequalities: Sequence[Comparison]) -> tuple[tuple[Expression, ...], Order]:
    """Return the key of an index for a search that needs no order of its own."""
    keys = [tuple(flattened(one.stored)) for one in inequalities if one.operator != "!="]
    if inequalities and not keys:
        return (inequalities[0].stored,), "equality"
    return max(keys, key=len, default=()), "ascending"


def _bound(
    comparison: Comparison, key: tuple[Expression, ...], order: Order
) -> tuple[int, tuple[Operator, Expression] | None]:
    """Return the first part of a key that a comparison bounds, and the bound if there is one."""
    stored, operator, given = comparison
    parts = (stored,) if order == "equality" else tuple(flattened(stored))
    for at, part in enumerate(key):
        if key[at : at + len(parts)] == parts:
            return at, (operator, given)
        if isinstance(stored.type, IntType) and as_sum(stored).negated() == as_sum(part):
            return at, (MIRRORED[operator], Sum((), (given,)).term(given))
    return 0, None
