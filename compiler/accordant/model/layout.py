"""Layouts: how values of the language lie in the model's symbols.

A variable of any type is a bundle of symbols. The layout says which, and so lets other packages
turn the variables of a running node into a structure, and a structure into the spec's words,
without knowing how lowering chose the symbols.

*Flat* shapes describe a fixed number of columns: a `Leaf` is one, a `Product` those of its
parts in order. *Stored* shapes describe where a variable is kept.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Literal

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import BOOL, Sort, Symbol, Term


class Leaf(Struct, frozen=True):
    """One column of `sort`."""

    sort: Sort


class Product(Struct, frozen=True):
    """A tuple, or a record called `record` with the field names `names`."""

    parts: tuple[Flat, ...]
    record: str | None = None
    names: tuple[str, ...] = ()


class Variant(Struct, frozen=True):
    """A value of the union `name`, or an option: a column of sort `tag`, then those of each case.

    The tag of a union is an enum whose members are the `record` names of its `cases`. An option has
    no name, a Boolean tag and one case, its content. `blanks` has a term for each column after the
    tag: what it holds unless its case is the present one (see `tags`).
    """

    tag: Sort
    cases: tuple[Flat, ...]
    blanks: tuple[Term, ...]
    name: str | None = None

    @property
    def labels(self) -> tuple[str | bool, ...]:
        """The value of the tag for each case."""
        if self.name is None:
            return (True,)
        return tuple(case.record or "" for case in self.cases if isinstance(case, Product))

    def split[Column](
        self, payload: Sequence[Column]
    ) -> Iterator[tuple[str | bool, Flat, tuple[Column, ...]]]:
        """Yield each case's label, shape and share of the columns after the tag."""
        columns = iter(payload)
        for label, case in zip(self.labels, self.cases, strict=True):
            yield label, case, tuple(islice(columns, len(leaves(case))))


type Flat = Leaf | Product | Variant


def leaves(shape: Flat) -> tuple[Sort, ...]:
    """Return the sorts of the columns, in order."""
    match shape:
        case Leaf(sort=sort):
            return (sort,)
        case Product(parts=parts):
            return tuple(sort for part in parts for sort in leaves(part))
        case Variant(tag=tag, cases=cases):
            return (tag, *(sort for case in cases for sort in leaves(case)))


def flat_text(shape: Flat, columns: Iterable[str]) -> str:
    """Return a value of a shape as a spec writes it, given the texts of its columns.

    The text of a tag is its member's name, `true` or `false`.
    """
    columns = iter(columns)
    if isinstance(shape, Leaf):
        return next(columns)
    if isinstance(shape, Variant):
        tag = next(columns)
        texts = [flat_text(case, columns) for case in shape.cases]
        if shape.name is None:
            return f"some {texts[0]}" if tag == "true" else "none"
        return texts[shape.labels.index(tag)].removesuffix("()")
    return f"{shape.record or ''}({', '.join([flat_text(part, columns) for part in shape.parts])})"


class StoredLeaf(Struct, frozen=True):
    """`symbol(node, keys…)` is the value; of sort `BOOL` for a `bool`."""

    symbol: Symbol


class StoredProduct(Struct, frozen=True):
    """A tuple or record, each part kept for itself."""

    parts: tuple[Stored, ...]
    record: str | None = None
    names: tuple[str, ...] = ()


class StoredOption(Struct, frozen=True):
    """`symbol(node, keys…, content…)` holds of the content, and of nothing if it is none."""

    symbol: Symbol
    content: Flat


class StoredSet(Struct, frozen=True):
    """`symbol(node, keys…, element…)` holds of the elements."""

    symbol: Symbol
    element: Flat


class StoredMap(Struct, frozen=True):
    """The columns of the key stand behind the node's and those of enclosing maps."""

    key: Flat
    value: Stored


class StoredVariant(Struct, frozen=True):
    """A union: each of `symbols`, applied to `(node, keys…)`, is one column of `shape`."""

    symbols: tuple[Symbol, ...]
    shape: Variant


type Stored = StoredLeaf | StoredProduct | StoredOption | StoredSet | StoredMap | StoredVariant


class VariableLayout(Placed, frozen=True):
    """One variable of a role; its declared state and its phase are variables of kind `control`.

    The name does not identify these, since a spec can have a variable called `state` or `phase`.
    """

    name: str
    kind: Literal["durable", "volatile", "const", "ghost", "control"]
    stored: Stored
    span: Span | None = None
    arity: int = 0  # of a shared constant that is called as a function
    grouped: bool = False  # a map whose entry for the group `g` is written `Service[g].name`

    @property
    def is_phase(self) -> bool:
        """Whether it says if the node is new, up or down, which only the model has."""
        return isinstance(self.stored, StoredLeaf) and self.stored.symbol.kind == "phase"

    @property
    def is_state(self) -> bool:
        """Whether it says in which of its declared states the node is."""
        return self.kind == "control" and not self.is_phase


class RoleLayout(Struct, frozen=True):
    """The variables of a role. The first column of each of their symbols is the node."""

    name: str
    sort: Sort | None  # None for the protocol's own ghosts, which have no node column
    single: bool
    variables: tuple[VariableLayout, ...]
    failure: Literal["restarts", "stops", "never crashes"] = "restarts"


class FieldLayout(Struct, frozen=True):
    """One field; `optional` if it is an option of `shape`.

    A field that is a set is a leaf of the sort of such sets, and `member` is that sort's.
    `blanks` fill the columns of a tagged option that is none; other fields have none.
    """

    name: str
    shape: Flat
    optional: bool
    member: Symbol | None = None
    blanks: tuple[Term, ...] = ()


def field_sorts(fields: Sequence[FieldLayout], present: Sequence[bool | None]) -> Iterator[Sort]:
    """Yield the sorts of the columns that fields have in a history; see `History.present`."""
    options = iter(present)
    for field in fields:
        some = next(options) if field.optional else True
        if some is None:
            yield BOOL
        if some is not False:
            yield from leaves(field.shape)


class History(Struct, frozen=True):
    """Where the messages of one channel and one variant (or requests, outputs) are recorded.

    Columns of `symbol`: the sender (or node), then the receiver unless `receiver` is None,
    then the leaves of all fields that are not options, and of those options that are some.
    `present` says of each option field, in order, whether it is some in this variant. None: it
    is tagged, and has a Boolean column followed by its leaves (see `tags`).
    For a channel on which messages are only broadcast `receiver` is None and
    `broadcast_to` is the role that receives.
    """

    symbol: Symbol
    sender: Sort
    receiver: Sort | None
    broadcast_to: Sort | None
    present: tuple[bool | None, ...]


class SignatureLayout(Placed, frozen=True):
    """A message, request or output: its fields, and its histories (none if never recorded)."""

    name: str
    fields: tuple[FieldLayout, ...]
    histories: tuple[History, ...]
    span: Span | None = None

    @property
    def tagged(self) -> bool:
        """Whether its options have tag columns, instead of a history per combination."""
        return any(None in history.present for history in self.histories)

    def split[Column](
        self, history: History, row: Sequence[Column]
    ) -> Iterator[tuple[FieldLayout, Column | bool, tuple[Column, ...]]]:
        """Yield each field of a row, its tag column (or whether it is present), and its leaves."""
        columns = iter(row[1 + (history.receiver is not None) :])
        present = iter(history.present)
        for field in self.fields:
            some = next(present) if field.optional else True
            tag = next(columns) if some is None else some
            yield (
                field,
                tag,
                tuple(islice(columns, 0 if some is False else len(leaves(field.shape)))),
            )


def symbols_in(stored: Stored) -> Iterator[Symbol]:
    """Yield the symbols of a stored variable."""
    match stored:
        case StoredLeaf(symbol=symbol) | StoredOption(symbol=symbol) | StoredSet(symbol=symbol):
            yield symbol
        case StoredProduct(parts=parts):
            for part in parts:
                yield from symbols_in(part)
        case StoredMap(value=value):
            yield from symbols_in(value)
        case StoredVariant(symbols=symbols):
            yield from symbols
