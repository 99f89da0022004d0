"""The parts of a search's condition and key: which an index can store, and which a call supplies.

A term is *stored* if it follows from one element and from entries at keys that the element
determines, so that only a write to such an entry changes it. It is *given* if it does not mention
the element, so that it has one value during a search.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import product
from typing import Any, Final, Literal, NamedTuple

from msgspec.structs import replace

from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import IntType, MapType, OptionType, SetType, TupleType

type Operator = Literal["=", "!=", "<", "<=", ">", ">="]

MOST_ALTERNATIVES: Final = 8

MIRRORED: Final[Mapping[Operator, Operator]] = {
    "=": "=",
    "!=": "!=",
    "<": ">",
    "<=": ">=",
    ">": "<",
    ">=": "<=",
}
NEGATED: Final[Mapping[Operator, Operator]] = {
    "=": "!=",
    "!=": "=",
    "<": ">=",
    "<=": ">",
    ">": "<=",
    ">=": "<",
}

_PURE: Final = (
    *(checked.BoolValue, checked.IntValue, checked.EnumValue, checked.Zero, checked.NoneValue),
    *(checked.SomeValue, checked.TupleValue, checked.RecordValue, checked.UnionValue),
    *(checked.SetValue, checked.ListValue, checked.FieldOf, checked.Content, checked.Lookup),
    *(checked.Not, checked.Logical, checked.Compare, checked.Member, checked.IsSome),
    *(checked.IsCase, checked.Conditional, checked.Arithmetic, checked.Extremum),
    *(checked.Neighbour, checked.Length, checked.Size),
)
"""Nodes whose value follows from their parts alone."""


class NoIndex(Exception):
    """No index answers a search. The argument says which form would have one."""


class Entry(NamedTuple):
    """The rows of a variable whose keys begin with `keys`."""

    variable: checked.Variable
    keys: tuple[Expression, ...]


class Comparison(NamedTuple):
    """`stored operator given`."""

    stored: Expression
    operator: Operator
    given: Expression


class Sum(NamedTuple):
    """An integer as the terms that are added and those that are subtracted."""

    added: tuple[Expression, ...]
    subtracted: tuple[Expression, ...]

    def negated(self) -> Sum:
        """Return the sum with the opposite sign."""
        return Sum(self.subtracted, self.added)

    def plus(self, other: Sum) -> Sum:
        """Return the sum of both."""
        return Sum(self.added + other.added, self.subtracted + other.subtracted)

    def term(self, like: Expression) -> Expression:
        """Return the sum as a term, at the place of another."""
        span = like.span
        total = self.added[0] if self.added else checked.IntValue(0, span)
        for part in self.added[1:]:
            total = checked.Arithmetic("+", total, part, span)
        for part in self.subtracted:
            total = checked.Arithmetic("-", total, part, span)
        return total


def as_sum(node: Expression) -> Sum:
    """Return the terms of an integer, without zeros."""
    match node:
        case checked.Arithmetic(operator="+"):
            return as_sum(node.left).plus(as_sum(node.right))
        case checked.Arithmetic(operator="-"):
            return as_sum(node.left).plus(as_sum(node.right).negated())
        case checked.IntValue(value=0):
            return Sum((), ())
        case _:
            return Sum((node,), ())


def stored_entry(node: Expression) -> Entry | None:
    """Return the variable and keys of a service's variable, or of an entry of one."""
    root, keys = walk.lookups(node)
    if isinstance(root, checked.Read) and root.node is not None:
        return Entry(root.variable, keys)
    return None


def flattened(node: Expression) -> Iterator[Expression]:
    """Yield the parts of nested tuples, in the order in which they are compared."""
    if isinstance(node.type, TupleType):
        parts = node.parts if isinstance(node, checked.TupleValue) else terms.parts_of(node)
        for part in parts:
            yield from flattened(part)
    else:
        yield node


class Terms:
    """Classifies the terms of a search among the elements of the collection at the keys `outer`.

    `row` has a local for each of those keys, and then one for the element. With `joins`, the keys
    of a stored term may be stored terms too, as in `orders[lines[line].order]`.
    """

    def __init__(
        self, row: tuple[checked.Local, ...], outer: tuple[Expression, ...], *, joins: bool = False
    ) -> None:
        self.row = row
        self._joins = joins
        self._element = row[-1]
        self._outer = dict(zip(outer, row, strict=False))

    def is_given(self, node: Expression) -> bool:
        """Whether a term does not mention the element."""
        return self._element not in walk.everything(node)

    def plain(self, node: Expression) -> Expression:
        """Return a term with the calls that mention the element expanded."""

        def rule(part: Any) -> Any:
            match part:
                case checked.Call() if not self.is_given(part):
                    return part.value
                case checked.Member(set=checked.Keys(map=map_)) if not self.is_given(part):
                    assert isinstance(map_.type, MapType)
                    entry = checked.Lookup(map_.type.value, map_, part.element, part.span)
                    return checked.IsSome(entry, part.span)
                case checked.FieldOf(subject=checked.TupleValue(parts=parts)):
                    return parts[part.index]
                case checked.Content(implicit=False) if isinstance(part.subject.type, OptionType):
                    return replace(part, implicit=True)  # its test may end up elsewhere
                case _:
                    return part

        return walk.rewritten(node, rule)

    def stored(self, node: Expression) -> Expression | None:
        """Return a term over `row`, if it is a stored one."""

        def rule(part: Any) -> Any:
            return part if isinstance(part, tuple) else self._outer.get(part, part)

        found = walk.rewritten(node, rule) if self._outer else node
        return None if self.entries((found,)) is None else found

    def entries(self, nodes: Iterable[Expression]) -> list[Entry] | None:
        """Return the entries that terms over `row` read; None unless they are stored terms."""
        found: list[Entry] = []
        for node in nodes:
            if (own := self._entries(node)) is None:
                return None
            found += own
        return found

    def _entries(self, node: Expression) -> list[Entry] | None:
        entry = stored_entry(node)
        if isinstance(node, checked.Member) and (whole := stored_entry(node.set)):
            is_set = isinstance(node.set.type, SetType)
            entry = Entry(whole.variable, (*whole.keys, node.element)) if is_set else None
        if entry is not None:
            inner = self.entries(entry.keys)
            if inner is None or (inner and not self._joins) or all(map(self.is_given, entry.keys)):
                return None
            return [*inner, entry]
        match node:
            case checked.Local():
                return [] if node in self.row else None
            case checked.Read():  # a shared constant; a function's default depends on the nodes
                return None if isinstance(node.type, MapType) else []
            case checked.IntName():
                return [] if node.kind == "parameter" else None
            case _ if undefined.is_partial(node):  # an index has every row, so it must not raise
                return None
            case _:
                return self.entries(walk.parts(node)) if isinstance(node, _PURE) else None

    def _is_atom(self, node: Expression) -> bool:
        return self.is_given(node) or self.stored(node) is not None

    def alternatives(self, node: Expression, holds: bool = True) -> list[tuple[Expression, ...]]:
        """Return conjunctions, of which exactly one is true where a condition `holds`, or fails."""
        match node:
            case checked.BoolValue(value=value):
                return [()] if value == holds else []
            case checked.Not():
                return self.alternatives(node.operand, not holds)
            case checked.Logical(operator="and") if holds:
                return self._both(self.alternatives(node.left), self.alternatives(node.right))
            case _ if self._is_atom(node):
                return [(node if holds else checked.Not(node, node.span),)]
            case checked.Logical(operator="and"):
                return self._chosen(node.left, node.right, _constant(False, node), holds)
            case checked.Logical(operator="or"):
                return self._chosen(node.left, _constant(True, node), node.right, holds)
            case checked.Logical(operator="implies"):
                return self._chosen(node.left, node.right, _constant(True, node), holds)
            case checked.Logical(operator="iff"):
                return self._chosen(node.left, node.right, terms.negated(node.right), holds)
            case checked.Conditional():
                return self._chosen(node.condition, node.then, node.otherwise, holds)
            case checked.Compare():
                return [(node if holds else replace(node, operator=NEGATED[node.operator]),)]
            case _:
                raise _untestable(node)

    def _chosen(
        self, test: Expression, then: Expression, otherwise: Expression, holds: bool
    ) -> list[tuple[Expression, ...]]:
        found = self._both(self.alternatives(test), self.alternatives(then, holds))
        found += self._both(self.alternatives(test, False), self.alternatives(otherwise, holds))
        return _few(found)

    @staticmethod
    def _both(
        left: list[tuple[Expression, ...]], right: list[tuple[Expression, ...]]
    ) -> list[tuple[Expression, ...]]:
        return _few([(*one, *other) for one, other in product(left, right)])

    def split(self, node: Expression) -> tuple[Sum, Sum]:
        """Return the terms of an integer that mention the element, and the others."""
        added, subtracted = as_sum(node)
        own = Sum(
            tuple(part for part in added if not self.is_given(part)),
            tuple(part for part in subtracted if not self.is_given(part)),
        )
        given = Sum(tuple(filter(self.is_given, added)), tuple(filter(self.is_given, subtracted)))
        return own, given

    def comparison(self, node: Expression) -> Comparison:
        """Return a comparison with its stored terms on the left. Raises `NoIndex`."""
        assert isinstance(node, checked.Compare)
        own = node.left
        operator = node.operator
        given = node.right
        if isinstance(own.type, IntType):
            left, right = self.split(checked.Arithmetic("-", own, given, node.span))
            if left.added:
                own = left.term(node)
                given = right.negated().term(node)
            else:
                own = left.negated().term(node)
                given = right.term(node)
                operator = MIRRORED[operator]
        elif self.is_given(own):
            own = node.right
            given = node.left
            operator = MIRRORED[operator]
        stored = self.stored(own)
        if stored is None or not self.is_given(given):
            raise _untestable(node)
        return Comparison(stored, operator, given)

    def key(self, node: Expression) -> tuple[Expression, ...]:
        """Return stored terms that order the elements as a key does. Raises `NoIndex`."""
        found = []
        for part in flattened(node):
            if self.is_given(part):
                continue
            own = self.split(part)[0].term(part) if isinstance(part.type, IntType) else part
            if (stored := self.stored(own)) is None:
                raise NoIndex(
                    "an index needs a key that reads only the element and the entries at it, "
                    f"so store `{written(node)}` for each element"
                )
            found.append(stored)
        return tuple(found)


def written(node: Expression) -> str:
    """Return the text of a term in the spec, on one line."""
    return " ".join(node.span.text.split())


def _constant(value: bool, like: Expression) -> Expression:
    return checked.BoolValue(value, like.span)


def _few(found: list[tuple[Expression, ...]]) -> list[tuple[Expression, ...]]:
    if len(found) > MOST_ALTERNATIVES:
        raise NoIndex(f"an index needs a condition with at most {MOST_ALTERNATIVES} alternatives")
    return found


def _untestable(node: Expression) -> NoIndex:
    return NoIndex(
        f"no index can test `{written(node)}`: compare what is stored at the element with a value "
        "that does not depend on it"
    )
