"""Quorums of a set in a finite structure: the pairs of a set of nodes and a quorum of that set.

With n nodes there are up to 3^n of them. Nearly every formula only asks whether a given set has a
quorum among given nodes, which is decided by counting (see `counted_quorums`). So the carrier and
the two relations of such a sort list the pairs only when something iterates over them.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property
from itertools import combinations
from typing import Any, Literal

from msgspec import Struct

from accordant.finite.domains.quorums import evaluate_condition
from accordant.finite.domains.structure import Row, Value
from accordant.model.system import QuorumLayout

LISTED = 6
"""Up to this many nodes, the carrier is a plain tuple."""


class Pair(Struct, frozen=True, cache_hash=True):
    """The quorum `members` of the set `base`."""

    base: frozenset[Value]
    members: frozenset[Value]


@dataclass(frozen=True)
class Pairs(Sequence[Pair]):
    """The carrier of the quorums of all sets of `nodes`, small sets first."""

    quorum: QuorumLayout
    nodes: tuple[Value, ...]
    totals: tuple[tuple[str, int], ...]
    parameters: tuple[tuple[str, int], ...]

    @staticmethod
    def of(
        quorum: QuorumLayout,
        nodes: Iterable[Value],
        totals: Mapping[str, int],
        parameters: Mapping[str, int],
    ) -> Pairs:
        """Return the carrier in an instance with these numbers."""
        return Pairs(quorum, (*nodes,), (*totals.items(),), (*parameters.items(),))

    @cached_property
    def sizes(self) -> tuple[tuple[int, ...], ...]:
        """For each size of a set, the sizes of its quorums in ascending order."""
        threshold, parameters = self.quorum.threshold, dict(self.parameters)
        found = []
        for total in range(len(self.nodes) + 1):
            totals = dict(self.totals) | {self.quorum.of.name: total}
            every = range(total + 1)
            enough = tuple(n for n in every if evaluate_condition(threshold, n, totals, parameters))
            found.append(enough)
        return tuple(found)

    @cached_property
    def listed(self) -> tuple[Pair, ...]:
        """All pairs."""
        return tuple(
            Pair(frozenset(base), frozenset(members))
            for total, sizes in enumerate(self.sizes)
            for base in combinations(self.nodes, total)
            for size in sizes
            for members in combinations(base, size)
        )

    def __len__(self) -> int:
        return len(self.listed)

    def __bool__(self) -> bool:
        return any(self.sizes)

    def __iter__(self) -> Iterator[Pair]:
        return iter(self.listed)

    def __getitem__(self, place: Any) -> Any:
        return self.listed[place]


@dataclass(frozen=True, eq=False)
class PairRows(Set[Row]):
    """The relation between nodes and the pairs in whose `part` they are."""

    pairs: Pairs
    part: Literal["base", "members"]

    @cached_property
    def _rows(self) -> frozenset[Row]:
        return frozenset((node, pair) for pair in self.pairs for node in getattr(pair, self.part))

    @classmethod
    def _from_iterable(cls, rows: Iterable[Any]) -> frozenset[Any]:
        return frozenset(rows)

    def __contains__(self, row: object) -> bool:
        return row in self._rows

    def __iter__(self) -> Iterator[Row]:
        return iter(self._rows)

    def __len__(self) -> int:
        return len(self._rows)

    def __eq__(self, other: object) -> bool:
        return self is other or Set.__eq__(self, other)

    def __hash__(self) -> int:
        return hash(self._rows)


def enough_of(
    bases: Set[Row],
    members: Set[Row],
    quorums: Iterable[Value],
    nodes: Collection[Value],
    base: Collection[Value],
    among: Collection[Value],
) -> bool:
    """Whether the set `base` has a quorum whose members are all `among` certain nodes."""
    if isinstance(bases, PairRows) and isinstance(members, PairRows):
        sizes = bases.pairs.sizes[len(base)]
        return bool(sizes) and sizes[0] <= sum(node in among for node in base)
    return any(
        all(
            ((node, quorum) in bases) == (node in base)
            and (node in among or (node, quorum) not in members)
            for node in nodes
        )
        for quorum in quorums
    )
