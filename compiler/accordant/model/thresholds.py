"""Quorums, fault limits and facts, and the linear arithmetic of their thresholds."""

from collections.abc import Iterator
from typing import Literal

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import Sort, Symbol, Term


class Number(Struct, frozen=True):
    """A whole number."""

    value: int


class Quantity(Struct, frozen=True):
    """`size` of the set in question, `total` nodes of a role (named), or a parameter (named)."""

    kind: Literal["size", "total", "parameter"]
    name: str


class Arithmetic(Struct, frozen=True):
    """`+ - * //`; linear: one side of `*` and the right side of `//` is a `Number`."""

    operator: Literal["+", "-", "*", "//"]
    left: Linear
    right: Linear


type Linear = Number | Quantity | Arithmetic


class Comparison(Struct, frozen=True):
    """A linear comparison."""

    operator: Literal["=", "!=", "<", "<=", ">", ">="]
    left: Linear
    right: Linear


class Boolean(Struct, frozen=True):
    """`and`, `or`, `not` (one operand), `true` (none)."""

    operator: Literal["and", "or", "not", "true"]
    operands: tuple[Condition, ...]


type Condition = Comparison | Boolean


def leaves(part: Condition | Linear) -> Iterator[Number | Quantity]:
    """Yield the numbers and quantities that a condition or a term is made of."""
    if isinstance(part, Number | Quantity):
        yield part
    elif isinstance(part, Boolean):
        for operand in part.operands:
            yield from leaves(operand)
    else:
        yield from leaves(part.left)
        yield from leaves(part.right)


def quantities(part: Condition | Linear) -> Iterator[Quantity]:
    """Yield the sizes, totals and parameters that a condition or a term mentions."""
    return (leaf for leaf in leaves(part) if isinstance(leaf, Quantity))


class QuorumLayout(Placed, frozen=True):
    """A quorum sort: a finite set of elements of `of` is one if `threshold` holds of its size.

    `of` is a role, or a sort of other things, of which there may be any number, or no end: then
    there is `met` (see `QuorumSort`), and the threshold does not depend on how many there are.
    `number`: how many there are of an enum. With `base`, the sort has the quorums of every set of
    nodes: `total` in the threshold is the size of that set, and all members lie in it.
    """

    sort: Sort
    of: Sort
    member: Symbol
    threshold: Condition
    span: Span | None = None
    met: Symbol | None = None
    number: int | None = None
    base: Symbol | None = None

    @property
    def relations(self) -> tuple[Symbol, ...]:
        """The relations between elements and quorums."""
        return (self.member,) if self.base is None else (self.member, self.base)

    @property
    def is_fixed(self) -> bool:
        """Whether the threshold is the same in every instance."""
        return all(quantity.kind == "size" for quantity in quantities(self.threshold))

    @property
    def name(self) -> str:
        """The name of the declaration."""
        return self.sort.name if self.base is None else self.base.declared


class FaultyLayout(Placed, frozen=True):
    """Byzantine faults: the nodes of `role` for which `faulty` holds may send anything.

    Which these are is fixed in an execution and known to nobody; `limit` holds of their number.
    """

    role: Sort
    faulty: Symbol
    limit: Condition
    span: Span | None = None


class Assumption(Placed, frozen=True):
    """What a spec assumes of a parameter (`true` if nothing). Parameters are 0 or more."""

    parameter: str
    condition: Condition
    span: Span | None = None


class Fact(Placed, frozen=True):
    """A claim about quorums, to be proved from the thresholds for every number of nodes.

    `formula` is a first-order formula over quorum members, or None for a survival fact: with
    any `crashes` nodes of the quorum's role gone, the others include a `quorum`.

    `vacuous_without`: quorums that the claim is about all of, though `formula` has no variable of
    them. Where there is none of one of these the claim holds, whatever `formula` says.
    """

    name: str
    formula: Term | None
    quorum: Sort | None = None
    crashes: Linear | None = None
    span: Span | None = None
    vacuous_without: tuple[Sort, ...] = ()
