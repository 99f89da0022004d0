"""The contract of the runtime's indexes, and symbolic execution of the code that uses them.

For `first job in open where due[job] <= now by due[job]`, the module has an index whose entry
method returns the key `[due[job]]` for each job in `open`, and it asks for the keys up to `now`.
A row *matches* a query if its entry has the query's group, and a key within its bounds. The runtime
is trusted to keep this contract:

- `find` may always return False, and the code then scans. It does so if the queries raise, or the
  entry method of a queried index raises for some row.
- For `size`, `found` is the sum of the queries' numbers of matching rows.
- For `sum`, each matching row counts with the summand of its last key. If that raises for one of
  them, the code scans.
- For `rows`, `found` is the set of the last keys of all matching rows.
- Otherwise `found` is a set of the last keys of matching rows, with at least one for each query
  that has any. For `first`, that includes one whose key is first in the index's order.

The entries are computed by running the module's own entry method, and the rest of the step is
compared with the model as usual. So a wrong filter, group, key, order or bound is a difference, as
is code that does something wrong with `found`.

The contract speaks of the present state, but the runtime learns of a change only from its write.
So it holds under two conditions. index_upkeep.py checks that the table names the entries which a
write can change, and tracked_writes.py that a search is preceded by the writes of its operation.
"""

import ast
import copy
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from accordant.validation import algebra, functions, logic
from accordant.validation.durability import Durability
from accordant.validation.indexing.indexes import (
    ATTRIBUTE,
    Dependency,
    Index,
    any_row,
    numbered,
    row_types,
)
from accordant.validation.indexing.queries import Query, Search, search_in
from accordant.validation.indexing.tracked_writes import TrackedWrites
from accordant.validation.logic import (
    FALSE,
    INT,
    NODE,
    ONE,
    TRUE,
    ZERO,
    Row,
    Term,
    both,
    negate,
)
from accordant.validation.python import operations
from accordant.validation.python.builtins import Arguments, Routine
from accordant.validation.python.heap import fills_cache
from accordant.validation.python.interpreter import Interpreter
from accordant.validation.python.source import Class, Unsupported
from accordant.validation.semantics import Semantics
from accordant.validation.values import (
    NONE,
    NOTHING,
    Atom,
    Constant,
    Item,
    Loop,
    Object,
    Product,
    Reference,
    Stream,
    Value,
    cases,
    is_none,
    substituted,
    without_none,
)
from accordant.validation.world import Variable

_TOTALS: Final = ("size", "sum")

_SEARCHER: Final = Product((), Class("the index", "record"))
"""The value of `_index` where the runtime keeps the indexes."""


@dataclass(frozen=True, slots=True)
class Service:
    """A role's `indexes`, the `attributes` of its variables, and what the model says of those."""

    indexes: list[Index]
    attributes: Mapping[str, str]
    semantics: Semantics
    durability: Durability

    def variable(self, name: str) -> Variable:
        """Return a variable that an index reads. Raises `Unsupported`."""
        if name not in self.durability.variables:
            raise Unsupported(f"an index reads `{name}`, which is no durable variable")
        return self.durability.variables[name]


@dataclass(frozen=True, slots=True)
class Entry:
    """What an entry method gives a row. Unless it `raises`, the row is `listed` or omitted."""

    raises: Term
    listed: Term
    group: tuple[Value, ...]
    key: tuple[Value, ...]


@dataclass(frozen=True, slots=True)
class _Matches:
    """The `condition` under which a row matches a query, and when the runtime `declines` it."""

    index: Index
    condition: Term
    key: Value
    declines: Term


@dataclass(frozen=True, slots=True)
class _Tracked:
    """What `tracked` returns: it passes each write on to the `journal`, and to the index."""

    journal: Reference


class SearchingInterpreter(Interpreter):
    """Runs the code of a role, whose `_index` is None until `keep_indexes` is called.

    `reads_index` is whether the code has looked at that attribute.
    """

    def __init__(self, service: Service) -> None:
        super().__init__(service.semantics.schema.source)
        self.reads_index = False
        self._service = service
        self._node: Reference | None = None
        self._tracked: dict[str, TrackedWrites] = {}

    def keep_indexes(self, node: Reference) -> None:
        """Let the runtime answer the searches of a node, whose indexes are up to date."""
        self._node = node
        service = self._service
        for name in dict.fromkeys(read.variable for one in service.indexes for read in one.reads):
            absent = service.semantics.absent.get(name, NOTHING)
            self._tracked[name] = TrackedWrites(self, service.variable(name), absent)

    # --- the object `_index` ---------------------------------------------------------------------

    def attribute(self, subject: Value, name: str) -> Value:
        """Return an attribute of a value that is no `Choice`."""
        if subject is _SEARCHER and name == "tracked":
            return Constant(Routine(name, self._track))
        found = super().attribute(subject, name)
        if name != ATTRIBUTE:
            return found
        self.reads_index = True
        if self._node is None:
            return found
        if not isinstance(subject, Reference) or subject.cell != self._node.cell or subject.path:
            raise Unsupported(f"`{ATTRIBUTE}` of another object than the node")
        return _SEARCHER

    def _track(self, given: Arguments) -> Value:
        match given.positional if not given.keywords else ():
            case (Constant(value=_Tracked()) as tracked,):
                return tracked
            case (Reference() as journal,):
                noted = self.content(journal)
                if isinstance(noted, Stream) and noted.journal:
                    self.iterate(noted.items, self._note)
                    return Constant(_Tracked(journal))
        raise Unsupported("this call of `tracked`")

    def put(self, subject: Value, key: Value, value: Value) -> None:
        """Carry out `subject[key] = value`."""
        match subject:
            case Constant(value=_Tracked(journal=journal)):
                super().put(journal, key, value)
                self._note(self.snapshot(value))
            case _:
                super().put(subject, key, value)

    def _note(self, write: Value) -> None:
        assert isinstance(write, Product)  # a journal holds nothing but writes
        variable, keys, value, _ = write.parts
        if not isinstance(variable, Constant):
            raise Unsupported("a write does not name one variable")
        if isinstance(variable.value, str) and variable.value in self._tracked:
            self._tracked[variable.value].note(keys, value)

    # --- searches --------------------------------------------------------------------------------

    def value(self, node: ast.expr) -> Value:
        """Evaluate an expression."""
        search = None if self._node is None else search_in(node)
        if search is None or self.value(search.searcher) is not _SEARCHER:
            return super().value(node)
        return self._search(search)

    def _search(self, search: Search) -> Value:
        assert self._node is not None
        indexes = [numbered(self._service.indexes, query.index) for query in search.queries]
        if len({index.source for index in indexes}) > 1:
            raise Unsupported("a search of several variables")
        for name in dict.fromkeys(read.variable for one in indexes for read in self._reads(one)):
            value = self.attribute(self._node, self._service.attributes[name])
            self._tracked[name].require(self.snapshot(value))
        types = row_types(self._service.variable(indexes[0].source).type) if indexes else []
        variables, keys, valid = any_row(types)
        row = keys.parts
        found = [
            self._matches(query, search.kind, variables, row, valid) for query in search.queries
        ]
        answers = both(self._some(()), *(negate(one.declines) for one in found))
        summand = ONE
        if search.summand is not None:
            summand, raises = self._summand(search.summand, found, variables, row[-1])
            answers = both(answers, negate(raises))
        indexed = partial(self._found, search, found, variables, row, summand)
        result = self.branch(answers, indexed, partial(self.value, search.scan))
        try:
            if search.kind not in _TOTALS:
                self.items(result)
        except Unsupported:
            # All paths end here. This fault leads to an input on which the code goes wrong.
            any_match = logic.exists(variables, logic.any_of(one.condition for one in found))
            reason = "an index returns elements of another type than the scan"
            self.fault(both(answers, any_match), "unsupported", reason)
            raise
        return result

    def _reads(self, index: Index) -> Iterator[Dependency]:
        yield from index.reads
        for read in index.reads:
            if read.index is not None:
                yield from numbered(self._service.indexes, read.index).reads

    def _matches(
        self, query: Query, kind: str, variables: Row, row: tuple[Value, ...], valid: Term
    ) -> _Matches:
        assert self._node is not None
        index = self._service.indexes[query.index]
        _check_answerable(index, query, kind)
        outer = self.enclosing
        self.enclosing += variables
        try:
            entry = self.entry(self._node, index, row, valid)
        finally:
            self.enclosing = outer
        declines = logic.exists(variables, both(valid, entry.raises))

        def arguments() -> Value:
            values = (*query.group, *(bound for _, bound in query.bounds))
            return Product(tuple(self.immutable(self.value(value)) for value in values))

        def guarded() -> Value:
            return self.branch(TRUE if query.guard is None else self.test(query.guard), arguments)

        asked, raises = self._observed(TRUE, guarded)
        declines = logic.either(declines, raises)
        given = without_none(asked)
        if not isinstance(given, Product) or entry.listed is FALSE:
            return _Matches(index, FALSE, Product(()), declines)
        is_asked = negate(is_none(asked))
        group = Product(given.parts[: len(query.group)])
        tests = [valid, is_asked, entry.listed, algebra.equal(Product(entry.group), group)]
        for (sign, _), bound in zip(query.bounds, given.parts[len(query.group) :], strict=True):
            if index.order == "equality":
                tests.append(negate(algebra.equal(Product(entry.key), Product((bound,)))))
                continue
            # The runtime does not catch what a bound without an order makes it raise.
            end = self.attempt(both(is_asked, negate(declines)), partial(self._ordered, bound))
            if end is not None:
                tests.append(_is_within(entry.key[query.skipped :], sign, end.value))
        key = Product(() if index.order == "equality" else tuple(_atoms(Product(entry.key))))
        return _Matches(index, logic.all_of(tests), key, declines)

    def _summand(
        self, function: ast.Lambda, queries: Sequence[_Matches], variables: Row, element: Value
    ) -> tuple[Term, Term]:
        """Return what a matching row adds to a sum, and when that raises for some row."""
        matches = logic.any_of(query.condition for query in queries)

        def run() -> Value:
            found = self.call(self._key(function), Arguments.of(element))
            return Atom(operations.integer(operations.operand(self, found)))

        outer = self.enclosing
        self.enclosing += variables
        try:
            value, raises = self._observed(matches, run)
        finally:
            self.enclosing = outer
        summand = value.term if isinstance(value, Atom) else ZERO
        return summand, logic.exists(variables, both(matches, raises))

    def _found(
        self,
        search: Search,
        queries: Sequence[_Matches],
        variables: Row,
        row: tuple[Value, ...],
        summand: Term,
    ) -> Value:
        matches = logic.any_of(query.condition for query in queries)
        if search.kind in _TOTALS:
            # One sum over all rows, which the solver can compare with the model's, row by row.
            each = logic.plus(*(logic.ite(query.condition, summand, ZERO) for query in queries))
            return Atom(logic.total(variables, matches, summand if len(queries) == 1 else each))
        items: list[Item | Loop] = []
        if matches is not FALSE:
            is_found = matches if search.kind == "rows" else both(matches, self._some(variables))
            items.append(Loop(variables, is_found, (Item(TRUE, row[-1]),)))
        chosen = (query for query in queries if query.condition is not FALSE)
        for query in () if search.kind == "rows" else chosen:
            best = _is_first(query, variables) if search.kind == "first" else TRUE
            element = self.chosen(Loop(variables, query.condition, ()), row[-1], best)
            items.append(Item(logic.exists(variables, query.condition), element))
        return self.allocate(replace(operations.set_of(self, Stream(tuple(items))), mutable=True))

    # --- entries ---------------------------------------------------------------------------------

    def entry(self, node: Reference, index: Index, row: Sequence[Value], valid: Term) -> Entry:
        """Run the entry method of an index in the present state, for a row that is `valid`."""
        method = self._class_of(node).methods.get(index.entry)
        if method is None:
            raise Unsupported(f"the entry method `{index.entry}` is missing")

        def pair(found: Value) -> Value:
            match found:
                case Product(parts=(Product(class_=None) as group, Product(class_=None) as key)):
                    own = key if index.order == "equality" else self._ordered(key)
                    return Product((self.immutable(group), self.immutable(own)))
                case Constant(value=None):
                    return NONE
            raise Unsupported(f"`{index.entry}` returns no group and key of a fixed length")

        def run() -> Value:
            return self.each(self._run(_with_tuples(method), Arguments.of(*row), node), pair)

        found, raises = self._observed(valid, run)
        match without_none(found):
            case Product(parts=(Product() as group, Product() as key)):
                return Entry(raises, negate(is_none(found)), group.parts, key.parts)
            case omitted if not cases(omitted):
                return Entry(raises, FALSE, (), ())
        raise Unsupported(f"`{index.entry}` returns no group and key of a fixed length")

    def _class_of(self, node: Reference) -> Class:
        content = self.peek(node)
        assert isinstance(content, Object)
        return content.class_

    def _ordered(self, value: Value) -> Value:
        """Return a value of which the runtime makes a sort key; it raises for a `None` in it."""
        found = operations.operand(self, value)
        _atoms(found)
        return found

    def _observed(self, condition: Term, run: Callable[[], Value]) -> tuple[Value, Term]:
        """Run code for the runtime, which catches errors. Return its result, and when it raises."""
        faults = len(self.faults)
        changes = len(self.changes)
        known = self.condition.free.union(self.enclosing)
        end = self.attempt(condition, run)
        if any(one.cell in self.heap and not fills_cache(one) for one in self.changes[changes:]):
            raise Unsupported("a query or an entry method changes an object")
        del self.changes[changes:]
        new = self.faults[faults:]
        self.faults[faults:] = [fault for fault in new if fault.kind != "raises"]
        raises = logic.any_of(
            self.since(self.condition, fault.condition) for fault in new if fault.kind == "raises"
        )
        iterations = sorted(raises.free - known, key=lambda variable: variable.number)
        return NOTHING if end is None else end.value, logic.exists(iterations, raises)


def _check_answerable(index: Index, query: Query, kind: str) -> None:
    """Refuse a query for which the runtime keeps too little."""
    if (query.index < 0) != (kind in ("sum", "rows")):
        raise Unsupported(f"index {query.index} is not for this kind of search")
    if index.order == "equality":
        is_ordered = query.skipped or any(sign != "!=" for sign, _ in query.bounds)
        if is_ordered or kind == "first":
            raise Unsupported(f"a query needs an order, which index {query.index} lacks")
    needed = ("ranges",) if query.bounds else ("groups", "ranges")
    if kind == "size" and (index.counts not in needed or query.skipped):
        raise Unsupported(f"a query needs counters, which index {query.index} lacks")


def _atoms(value: Value) -> list[Value]:
    """Return the numbers and node ids in nested tuples, in the order in which they are compared."""
    if isinstance(value, Product) and value.is_tuple:
        return [atom for part in value.parts for atom in _atoms(part)]
    if isinstance(value, Atom) and value.term.sort in (INT, NODE):
        return [value]
    raise Unsupported("a key or a bound of an index has no order")


def _is_within(key: tuple[Value, ...], sign: str, bound: Value) -> Term:
    """Compare the beginning of a key with a bound, which may have fewer parts."""
    limit = Product(tuple(_atoms(bound)))
    start = Product(tuple(_atoms(Product(key))[: len(limit.parts)]))
    below = functions.less(start, limit)
    above = functions.less(limit, start)
    differs = negate(algebra.equal(start, limit))
    return {"<": below, "<=": negate(above), ">": above, ">=": negate(below), "!=": differs}[sign]


def _is_first(query: _Matches, variables: Row) -> Term:
    """Return that no matching row has an earlier key. Among finitely many, one is first."""
    others = logic.fresh_like(variables)
    other = substituted(query.key, others)
    if query.index.order == "ascending":
        earlier = functions.less(other, query.key)
    else:
        earlier = functions.less(query.key, other)
    matches = logic.substitute(query.condition, others)
    return negate(logic.exists(others.values(), both(matches, earlier)))


def _with_tuples(method: ast.FunctionDef) -> ast.FunctionDef:
    """Return an entry method with tuples for the lists of `return [[…], […]]`.

    The runtime reads both alike, and the subset has no lists in lists.
    """
    method = copy.deepcopy(method)
    for node in ast.walk(method):
        match node:
            case ast.Return(value=ast.List(elts=[ast.List(elts=group), ast.List(elts=key)])):
                node.value = ast.Tuple([ast.Tuple(group), ast.Tuple(key)])
    return method
