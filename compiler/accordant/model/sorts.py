"""Sort declarations: one class per kind of sort, in the closed union `DeclaredSort`.

Code that gives each kind a meaning matches on the union and ends in `assert_never`. Code that
selects kinds by a property reads one of these attributes. Every class states them all and none has
a default, so mypy reports each place that a new kind leaves open.

- `atomic`: its elements are bare names, and an instance chooses how many there are.
- `composite`: its elements are sets of elements of other sorts.
- `symmetric`: its own symbols do not distinguish its elements, so they can be permuted.
- `grows`: a running system can meet elements that were not there at its start.
- `truncated`: an instance holds only some of its elements, and a missing one can block a step.
"""

from typing import final

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.layout import Flat, leaves
from accordant.model.term import INT, Sort, Symbol, Term


class _Declared(Placed, frozen=True, kw_only=True):
    """`blank` is some fixed element, which fills unused columns of tagged histories."""

    span: Span | None = None
    blank: Symbol | None = None

    @property
    def symbols(self) -> tuple[Symbol, ...]:
        """The rigid symbols that belong to the sort."""
        values = (getattr(self, field) for field in self.__struct_fields__)
        return tuple(value for value in values if isinstance(value, Symbol))


@final
class RoleSort(_Declared, frozen=True):
    """The nodes of a role. A role with exactly one node has the constant `the`."""

    sort: Sort
    the: Symbol | None = None

    atomic, composite, symmetric, grows, truncated = True, False, True, False, False


@final
class OpaqueSort(_Declared, frozen=True):
    """Values that can only be compared for equality."""

    sort: Sort

    atomic, composite, symmetric, grows, truncated = True, False, True, True, False


@final
class OrderedSort(_Declared, frozen=True):
    """Values in the strict total order `less`, from `zero`; `owner` maps each to a node.

    With `next` it is a counter: its values are zero, the successor of zero, and so on. In a finite
    carrier the last value has no successor.
    """

    sort: Sort
    less: Symbol
    zero: Symbol
    owner: Symbol | None = None
    next: Symbol | None = None

    atomic, composite, symmetric, grows, truncated = True, False, False, True, True


@final
class EnumSort(_Declared, frozen=True):
    """A fixed list of `elements`; generated code picks them in `pick_order`."""

    sort: Sort
    elements: tuple[str, ...]
    pick_order: tuple[str, ...] = ()

    atomic, composite, symmetric, grows, truncated = False, False, False, False, False


@final
class QuorumSort(_Declared, frozen=True):
    """Quorums; `member` takes an element and a quorum.

    A quorum of nodes always exists, which is proved. Of other values there may be too few. No sort
    is empty, so such a sort may have an extra element for which `met` is false, and every
    quantifier over its quorums requires `met`.

    With `base`, an element is a pair of a set of nodes and a quorum of that set; `base` takes a
    node and such a pair, like `member`. A pair exists: all nodes, and a quorum of them.
    """

    sort: Sort
    member: Symbol
    met: Symbol | None = None
    base: Symbol | None = None

    atomic, composite, symmetric, grows, truncated = False, True, False, False, False


@final
class SetSort(_Declared, frozen=True):
    """Sets that are part of messages, requests or outputs, or are quantified over.

    `member` takes the columns of an `element` and a set; it is rigid, since such a set never
    changes. Which sets exist is left open, as is whether two may have the same elements: what holds
    for any choice of sets holds where every finite set exists once. See `Action.sets`.
    """

    sort: Sort
    member: Symbol
    element: Flat

    atomic, composite, symmetric, grows, truncated = False, True, False, True, True


@final
class IntegerSort(_Declared, frozen=True):
    """The integers; only a model that uses them declares them.

    `parameters` are rigid constants for the protocol's parameters, named by `Symbol.declared`.
    """

    sort: Sort = INT
    parameters: tuple[Symbol, ...] = ()

    atomic, composite, symmetric, grows, truncated = False, False, False, True, True

    @property
    def symbols(self) -> tuple[Symbol, ...]:
        """The rigid symbols that belong to the sort."""
        return self.parameters


@final
class ListSort(_Declared, frozen=True):
    """All finite lists of `element`s. Like integers they are computed, by `term.Operation`."""

    sort: Sort
    element: Flat

    atomic, composite, symmetric, grows, truncated = False, False, False, True, True


@final
class MapSort(_Declared, frozen=True):
    """All finite partial functions from `key` to `value`, computed by `term.Operation`.

    A map of the language is the entries that differ from `default`, which has a closed term per
    column of the value. A set inside another value is a map whose `value` is None.
    """

    sort: Sort
    key: Flat
    value: Flat | None = None
    default: tuple[Term, ...] = ()

    atomic, composite, symmetric, grows, truncated = False, False, False, True, True

    @property
    def value_sorts(self) -> tuple[Sort, ...]:
        """The sorts of the value's columns."""
        return () if self.value is None else leaves(self.value)


type DeclaredSort = (
    RoleSort
    | OpaqueSort
    | OrderedSort
    | EnumSort
    | QuorumSort
    | SetSort
    | IntegerSort
    | ListSort
    | MapSort
)
