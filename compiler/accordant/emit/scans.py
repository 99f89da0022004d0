"""Finds where a service's code searches an index, and where it reads a whole collection.

The scans are for the notes of `build`. They follow what accordant_runtime/services/lazy.py does
with the code, and no verdict depends on them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple, TypeVar

from accordant.diagnostics import Span
from accordant.emit.copies import is_used_after_write, without_copies
from accordant.emit.index_terms import NoIndex, stored_entry, written
from accordant.emit.scopes import Names, build_names
from accordant.emit.searches import Node, Search, search_of
from accordant.emit.simplify import Statements, asks, called, executable, variables_read
from accordant.typecheck import checked
from accordant.typecheck.types import ListType, MapType, SetType
from accordant.typecheck.walk import inner_blocks, lookups, parts, rewritten, substituted

_T = TypeVar("_T")

_COLLECTIONS = SetType | MapType | ListType

_ONE_ELEMENT: Final = (
    "take one element per call with `first` or `pick`, test it with `any` or `size`, or keep a "
    "total in a variable"
)
_ONE_ENTRY: Final = "change single elements or entries, which `first` or `pick` can find"
_BY_POSITION: Final = (
    "use a map, or a list that starts empty and is only appended to, measured and indexed"
)


class Scan(NamedTuple):
    """A read of a whole variable, or of all of one `entry`, with the form that avoids it."""

    variable: checked.Variable
    entry: bool
    span: Span
    advice: str


def scans(protocol: checked.Protocol) -> Iterator[tuple[str, str, int, str]]:
    """Yield the service, variable, line and note, once per operation and variable."""
    for role in (role for role in protocol.roles if role.service):
        service, names = role.type.name, build_names(protocol)
        operations = {site.operation for site in protocol.calls if site.service == service}
        for one in (one for one in called(role)[1] if one.name in operations):
            found: dict[tuple[str, bool], Scan] = {}
            for read in _reads(names, *service_code(names, executable(one.body))):
                if isinstance(read, Scan):
                    found.setdefault((read.variable.name, read.entry), read)
            for (name, entry), (_, _, span, advice) in found.items():
                line = span.line if span.source == role.span.source else role.span.line
                part = f"an entry of `{name}`" if entry else f"`{name}`"
                what = f"`{service}.{one.name}` scans {part}"
                yield service, name, line, f"{what}, so its cost grows with that; {advice}"


def searches_in(role: checked.Role, names: Names) -> Iterator[Search]:
    """Yield the searches of a service that an index answers."""
    for one in called(role)[1]:
        reads = _reads(names, *service_code(names, executable(one.body)))
        yield from (read for read in reads if isinstance(read, Search))


def has_search(names: Names, code: Sequence[Node]) -> bool:
    """Whether a service's code searches an index, also through its calls."""
    return any(isinstance(read, Search) for read in _reads(names, *code))


def service_code(names: Names, node: _T) -> _T:
    """Return code without copies, in which a `let` of a set is inlined if that avoids a scan."""

    def inline(block: Any) -> Any:
        for at in reversed(range(len(block))) if isinstance(block, tuple) else ():
            if (rest := _inlined(names, block[at], block[at + 1 :])) is not None:
                block = block[:at] + rest
        return block

    return rewritten(without_copies(node), inline)


def _inlined(names: Names, let: object, rest: Statements) -> Statements | None:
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

    def scanned(*nodes: Node) -> int:
        return sum(isinstance(read, Scan) for read in _reads(names, *nodes))

    inlined = substituted(rest, {number: value})
    return inlined if scanned(*inlined) < scanned(let, *rest) else None


def _reads(names: Names, *nodes: Node, advice: str | None = None) -> Iterator[Scan | Search]:
    """Yield the searches and scans in some code. `advice` is that of a search around it."""
    for node in nodes:
        own = advice
        try:
            search = search_of(node)
        except NoIndex as error:
            search = None
            own = str(error)
        if search is None:
            yield from _unindexed(names, node, own)
            continue
        yield search
        for query in search.queries:
            yield from _reads(names, *query.guards, *query.group, *(b for _, b in query.bounds))
            if query.skipped:
                first = written(query.index.key[0])
                help_ = f"it looks at each value of `{first}`, so keep those few, or bound that"
                yield Scan(query.index.source, len(query.index.row) > 1, node.span, help_)
        found = checked.Binding("found", search.scanned.type, 0, node.span)
        yield from _reads(names, search.rebuilt(checked.Local(found, node.span)))


def _unindexed(names: Names, node: Node, advice: str | None) -> Iterator[Scan | Search]:
    inner: list[Node] = list(parts(node))
    searched: checked.Expression | None = None  # only some of its elements are read
    match node:
        case checked.Read() | checked.Lookup() if entry := stored_entry(node):
            if isinstance(node.type, _COLLECTIONS):
                usual = _BY_POSITION if isinstance(node.type, ListType) else _ONE_ELEMENT
                yield Scan(entry.variable, bool(entry.keys), node.span, advice or usual)
            inner = list(entry.keys)
        case checked.Clear():
            yield Scan(node.variable, False, node.span, _ONE_ENTRY)
        case checked.Assign(value=checked.Concat(left=checked.Read() as left)) if (
            _is_buffer(names, left) and left.variable == node.variable
        ):
            inner = [*parts(node.value)[1:]]
        case checked.Assign(operator="set") if isinstance(node.value.type, _COLLECTIONS):
            usual = _BY_POSITION if isinstance(node.value.type, ListType) else _ONE_ENTRY
            yield Scan(node.variable, bool(node.keys), node.span, usual)
        case checked.Member(set=set_) | checked.Changed(operator="difference", value=set_):
            searched = set_ if isinstance(set_.type, SetType) else None
        case checked.Length() | checked.Element() | checked.Slice():
            searched = node.list if _is_buffer(names, node.list) else None
        case checked.Call(function=checked.Function(body=body)):
            help_ = "let a function of the service read the variable, instead of passing it"
            yield from _reads(names, *node.arguments, advice=advice or help_)
            inner = [without_copies(body)]
        case checked.Call():
            inner = [node.value]
        case checked.Perform():
            inner += service_code(names, executable(node.procedure.body))
        case checked.If() | checked.For():
            inner += (statement for block in inner_blocks(node) for statement in block)
        case _:
            pass
    if searched is not None and stored_entry(searched):
        inner.remove(searched)
        inner += lookups(searched)[1]
    yield from _reads(names, *inner, advice=advice)


def _is_buffer(names: Names, node: checked.Expression) -> bool:
    """Whether this is a list that is read by position: empty at first, and appended to."""
    if not isinstance(node, checked.Read) or names.buffer(node.variable) is None:
        return False
    initial = node.variable.initial
    return initial is None or (isinstance(initial, checked.ListValue) and not initial.elements)
