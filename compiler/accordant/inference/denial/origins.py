"""Provenance lemmas: wherever a record exists, so does its *origin*, a message or certificate.

A *match* of a binding with a row of an origin is the set of (column, term) pairs with equal values.
What holds of all bindings is described by the maximal sets that each has a match including. These
only shrink as more states are seen, so a refuted lemma gives way to its strongest true weakening.
"""

from collections.abc import Collection, Iterable, Iterator
from functools import lru_cache, reduce
from itertools import combinations, product

from accordant.inference.denial.frames import LIGHT, Frame
from accordant.inference.denial.records import Record, Records
from accordant.inference.denial.states import Row, State
from accordant.inference.language import constants
from accordant.model.sorts import RoleSort
from accordant.model.term import Equal, Not, Sort, Term, Var

Matches = frozenset[int]

_GUARDS = 3
"""The most premises of such a lemma. All but one test a state or compare nodes."""


class Origins:
    """The matches between the bindings of a one-record frame and the rows of an `origin`."""

    def __init__(self, records: Records, frame: Frame, origin: Record, chains: bool) -> None:
        """`chains`: whether a message may have an origin for an older value in it."""
        self._records, self.frame, self.origin, self._chains = records, frame, origin, chains
        self._pairs: list[tuple[Var, Term]] = []
        tests = []
        for column, variable in enumerate(origin.columns):
            values = {t: f"t[{i}]" for i, t in enumerate(frame.terms) if t.sort == variable.sort}
            values |= {t: str(i) for i, t in enumerate(constants(records.model, variable.sort))}
            for term, value in values.items():
                tests.append(f"(r[{column}] == {value}) << {len(self._pairs)}")
                self._pairs.append((variable, term))
        body = f"return {{{' | '.join(tests) or 0} for r in rows}}"
        self._match = records.compiler.function(("rows", "t"), [body])
        roles = {declaration.sort for declaration in records.model.sorts_of(RoleSort)}
        fields = any(variable.sort not in roles for variable in origin.columns)
        self._informative = sum(
            1 << i
            for i, (variable, term) in enumerate(self._pairs)
            if not (
                fields and (variable.sort in roles or term in constants(records.model, term.sort))
            )
        )
        self.near = (
            sum(
                1 << i
                for i, (variable, term) in enumerate(self._pairs)
                if not records.related.isdisjoint(
                    product(records.state_columns(origin, variable), frame.state_columns(term))
                )
            )
            & self._informative
        )
        self._light = sum(
            (one.weight == LIGHT or _differ(one.formula, roles)) << i
            for i, one in enumerate(frame.literals)
        )
        self._by_guards: dict[int, Matches] = {}
        self._common: dict[int, Matches | None] = {}

    @property
    def is_useful(self) -> bool:
        """Whether the record and the origin can have a field in common."""
        return bool(self._informative)

    def matches(self, state: State, terms: Row) -> Matches:
        """Return the maximal matches of a binding."""
        found = self._match(state, self.origin.rows(state), terms)
        return _maximal(frozenset(match for match in found if match & self._informative))

    def learn(self, state: State, mask: int, terms: Row) -> None:
        """Record a binding as reachable."""
        guards = mask & self.frame.guards
        old = self._by_guards.get(guards)
        if old is None or old:
            new = self.matches(state, terms)
            new = new if old is None else _meet(old, new, self._informative)
            if new != old:
                self._by_guards[guards] = new
                self._common.clear()

    def violated(self, state: State, mask: int, terms: Row) -> Iterator[tuple[int, int]]:
        """Yield the fewest guards and a match that all known bindings have, and this one lacks."""
        here, guards = self.matches(state, terms), mask & self.frame.guards
        absent = {term for term, value in zip(self.frame.terms, terms, strict=True) if value < 0}
        subject = self.frame.subjects[0]
        asked = (v for a in subject.extensions if a.symbol.is_history for v in a.arguments)
        own = {*asked}.difference(subject.variables)  # the request has origins of its own
        absent.update(
            t for v, t in zip(subject.columns, self.frame.columns, strict=True) if v in own
        )
        present = sum((term not in absent) << i for i, (_, term) in enumerate(self._pairs))
        every = self._under(guards)
        if every is not None and not any(self._lacking(every, present, here)):
            return
        bits = [1 << i for i in range(guards.bit_length()) if guards >> i & 1]
        for count in range(_GUARDS + 1):
            found = [
                (chosen, match)
                for chosen in map(sum, combinations(bits, count))
                if (chosen & ~self._light).bit_count() <= 1
                for match in self._lacking(self._under(chosen) or (), present, here)
            ]
            if found:
                yield from found
                return

    def _lacking(self, common: Iterable[int], present: int, here: Matches) -> Iterator[int]:
        informative = (match for match in sorted(common) if match & present & self._informative)
        chosen = (self._one_each(match & present) for match in informative)
        return (m for m in chosen if all(m & ~other for other in here) and self._is_worth(m))

    def _is_worth(self, match: int) -> bool:
        pairs = [pair for i, pair in enumerate(self._pairs) if match >> i & 1]
        if any(some.isdisjoint(column for column, _ in pairs) for some in self.origin.required):
            return False
        subject, terms = self.frame.subjects[0], {term for _, term in pairs}
        used = [
            v for v, term in zip(subject.columns, self.frame.columns, strict=True) if term in terms
        ]
        return self._chains or not self._records.descends(subject, used)

    def _under(self, guards: int) -> Matches | None:
        """Return what all known bindings with some guards have; None if there are none."""
        if guards not in self._common:
            found = {one for known, one in self._by_guards.items() if known & guards == guards}
            self._common[guards] = (
                reduce(lambda a, b: _meet(a, b, self._informative), found) if found else None
            )
        return self._common[guards]

    def _one_each(self, match: int) -> int:
        """Return a match with only the first term for each column."""
        first = {self._pairs[i][0]: i for i in range(match.bit_length())[::-1] if match >> i & 1}
        return sum(1 << i for i in first.values())

    def allows(self, guards: int, match: int) -> bool:
        """Whether all known bindings with some guards have a match."""
        common = self._under(guards)
        return common is None or any(not match & ~other for other in common)

    def formula(self, match: int) -> Term:
        """Return that the origin has a row with a match."""
        return self.origin.some(dict(p for i, p in enumerate(self._pairs) if match >> i & 1))


def _differ(formula: Term, roles: Collection[Sort]) -> bool:
    """Whether a formula says that two nodes differ."""
    match formula:
        case Not(operand=Equal(left=left)):
            return left.sort in roles
        case _:
            return False


@lru_cache(1 << 16)
def _maximal(matches: Matches) -> Matches:
    return frozenset(m for m in matches if not any(m != o and m & o == m for o in matches))


@lru_cache(1 << 16)
def _meet(one: Matches, other: Matches, informative: int) -> Matches:
    return _maximal(frozenset(a & b for a in one for b in other if a & b & informative))
