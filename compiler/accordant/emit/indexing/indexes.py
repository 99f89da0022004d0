"""The indexes of a service in its generated class, and the searches that may use them.

The class only describes them. Its `_index` is None, so it scans, until
accordant_runtime/services/indexing/indexes.py sets that. The validator checks both paths, and the
description (validation/indexing/searches.py).

The job queue takes its next job with

    first job in open where leased[job] <= now by leased[job]

Its index has the key `leased[job]` for each job in `open`. Three things are generated for it:

- A method `_entry_N(job)`, which returns that key, or None for a job that is not open.
- A row of the table `_INDEXES`. It tells the runtime to call the method again for a job after a
  write to its membership in `open`, or to `leased[job]`.
- The search itself, in which `open` is replaced by the few jobs that the index finds for the keys
  up to `now`. So one piece of code serves with and without an index.

The indexes of sums and of groups (groups.py) are only described, under `sums`. Their numbers are
negative and they are no part of the digest, so they change nothing about those that a place keeps.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from hashlib import sha256
from itertools import count
from typing import Any, cast

from msgspec import structs

from accordant.emit.code.expressions import Code, Expressions
from accordant.emit.code.simplify import Statements
from accordant.emit.data import types
from accordant.emit.data.durable_lists import holds_lists
from accordant.emit.data.durable_sets import holds_sets, order_of
from accordant.emit.indexing.groups import group_searches
from accordant.emit.indexing.index_terms import Entry, NoIndex, Terms
from accordant.emit.indexing.scans import has_search, searches_in
from accordant.emit.indexing.searches import Index, Node, Query, Search, search_of
from accordant.emit.python.precedence import Strength
from accordant.emit.python.text import docstring, literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import MapType, SetType, TupleType
from accordant.typecheck.tree.walk import rewritten


@dataclass(slots=True)
class _Uses:
    """What an index is used for, beyond finding its first entry in a range."""

    picks: bool = False
    counts_groups: bool = False
    counts_ranges: bool = False


class Indexes:
    """The indexes of a service, numbered in the order in which its code needs them."""

    def __init__(
        self, role: checked.Role, names: Names, expressions: Callable[[], Expressions]
    ) -> None:
        self._names = names
        self._expressions = expressions
        self._used: dict[Index, _Uses] = {}
        self._summed: list[Index] = []
        # Numbers identify locals. Those made here must differ from the checker's, which are not
        # negative, and from the small negative ones of searches.py and effects.py.
        self._locals = count(-1000, -1)
        self.searches = sorted(searches_in(role, names), key=lambda one: one.kind != "first")
        kept = (search for search in self.searches if search.is_kept)
        wanted = (query.index for search in kept for query in search.queries)
        self._longest_first = sorted(wanted, key=lambda index: -len(index.key))

    def with_searches_first(self, statements: Statements) -> Statements:
        """Return statements in which no search runs while a set or a list is assigned.

        The code notes such a write before it evaluates the right side. In `s := s - {min(s)}`,
        the search would make the index process the write while the set is still unchanged, and the
        index would never look again. So the search moves to a `let` before the assignment.
        """

        def named(value: Expression, block: list[Any]) -> Expression:
            if not has_search(self._names, (value,)):
                return value
            binding = checked.Binding("searched", value.type, next(self._locals), value.span)
            block.append(checked.Let(checked.BindPattern(binding), value, value.span))
            return checked.Local(binding, value.span)

        def after_searches(assign: checked.Assign, block: list[Any]) -> checked.Assign:
            keys = tuple(named(key, block) for key in assign.keys)
            value = assign.value
            if isinstance(value, checked.Concat):
                value = structs.replace(value, right=named(value.right, block))
            elif not isinstance(value.type, MapType):  # a whole map is evaluated only once
                value = named(value, block)
            return structs.replace(assign, keys=keys, value=value)

        def rule(node: Any) -> Any:
            if not isinstance(node, tuple):
                return node
            block: list[Any] = []
            for part in node:
                is_noted_first = isinstance(part, checked.Assign) and (
                    holds_sets(part.variable) or holds_lists(part.variable)
                )
                last = after_searches(part, block) if is_noted_first else part
                block.append(last)
            return tuple(block)

        return rewritten(statements, rule)

    def narrowed[N: Node](self, writer: Expressions, node: N) -> N:
        """Return code that asks an index, if there is one, for the set that it searches."""
        search = None
        with suppress(NoIndex):
            search = search_of(node)
        if search is not None:
            return cast(N, self._asking(writer, search))
        while search := next(group_searches(node), None):
            node = cast(N, self._asking(writer, search))
        return node

    def _asking(self, writer: Expressions, search: Search) -> Node:
        scanned = search.scanned
        queries = ", ".join(self._query(writer, search, one) for one in search.queries)
        scan = replace(writer, narrowed=None).text(scanned)
        arguments = f"{literal(search.kind)}, lambda: [{queries}]"
        if search.summand is not None:
            arguments += f", {_function(writer, *search.summand)}"
        find = f"self._index.find({arguments})"
        binding = checked.Binding("found", scanned.type, next(self._locals), scanned.span)
        text = f"self._index.found if self._index and {find} else {scan}"
        writer.searches[binding.number] = Code(text, Strength.CONDITIONAL)
        return search.rebuilt(checked.Local(binding, scanned.span))

    def _query(self, writer: Expressions, search: Search, query: Query) -> str:
        index, kind = query.index, search.kind
        if search.is_kept and kind != "first":  # `first` breaks ties, so it needs its exact key
            index = next((one for one in self._longest_first if _serves(one, index)), index)
        number = self._number(index, is_kept=search.is_kept)
        uses = self._uses(number, index)
        uses.picks |= kind == "pick"
        uses.counts_groups |= kind == "size"
        uses.counts_ranges |= kind == "size" and bool(query.bounds)
        bounds = [f"({literal(sign)}, {writer.fixed(value).text})" for sign, value in query.bounds]
        group = writer.texts(query.group)
        text = f"({number}, [{group}], {query.skipped}, [{', '.join(bounds)}])"
        if not query.guards:
            return text
        guard = terms.all_of(query.guards, query.guards[0].span)
        return f"{text} if {writer.operand(guard)} else None"

    def _number(self, index: Index, *, is_kept: bool) -> int:
        if is_kept:
            self._used.setdefault(index, _Uses())
            return list(self._used).index(index)
        if index not in self._summed:
            self._summed.append(index)
        return -1 - self._summed.index(index)

    def _uses(self, number: int, index: Index) -> _Uses:
        return _Uses() if number < 0 else self._used[index]

    def members(self) -> list[str]:
        """Return the rest of the class, after its other methods have been written."""
        described: list[str] = []
        methods: list[str] = []
        while len(described) < len(self._used):  # describing one may add another
            number = len(described)
            index = list(self._used)[number]
            described.append(self._description(number, index))
            methods += ["", *self._method(number, index)]
        definition = "".join("".join((*described, *methods)).split())
        sums: list[str] = []
        for at, index in enumerate(self._summed):
            sums.append(self._description(-1 - at, index))
            methods += ["", *self._method(-1 - at, index)]
        parts = [
            f'"digest": "{sha256(definition.encode()).hexdigest():.16}"',
            f'"indexes": [{", ".join(described)}]',
            *([f'"sums": [{", ".join(sums)}]'] if sums else ()),
        ]
        table = f"{{{', '.join(parts)}}}"
        lines = ["", f"    _INDEXES: ClassVar[Mapping[str, object]] = {table}"]
        if self.searches:
            lines.append(
                "    # A place that keeps these indexes sets this. Otherwise the code scans."
            )
            lines.append("    _index: ClassVar[_Any] = None")
        return lines + methods

    def _description(self, number: int, index: Index) -> str:
        uses = self._uses(number, index)
        counts = "ranges" if uses.counts_ranges else "groups" if uses.counts_groups else "nothing"
        entries = Terms(index.row, (), joins=True).entries((*index.tests, *index.group, *index.key))
        assert entries is not None
        read = dict.fromkeys((Entry(index.source, index.row), *entries))
        fields = {
            "entry": literal(_method_name(number)),
            "source": literal(index.source.name),
            "reads": f"[{', '.join(self._read(number, index, entry) for entry in read)}]",
            "order": literal(index.order),
            "ties": literal(order_of(index.row[-1].type) if number >= 0 else "none"),
            "picks": str(uses.picks),
            "counts": literal(counts),
        }
        return f"{{{', '.join(f'{literal(name)}: {text}' for name, text in fields.items())}}}"

    def _read(self, number: int, index: Index, entry: Entry) -> str:
        """Describe how the runtime finds the rows to index again after a write to a map's entry.

        If an index over jobs reads `due[job]`, the key of the write is the affected row. If it
        reads `paused[queue_of[job]]`, the key is a queue, and all jobs of that queue are affected.
        To find them without a scan, a helper index groups the jobs by `queue_of[job]`. An index
        that nobody keeps needs none, and says that the write may affect any row.
        """
        variable = f'"variable": {literal(entry.variable.name)}'
        places = [_place(part, entry.keys) for part in index.row]
        if None not in places:
            return f'{{{variable}, "row": [{", ".join(map(str, places))}]}}'
        if number < 0:
            return f"{{{variable}}}"
        helper = self._number(Index(index.source, index.row, (), entry.keys), is_kept=True)
        return f'{{{variable}, "index": {helper}, "keys": {len(entry.keys)}}}'

    def _method(self, number: int, index: Index) -> list[str]:
        writer = replace(self._expressions(), narrowed=None)
        parameters = ["self"]
        for local in index.row:
            name = writer.locals[local.binding.number] = f"_{local.binding.name}"
            parameters.append(f"{name}: {types.fixed(local.type, writer.names)}")
        condition = terms.all_of((_membership(index), *index.tests), index.source.span)
        entry = f"[{writer.texts(index.group)}], [{writer.texts(index.key)}]"
        doc = "Return the group and key of a row in an index, or None if the index omits it."
        return [
            f"    def {_method_name(number)}({', '.join(parameters)}) -> object:",
            *docstring(doc, " " * 8),
            f"        if {writer.text(condition)}:",
            f"            return [{entry}]",
            "        return None",
        ]


def _function(writer: Expressions, element: checked.Binding, summand: Expression) -> str:
    """Return a summand as a lambda, whose parameter hides none of the sums around it."""
    name = "_element"
    while name in writer.locals.values():
        name += "_"
    inside = replace(writer, locals=writer.locals | {element.number: name})
    return f"lambda {name}: {inside.text(summand)}"


def _method_name(number: int) -> str:
    return f"_entry_{number}" if number >= 0 else f"_summed_{-number}"


def _serves(index: Index, wanted: Index) -> bool:
    """Whether `index` can answer the queries for `wanted`, so that only one has to be kept.

    As in SQL, an index by `(due[job], priority[job])` also serves a range of `due[job]`. That does
    not hold if keys are only compared for equality, since such a key is encoded as a whole.
    """
    if replace(index, key=wanted.key, order=wanted.order) != wanted:
        return False
    if wanted.key and "equality" in (index.order, wanted.order):
        return index == wanted
    return index.key[: len(wanted.key)] == wanted.key


def _membership(index: Index) -> Expression:
    source = index.source
    span = index.source.span
    assert source.role is not None
    whole = checked.Read(checked.SelfNode(source.role, span), source, span)
    collection = terms.looked_up(whole, index.row[:-1])
    if isinstance(collection.type, SetType):
        return checked.Member(index.row[-1], collection, span)
    assert isinstance(collection.type, MapType)
    return checked.IsSome(terms.looked_up(collection, index.row[-1:]), span)


def _place(part: Expression, keys: Sequence[Expression]) -> str | None:
    """Return where a term is among keys: a path of positions, or the places of a tuple's parts.

    In `cost[(queue, job)]`, the path of `job` is `[0, 1]`: the second part of the first key. The
    result is None if the keys do not contain the term.
    """
    for path, key in _within(keys, ()):
        if key == part:
            return str(list(path))
    if not isinstance(part.type, TupleType):
        return None
    places = [_place(inner, keys) for inner in terms.parts_of(part)]
    return None if None in places else f'{{"parts": [{", ".join(map(str, places))}]}}'


def _within(
    keys: Sequence[Expression], path: tuple[int, ...]
) -> Iterator[tuple[tuple[int, ...], Expression]]:
    for at, key in enumerate(keys):
        yield (*path, at), key
        if isinstance(key, checked.TupleValue):
            yield from _within(key.parts, (*path, at))
