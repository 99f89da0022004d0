"""Finds where a service's code searches an index, and where it reads a whole collection.

The scans are for notes to the user. They follow what accordant_runtime/services/lazy_variables.py
does with the code, and no verdict depends on them.
"""

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple, Protocol

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.emit.code.copy_avoidance import is_used_after_write, without_copies
from accordant.emit.code.simplify import (
    Statements,
    asks,
    called,
    executable,
    expressions_in,
    variables_read,
    walk,
)
from accordant.emit.indexing import scan_advice
from accordant.emit.indexing.groups import group_searches, has_sql, selects
from accordant.emit.indexing.index_terms import NoIndex, stored_entry, written
from accordant.emit.indexing.searches import Node, Search, search_of
from accordant.emit.scopes import Buffer, Names, build_names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import ListType, MapType, SetType
from accordant.typecheck.tree.walk import inner_blocks, lookups, parts, rewritten, substituted

_COLLECTIONS = SetType | MapType | ListType


class Scan(NamedTuple):
    """A read of all that is below `depth` keys of a variable, with the form that avoids it.

    On a table of the application, it is the `query` of that search instead. A read that
    `replaces` finds what an assignment has to delete.
    """

    variable: checked.Variable
    depth: int
    span: Span
    advice: str
    query: Search | None = None
    replaces: bool = False


class Note(NamedTuple):
    """The `message` about a scan of a variable, at a place in the spec's own file."""

    service: str
    variable: str
    span: Span
    message: str


class Buffers(Protocol):
    """The part of a module's `Names` on which scans depend."""

    def buffer(self, variable: checked.Variable) -> Buffer | None:
        """Return the buffer of a list that is appended to."""


class _LazyNames:
    """Names a module only if a buffer is asked for, since that takes longer than finding scans."""

    def __init__(self, protocol: checked.Protocol) -> None:
        self._protocol = protocol
        self._names: Names | None = None

    def buffer(self, variable: checked.Variable) -> Buffer | None:
        if self._names is None:
            self._names = build_names(self._protocol)
        return self._names.buffer(variable)


def scans(protocol: checked.Protocol) -> Iterator[Note]:
    """Yield one note per operation and variable.

    A service with public operations is taken to be on the application's tables.
    """
    services = [role for role in protocol.roles if role.service]
    if not services:
        return
    names = _LazyNames(protocol)
    for role in services:
        service = role.type.name
        operations = {c.operation for c in protocol.uses if c.service == service}
        is_mapped = any(one.service == service for one in protocol.public)
        for one in (one for one in called(role)[1] if one.name in operations):
            found: dict[tuple[str, bool], Scan] = {}
            body = _with_lists_at_their_uses(names, executable(one.body))
            for read in _reads(names, *service_code(names, body)):
                if scan := _on_mapped_table(read) if is_mapped else _on_own_table(read):
                    is_entry = scan.depth > (1 if scan.variable.grouped else 0)
                    found.setdefault((scan.variable.name, is_entry), scan)
            for (name, entry), (_, _, span, advice, _, replaces) in found.items():
                place = span if span.source == role.span.source else role.span
                part = f"an entry of `{name}`" if entry else f"`{name}`"
                what = f"`{service}.{one.name}` scans {part}"
                if replaces:
                    what = f"`{service}.{one.name}` replaces {part} and reads what it had"
                yield Note(service, name, place, f"{what}, so its cost grows with that; {advice}")


def _on_own_table(read: Scan | Search) -> Scan | None:
    if isinstance(read, Search):
        return None
    return read._replace(advice=read.advice + scan_advice.OR_MAP) if read.query else read


def _on_mapped_table(read: Scan | Search) -> Scan | None:
    """The database needs no index of ours, but it too must visit each row that it counts."""
    if isinstance(read, Scan):
        if not scan_advice.is_mappable(read.variable):
            return read
        if read.query or read.depth:  # a query also selects the rows below an entry's keys
            return None
        return read._replace(advice=scan_advice.for_table(read.variable))
    for index in (one.index for one in read.queries if not (selects(one) or one.index.row[1:])):
        advice = scan_advice.for_table(index.source)
        if read.kind in ("size", "sum"):
            return Scan(index.source, 0, read.scanned.span, f"{scan_advice.TOTAL}, or {advice}")
        if not all(map(has_sql, (*index.tests, *index.group, *index.key))):
            return Scan(index.source, 0, read.scanned.span, advice)
    return None


def searches_in(role: checked.Role, names: Buffers) -> Iterator[Search]:
    """Yield the searches of a service that an index answers."""
    for one in called(role)[1]:
        reads = _reads(names, *service_code(names, executable(one.body)))
        yield from (read for read in reads if isinstance(read, Search))


def has_search(names: Buffers, code: Sequence[Node]) -> bool:
    """Whether a service's code searches an index, also through its calls."""
    return any(isinstance(read, Search) for read in _reads(names, *code))


def service_code[T](names: Buffers, node: T) -> T:
    """Return code without copies, in which a `let` of a set is inlined if that avoids a scan."""

    def inline(block: Any) -> Any:
        for at in reversed(range(len(block))) if isinstance(block, tuple) else ():
            if (rest := _inlined(names, block[at], block[at + 1 :])) is not None:
                block = block[:at] + rest
        return block

    return rewritten(without_copies(node), inline)


def _inlined(names: Buffers, let: object, rest: Statements) -> Statements | None:
    if not (
        isinstance(let, checked.Let)
        and isinstance(let.pattern, checked.BindPattern)
        and isinstance(let.value, checked.SetOf | checked.Keys | checked.Changed)
    ):
        return None
    value = let.value
    number = let.pattern.binding.number
    if any(asks(value)) or is_used_after_write(rest, number, variables_read((value,))):
        return None

    def scanned(*nodes: Node) -> tuple[int, int]:
        """Count the scans apart from sums, and those that remain on a table of the application."""
        found = [read.query for read in _reads(names, *nodes) if isinstance(read, Scan)]
        return sum(not (one and one.summand) for one in found), sum(not one for one in found)

    inlined = substituted(rest, {number: value})
    return inlined if scanned(*inlined) < scanned(let, *rest) else None


def _with_lists_at_their_uses[T](names: Buffers, code: T) -> T:
    """Return code in which a stored list replaces each name for it, since naming it reads nothing.

    The result is only for finding scans: the list may have changed before a use.
    """

    def is_unread(node: checked.Expression) -> bool:
        return _is_read_by_position(node) and not _is_buffer(names, node)

    def passing(callee: Any, body: Any, arguments: Sequence[checked.Expression]) -> Any:
        pairs = zip(callee.parameters, arguments, strict=True)
        lists = {parameter.number: one for parameter, one in pairs if is_unread(one)}
        return replace(callee, body=_with_lists_at_their_uses(names, substituted(body, lists)))

    def rule(node: Any) -> Any:
        match node:
            case checked.Call(function=checked.Function() as function):
                callee = passing(function, function.body, node.arguments)
                others = tuple(one for one in node.arguments if not is_unread(one))
                return replace(node, function=callee, arguments=others)
            case checked.Perform(procedure=procedure):
                callee = passing(procedure, executable(procedure.body), node.arguments)
                others = tuple(one for one in node.arguments if not is_unread(one))
                return replace(node, procedure=callee, arguments=others)
            case _:
                return node

    def inline(block: Any) -> Any:
        for at, let in enumerate(block) if isinstance(block, tuple) else ():
            match let:
                case checked.Let(checked.BindPattern(binding), value) if is_unread(value):
                    rest = block[at + 1 :]
                    if not _is_extended(binding, rest):
                        inlined = substituted(rest, {binding.number: value})
                        return block[:at] + rewritten(inlined, inline)
        return block

    return rewritten(rewritten(code, inline), rule)


def _is_extended(binding: checked.Binding, code: Statements) -> bool:
    """Whether code has `name + …`. It compares that with the stored list, unlike an append."""
    lefts = (node.left for node in expressions_in(code) if isinstance(node, checked.Concat))
    return any(isinstance(one, checked.Local) and one.binding == binding for one in lefts)


def _reads(
    names: Buffers, *nodes: Node, use: Node | NoIndex | None = None
) -> Iterator[Scan | Search]:
    """Yield the searches and scans in some code. `use` takes the collections among the nodes."""
    for node in nodes:
        try:
            search = search_of(node)
        except NoIndex as error:
            yield from _with_groups(node, _unindexed(names, node, use, error))
            continue
        if search is None:
            passes_on = isinstance(getattr(node, "type", None), _COLLECTIONS)
            own = use if passes_on and not isinstance(node, checked.Call) else node
            yield from _with_groups(node, _unindexed(names, node, use, own))
            continue
        yield search
        if search.summand is not None:
            source = search.queries[0].index
            yield Scan(source.source, len(source.row) - 1, node.span, scan_advice.TOTAL, search)
            yield from _reads(names, search.summand[1])
        for query in search.queries:
            yield from _reads(names, *query.guards, *query.group, *(b for _, b in query.bounds))
            if query.skipped:
                first = written(query.index.key[0])
                help_ = f"it looks at each value of `{first}`, so keep those few, or bound that"
                yield Scan(query.index.source, len(query.index.row) - 1, node.span, help_, search)
        found = checked.Binding("found", search.scanned.type, 0, node.span)
        yield from _reads(names, search.rebuilt(checked.Local(found, node.span)))


def _with_groups(node: Node, reads: Iterator[Scan | Search]) -> Iterator[Scan | Search]:
    """Add the searches for groups to the reads of some code, and mark the scans that they avoid."""
    searches = [*group_searches(node)]
    yield from searches
    for read in reads:
        own = (one for one in searches if isinstance(read, Scan) and one.scanned.span == read.span)
        search = next(own, None)
        yield read._replace(query=search) if search and isinstance(read, Scan) else read


def _unindexed(
    names: Buffers, node: Node, use: Node | NoIndex | None, use_of_parts: Node | NoIndex | None
) -> Iterator[Scan | Search]:
    inner: list[Node] = list(parts(node))
    searched: checked.Expression | None = None  # only some of its elements are read
    match node:
        case checked.Read() | checked.Lookup() if entry := stored_entry(node):
            if isinstance(node.type, _COLLECTIONS):
                advice = (
                    str(use)
                    if isinstance(use, NoIndex)
                    else scan_advice.for_read(entry.variable, node, use)
                )
                yield Scan(entry.variable, len(entry.keys), node.span, advice)
            inner = list(entry.keys)
        case checked.Clear():
            yield Scan(node.variable, len(node.keys), node.span, scan_advice.for_write(node))
        case checked.Assign(value=checked.Concat(left=left, right=right)) if _is_read_by_position(
            left
        ) and stored_entry(left) == (node.variable, node.keys):
            inner = [*node.keys, right]
        case checked.Assign(operator="set") if isinstance(node.value.type, _COLLECTIONS):
            advice = scan_advice.for_write(node)
            yield Scan(node.variable, len(node.keys), node.span, advice, replaces=True)
        case checked.Assign() if field := _extended_field(node):
            yield Scan(node.variable, len(node.keys), node.span, scan_advice.for_field(field))
        case checked.Member(set=set_) | checked.Changed(operator="difference", value=set_):
            searched = set_ if isinstance(set_.type, SetType) else None
        case checked.Length() | checked.Element() | checked.Slice():
            searched = node.list if _is_read_by_position(node.list) else None
        case (
            checked.Compare(left=checked.ListValue(), right=list_)
            | checked.Compare(left=list_, right=checked.ListValue())
        ) if _is_read_by_position(list_) and not _is_buffer(names, list_):
            searched = list_  # lengths are compared first
        case checked.Call(function=checked.Function(body=body)):
            yield from _reads(names, *node.arguments, use=node)
            inner = [without_copies(body)]
            use_of_parts = use
        case checked.Call():
            inner = [node.value]
            use_of_parts = use
        case checked.Perform():
            inner += service_code(names, executable(node.procedure.body))
        case checked.If() | checked.For():
            inner += (statement for block in inner_blocks(node) for statement in block)
        case _:
            pass
    if searched is not None and stored_entry(searched):
        inner.remove(searched)
        inner += lookups(searched)[1]
    yield from _reads(names, *inner, use=use_of_parts)


def _extended_field(assign: checked.Assign) -> str | None:
    """Return the name of a list inside the assigned value that the assignment appends to."""
    for node in walk(assign.value):
        if isinstance(node, checked.Concat) and isinstance(node.left, checked.FieldOf):
            whole = node.left.subject
            while isinstance(whole, checked.FieldOf | checked.Content):
                whole = whole.subject
            if stored_entry(whole) == (assign.variable, assign.keys):
                return written(node.left)
    return None


def _is_read_by_position(node: checked.Expression) -> bool:
    """Whether this is a stored list that is empty at first."""
    entry = stored_entry(node) if isinstance(node.type, ListType) else None
    return entry is not None and scan_advice.starts_empty(entry.variable)


def _is_buffer(names: Buffers, node: checked.Expression) -> bool:
    """Whether this is a whole variable that is appended to. Code copies it for any other use."""
    return isinstance(node, checked.Read) and names.buffer(node.variable) is not None
