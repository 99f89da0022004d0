"""Which laws about sums to ask for, and with which keys."""

from collections.abc import Collection, Iterator, Sequence, Set
from itertools import combinations, islice, permutations, product
from math import prod
from typing import Final

from accordant.certify.joins import subterms
from accordant.model.formulas.compared_sums import mixed_comparisons, regrouped, shared_positions
from accordant.model.term import BOOL, INT, TRUE, Number, Sum, Term
from accordant.model.term import subterms as term_parts
from accordant.proofcheck import laws, smtlib
from accordant.proofcheck.certificate import Comparison, Regrouping, SumLaw
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.smtlib import Expr
from accordant.proofcheck.terms import closed, free_in_order

_KEYS, _LAWS = 9, 80
"""The most keys of one law, and the most laws."""

_FACTORS: Final = (((1,), (1, -1)), ((1,), (1, -1), (1, 1), (1, -1, -1)))
"""The linear combinations of each stage; their negations are tried too."""


class Sums:
    """The `laws` for some formulas. `fixed` has the keys, by rule and position of the variable."""

    def __init__(
        self,
        encoder: Encoder,
        formulas: Sequence[Expr],
        stage: int,
        ignored: Set[str] = frozenset(),
        folds: Set[str] = frozenset(),
        goal: Term = TRUE,
    ) -> None:
        """The `ignored` sums are not compared, and the `folds` also with themselves.

        Sums over different sorts are compared only as the `goal` does.
        """
        self._encoder, self._ignored, self._folds = encoder, ignored, folds
        self.laws: list[SumLaw] = []
        self.fixed: dict[str, dict[int, Expr]] = {}
        self._facts = [*dict.fromkeys(subterms(tuple(Ground(encoder.signature, formulas).facts)))]
        for name, one in self._sums(formulas).items() if stage else ():
            count = len(one.variables)
            for outer in ((i,) for i in range(count)) if count > 1 else ():
                self.laws.append(Regrouping(name, outer))
                formulas = (*formulas, encoder.formula(closed(laws.regrouping(one, outer))))
        for compared in mixed_comparisons(goal) if stage else ():
            formulas = (*formulas, *self._aligned(compared))
        sums = self._sums(formulas)
        # The laws of the outer sums come first, since only they name the inner ones.
        sums |= self._sums(
            [encoder.formula(one) for outer in sums.values() for one in _inner(outer)]
        )
        for factors, names in islice(self._combinations(sums, stage), _LAWS):
            self._compare(factors, names)

    def _compare(self, factors: Sequence[int], names: Sequence[str]) -> list[Term]:
        """Ask for the laws about a linear combination of sums, and return them."""
        sums = {name: one for name in names if isinstance(one := self._encoder.binders[name], Sum)}
        keys, found = self._keys([sums[name] for name in names]), list[Term]()
        for sign in (1, -1):
            parts = tuple((sign * f, name) for f, name in zip(factors, names, strict=True))
            self.laws.append(Comparison(parts, len(keys)))
            found.append(laws.comparison([(f, sums[name]) for f, name in parts], len(keys)))
            self._fix(found[-1], keys)
        return found

    def _aligned(self, compared: Sequence[tuple[int, Sum]]) -> list[Expr]:
        """Compare sums over the sorts that they share. Return the laws, which name inner sums."""
        own = [one for _, one in compared]
        if not (positions := shared_positions(own)):
            return []
        self.laws += map(Regrouping, map(self._name, own), positions)
        names = [self._name(regrouped(*pair)) for pair in zip(own, positions, strict=True)]
        found = self._compare([factor for factor, _ in compared], names)
        return [self._encoder.formula(closed(law)) for law in found]

    def _name(self, one: Sum) -> str:
        return next(iter(smtlib.atoms(self._encoder.formula(one))))

    def _sums(self, formulas: Sequence[Expr]) -> dict[str, Sum]:
        found = ((name, self._encoder.binders.get(name)) for name in smtlib.atoms(tuple(formulas)))
        return {
            name: one for name, one in found if isinstance(one, Sum) and name not in self._ignored
        }

    def _combinations(
        self, sums: dict[str, Sum], stage: int
    ) -> Iterator[tuple[tuple[int, ...], tuple[str, ...]]]:
        # A sum with parameters can be compared with itself.
        names = [
            name
            for name, one in sums.items()
            for _ in range(1 + bool((stage or name in self._folds) and free_in_order(one)))
        ]
        # A sum of constants is a multiple of the number of values.
        constants = {one.body.value for one in sums.values() if isinstance(one.body, Number)}
        scaled = ((1, -factor) for factor in sorted(constants - {0, 1}) if stage)
        for factors in (*_FACTORS[stage], *scaled):
            chosen = (combinations if factors[1:] in ((), (1,), (-1,)) else permutations)(
                names, len(factors)
            )
            for some in dict.fromkeys(chosen):
                sorts = {tuple(v.sort for v in sums[name].variables) for name in some}
                if len(sorts) == 1 and [*some[1:]] == sorted(some[1:]):
                    yield factors, some

    def _keys(self, sums: Sequence[Sum]) -> list[tuple[Expr, ...]]:
        """Return the closed terms that are compared with the variables, or read like them."""
        encoder, functions = self._encoder, self._encoder.signature.functions
        found: list[dict[Expr, None]] = [{} for _ in sums[0].variables]
        for one in sums:
            local = {v.name for v in (*one.variables, *free_in_order(one))}
            for own, variable in zip(found, one.variables, strict=True):
                for part in subterms((encoder.formula(one.body),)):
                    if isinstance(part, str) or variable.name not in part[1:]:
                        continue
                    place = part.index(variable.name)
                    if part[0] in ("=", "<="):
                        other = part[3 - place]
                        free = [a for a in smtlib.atoms(other) if a in local or a[0] == "x"]
                        own |= {} if free else {other: None}
                    elif part[0] in functions:
                        own |= {x[place]: None for x in self._facts if x[0] == part[0]}
        for own, variable in zip(found, sums[0].variables, strict=True):
            if variable.sort == BOOL:
                own.clear()
                own |= {"true": None, "false": None}
            elif not own or (len(found) == 1 and variable.sort != INT):
                rank = (), encoder.sort(variable.sort)
                own |= {
                    x: None for x in self._facts if isinstance(x, str) and functions.get(x) == rank
                }
        if prod(map(len, found)) > _KEYS and (rows := [*self._rows(sums, found)]):
            return [*islice(dict.fromkeys(rows), _KEYS)]
        return [*islice(product(*found), _KEYS)]

    def _rows(
        self, sums: Sequence[Sum], columns: Sequence[Collection[Expr]]
    ) -> Iterator[tuple[Expr, ...]]:
        """Yield the keys whose terms occur together, in a row that a step reads or writes.

        A sum over optional records has a variable for each field, so there are too many other
        combinations of the terms in its `columns`.
        """
        for one in sums:
            names = [variable.name for variable in one.variables]
            for part in subterms((self._encoder.formula(one.body),)):
                for pairs in self._pairings(part):
                    own = [
                        [term for name, term in pairs if name == variable and term in column]
                        for variable, column in zip(names, columns, strict=True)
                    ]
                    if sum(map(bool, own)) > 1:
                        yield from product(*(a or b for a, b in zip(own, columns, strict=True)))

    def _pairings(self, part: Expr) -> Iterator[list[tuple[Expr, Expr]]]:
        """Yield the sides of a conjunction's equations, or an atom's arguments beside a fact's."""
        if isinstance(part, str):
            return
        if part[0] == "and":
            sides = [(one[1], one[2]) for one in part[1:] if one[0] == "=" and len(one) == 3]
            sides += [(one, "true") for one in part[1:] if isinstance(one, str)]
            sides += [(one[1], "false") for one in part[1:] if one[0] == "not"]
            yield [*sides, *((right, left) for left, right in sides)]
        elif part[0] in self._encoder.signature.functions:
            facts = (fact for fact in self._facts if fact[0] == part[0] and len(fact) == len(part))
            yield from ([*zip(part[1:], fact[1:], strict=True)] for fact in facts)

    def _fix(self, law: Term, keys: Sequence[tuple[Expr, ...]]) -> None:
        rule = rule_of(self._encoder, law)
        terms = {f"k{i}_{j}": term for i, key in enumerate(keys) for j, term in enumerate(key)}
        own = {i: terms[v.name] for i, v in enumerate(free_in_order(law)) if v.name in terms}
        if own and isinstance(rule, str):
            self.fixed[rule] = own


def _inner(outer: Sum) -> Iterator[Sum]:
    """Yield the sums in a summand that are the same at each key.

    If a step tests a sum before it writes, that test is part of the summand after the step.
    """
    for part in term_parts(outer.body):
        if isinstance(part, Sum) and set(free_in_order(part)) <= set(free_in_order(outer)):
            yield part


def rule_of(encoder: Encoder, law: Term) -> Expr:
    """Return the name of the rule for the free variables of a law, if it has any."""
    return Ground(encoder.signature, [encoder.formula(closed(law))]).facts[-1]
