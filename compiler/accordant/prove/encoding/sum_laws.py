"""Ground lemmas about the sums in one obligation.

All sums have finitely many summands that are not zero: the checker refuses others. Each lemma is
true of such sums in every structure, for some values of the new constants in it. So adding lemmas
is sound whichever are chosen, and the choice only decides whether a proof is found.

**The rest of a sum.** The *keys* of a sum are ground tuples, made of the terms of the obligation.
Its *rest* is its value less the summands at the distinct keys, so it is the sum over all other
tuples. Sums over the same sorts have the same keys. They come in *boxes*, each the product of some
terms for each variable; only sums over pending messages have several. Such a sum has a variable for
each column of a message, so the product of all terms is far too large. Its boxes are the few copies
that a step touches: the one it receives and those it sends.

**The sign lemma.** If a linear combination of such rests is positive, then the same combination of
the summands is positive at some tuple that is no key; likewise if it is negative. It has these as
special cases:

- two sums whose summands agree outside the keys differ by their summands at the keys (a step);
- a pointwise order of summands gives the order of the sums (a crash, a bulk write);
- a sum of zeros is zero, and a sum of non-negative summands bounds each of them;
- sums are linear, and two sets that together are larger than a third that contains them meet.

Combinations are tried in three `Depth`s, since each costs a constant that hypotheses are
instantiated with.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import IntEnum
from functools import lru_cache, reduce
from itertools import chain, combinations, count, islice, permutations, product
from math import prod
from typing import Final

from accordant.model.formulas.compared_sums import (
    factors,
    mixed_comparisons,
    regrouped,
    shared_positions,
)
from accordant.model.formulas.forms import instantiate, negation_normal, numbered, rename
from accordant.model.formulas.pending import POSITIONS
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Ite,
    Not,
    Number,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    disjunction,
    equal,
    forall,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
    symbols_of,
)
from accordant.prove.encoding.sums import abstracted, is_plain, outermost_sums, witnesses_in
from accordant.prove.obligations import normal_form


class Depth(IntEnum):
    """Which lemmas are made; each depth includes the ones before."""

    STEP = 1
    """Single sums, and each sum of the goal or guard against those that read the same state."""
    PAIRS = 2
    """All pairs in every order of their variables, iterated sums, and a key in each support."""
    TRIPLES = 3
    """One sum against two others."""


type Combination = tuple[tuple[int, Sum], ...]
"""Sums over the same sorts, each with its factor."""

type _Box = list[list[Term]]
"""Terms for each variable of a sum."""

_KEYS: Final = 36
"""The most keys of one sum."""

_INSTANCES: Final = 16
"""The most ground instances of one sum with free variables."""

_COMBINATIONS: Final = 40
"""The most combinations of several sums, per depth."""

_SUPPORTS: Final = 2
"""The most sums that get a key in their support, that of the goal first."""

_ORDERS: Final = 6
"""The most orders of the variables of one sum."""


def sum_lemmas(
    own: Sequence[Term],
    hypotheses: Sequence[Term],
    members: Mapping[Sort, tuple[Element, ...]],
    depth: Depth,
) -> tuple[Term, ...]:
    """Return lemmas about the sums in the `own` formulas of a task and in closed `hypotheses`.

    They are in the solver's normal form and still contain sums. Their free variables are those of
    the task and new ones, which stand for constants.
    """
    lemmas = _Lemmas(own, hypotheses, members, depth)
    return tuple(dict.fromkeys(lemma for lemma in lemmas.found if lemma != TRUE))


class _Lemmas:
    def __init__(
        self,
        own: Sequence[Term],
        hypotheses: Sequence[Term],
        members: Mapping[Sort, tuple[Element, ...]],
        depth: Depth,
    ) -> None:
        self.found: list[Term] = []
        self._members = members
        self._numbers, self._bound = count(1), numbered("copy ")
        self._constants = set[Var]().union(*map(free_variables, own))
        self._terms: dict[Sort, dict[Term, None]] = {}
        self._boxes: dict[tuple[Sort, ...], list[_Box]] = {}
        self._rests: dict[Term, Term] = {}
        self._gather(own, hypotheses)
        self._copies = _touched(own, self._is_ground)
        mine, others = self._ground(own), self._ground(hypotheses)
        if depth >= Depth.PAIRS:
            varying = [sum_ for sum_ in _sums([*mine[-1:], *others]) if _state(((1, sum_),))]
            for sum_ in varying[:_SUPPORTS]:
                self._support(sum_)
            mine, others = self._ground(own), self._ground(hypotheses)  # at the new keys too
            mine += self._iterated(mine) + self._aligned(own)
            others += self._iterated(others) + self._aligned(hypotheses)
        self._relate(mine, others, depth)
        for sum_ in _sums([*mine, *others]):
            self._counts_each(sum_)

    # --- the lemmas ---------------------------------------------------------------------------

    def _rest(self, sum_: Sum) -> Term:
        """Return a constant for the sum over the tuples that are no keys.

        The constant is new, so its definition says nothing by itself. Terms can be equal, so a key
        counts only if each of its terms differs from those before it in its column: that counts
        every tuple of values once.
        """
        name = abstracted(sum_)
        if name not in self._rests:
            rest: Term = sum_
            for key, is_new in _distinct(self._keys(sum_)):
                summand = _summand(sum_, key)
                if not isinstance(summand, Number | Apply):
                    summand = self._defined(summand)
                rest = arithmetic("-", rest, ite(is_new, summand, ZERO))
            self._rests[name] = self._defined(rest)
        return self._rests[name]

    def _sign(self, combination: Combination) -> None:
        """Add the sign lemma.

        Finite sums are linear, so the combination of the rests is the sum of the combined summands
        over the tuples that are no keys. If none of these is positive, neither is their sum; and if
        the sum is not positive, the new constants may be anything. The same goes for negative.
        """
        first = combination[0][1]
        total = _linear((factor, self._rest(sum_)) for factor, sum_ in combination)
        witness = [self._new(variable.sort) for variable in first.variables]
        summand = _linear((factor, _summand(sum_, witness)) for factor, sum_ in combination)
        outside = _outside(witness, self._keys(first))
        # The total has one sign only, so both cases can share the witness.
        for none, nowhere in (
            (at_most(total, ZERO), at_most(summand, ZERO)),
            (at_most(ZERO, total), at_most(ZERO, summand)),
        ):
            self._add(disjunction((none, conjunction((outside, negation(nowhere))))))
        if inner := self._ground([summand]):
            self._relate(inner, [], Depth.STEP)

    def _counts_each(self, sum_: Sum) -> None:
        """Add that a count of pending messages is positive if there is one.

        Such a message is mostly under a quantifier, and then it is no key.
        """
        body = sum_.body
        counts = isinstance(body, Ite) and (body.then, body.otherwise) == (ONE, ZERO)
        if counts and POSITIONS.sort in _sorts(((1, sum_),)):
            none = forall(sum_.variables, negation(children(body)[0]))
            self._add(disjunction((at_most(ONE, sum_), rename(none, self._bound, {}))))

    def _support(self, sum_: Sum) -> None:
        """Add a key at which the summand is not zero, unless the sum is.

        A sum of zeros is zero. As a key the tuple differs from the witnesses of the sign lemma,
        which takes a set of two elements apart.
        """
        key = [self._new(variable.sort) for variable in sum_.variables]
        self._add(implication(equal(_summand(sum_, key), ZERO), equal(sum_, ZERO)))
        for term in key:
            self._note(term)

    def _iterated(self, found: Sequence[Combination]) -> list[Combination]:
        """Equate each sum over several variables with sums of sums; return those.

        Finitely many summands can be added in any order, so the inner sums are finite, and finitely
        many of them are not zero. This relates a step that rewrites a row of a map to the total.
        """
        made: list[Combination] = []
        for sum_ in _sums(found):
            for variable in sum_.variables if len(sum_.variables) > 1 else ():
                inner = Sum(tuple(v for v in sum_.variables if v != variable), sum_.body)
                made.append(((1, Sum((variable,), inner)),))
                self._add(equal(sum_, made[-1][0][1]))
        return made

    def _aligned(self, terms: Sequence[Term]) -> list[Combination]:
        """Return the comparisons of sums over different sorts, as sums over the sorts they share.

        The other variables go into inner sums, which changes no value: see `_iterated`.
        """
        made: list[Combination] = []
        for combination in dict.fromkeys(chain.from_iterable(map(mixed_comparisons, terms))):
            for values in self._instances(*(sum_ for _, sum_ in combination)):
                parts = ((factor, self._instance(sum_, values)) for factor, sum_ in combination)
                ground = [(factor, sum_) for factor, sum_ in parts if isinstance(sum_, Sum)]
                aligned: list[tuple[int, Sum]] = []
                for index, outer in enumerate(shared_positions([sum_ for _, sum_ in ground])):
                    factor, sum_ = ground[index]
                    aligned.append((factor, regrouped(sum_, outer)))
                    self._add(equal(sum_, aligned[-1][1]))
                made += [tuple(aligned)] if aligned else []
        return made

    def _instance(self, sum_: Sum, values: Mapping[Var, Term]) -> Term:
        """Return an instance of a sum, which is the value of its function at these terms.

        That has to be said where the instance simplifies, and so becomes another function.
        """
        instance, value = instantiate(sum_, values), instantiate(abstracted(sum_), values)
        if abstracted(instance) != value:
            self._add(equal(value, instance))
        return instance

    def _order(self, sum_: Sum) -> Sum:
        """Return a sum with its variables ordered by sort, which does not change its value."""
        ordered = Sum(tuple(sorted(sum_.variables, key=lambda v: v.sort.name)), sum_.body)
        if ordered != sum_:
            self._add(equal(sum_, ordered))
        return ordered

    # --- which combinations -------------------------------------------------------------------

    def _relate(self, mine: list[Combination], others: list[Combination], depth: Depth) -> None:
        """Add the sign lemma for combinations of the given ones."""
        mine = self._with_inner(mine)
        known = set(map(_identity, mine))
        others = [one for one in self._with_inner(others) if _identity(one) not in known]
        every = [*mine, *others]
        pairs = sorted(
            (
                (one, other)
                for place, one in enumerate(every)
                for other in every[place + 1 :]
                if _sorts(one) == _sorts(other)
            ),
            key=lambda pair: (pair[0] not in mine, _distance(*pair)),
        )
        near = (pair for pair in pairs if pair[0] in mine and _share_state(*pair))
        chosen = [*every, *islice((_minus(*pair) for pair in near), _COMBINATIONS)]
        if depth >= Depth.PAIRS:
            turned = (_minus(one, t) for one, other in pairs for t in self._turned(other))
            taken = set(chosen)
            chosen += islice((one for one in turned if one not in taken), _COMBINATIONS)
            opposed = (one + other for one, other in pairs if _subtracts(one + other))
            chosen += islice((_minus(one, ()) for one in opposed), _COMBINATIONS // 2)
        if depth >= Depth.TRIPLES:
            chosen += islice(_triples([one for one in every if len(one) == 1]), 2 * _COMBINATIONS)
        for combination in {_identity(one): one for one in chosen if one}.values():
            self._sign(combination)

    def _turned(self, combination: Combination) -> Iterator[Combination]:
        """Yield a combination with its variables in each order that keeps the sorts.

        That changes neither the sums nor, since columns of one sort have the same keys, the rests.
        """
        sorts = _sorts(combination)
        if POSITIONS.sort in sorts:  # its columns have keys of their own
            yield combination
            return
        orders = permutations(range(len(sorts)))
        fitting = (order for order in orders if tuple(sorts[i] for i in order) == sorts)
        for order in islice(fitting, _ORDERS if len(sorts) <= _ORDERS else 1):
            turned = []
            for factor, sum_ in combination:
                other = Sum(tuple(sum_.variables[i] for i in order), sum_.body)
                rest = self._rest(sum_)
                if (known := self._rests.setdefault(abstracted(other), rest)) != rest:
                    self._add(equal(known, rest))
                turned.append((factor, other))
            yield tuple(turned)

    def _with_inner(self, given: Sequence[Combination]) -> list[Combination]:
        """Return combinations once each, followed by those inside their summands at the keys."""
        found = {_identity(one): one for one in given}
        waiting = _sums(given)
        for sum_ in waiting:
            if any(outermost_sums(sum_.body)):
                keys = (key for box in self._keys(sum_) for key in product(*box))
                inner = self._ground([_summand(sum_, key) for key in keys])
                new = [one for one in inner if found.setdefault(_identity(one), one) is one]
                waiting += _sums(new)
        return list(found.values())

    def _ground(self, terms: Iterable[Term]) -> list[Combination]:
        """Return ground instances of the sums in some terms, and of their combinations there."""
        found: list[Combination] = []
        for combination in dict.fromkeys(chain.from_iterable(map(_written, terms))):
            for values in self._instances(*(sum_ for _, sum_ in combination)):
                parts = ((factor, self._instance(sum_, values)) for factor, sum_ in combination)
                ground = tuple((f, self._order(s)) for f, s in parts if isinstance(s, Sum))
                found += [ground] if ground else []
        return found

    # --- ground terms -------------------------------------------------------------------------

    def _gather(self, own: Sequence[Term], hypotheses: Sequence[Term]) -> None:
        """Collect the ground terms of the task, beginning with the keys that its step writes."""
        for sum_ in chain.from_iterable(map(outermost_sums, own)):
            for part in subterms(sum_):
                if isinstance(part, Equal) and not self._is_ground(part):
                    for side in filter(self._is_ground, children(part)):
                        self._note(side)
        # Only the first few terms get instances. A task without sums needs those at what its step
        # touches, rather than at the constants of its claim, which is its last formula.
        has_sums = any(any(outermost_sums(formula)) for formula in own)
        for constants in [self._constants] if has_sums else map(free_variables, own):
            for constant in sorted(constants, key=lambda v: (len(v.name), v.name)):
                self._note(constant)
        for part in chain.from_iterable(map(subterms, (*own, *hypotheses))):
            if isinstance(part, Apply):
                for term in (*part.arguments, *([part] if part.sort != INT else [])):
                    if self._is_ground(term) and (term.sort == INT or is_plain(term)):
                        self._note(term)
        skolem = dict.fromkeys(chain.from_iterable(map(witnesses_in, (*own, *hypotheses))))
        for term in [instantiate(t, values) for t in skolem for values in self._instances(t)]:
            self._note(term)

    def _is_ground(self, term: Term) -> bool:
        return free_variables(term) <= self._constants

    def _note(self, term: Term) -> None:
        if not any(outermost_sums(term)):
            self._terms.setdefault(term.sort, {})[term] = None

    def _values(self, sort: Sort) -> list[Term]:
        """Return ground terms of a sort, at least one: no sort is empty."""
        if sort == BOOL:
            return [FALSE, TRUE]
        if 0 < len(self._members.get(sort, ())) <= _INSTANCES:
            return list(self._members[sort])
        if sort not in self._terms:
            self._note(self._new(sort))
        return list(self._terms[sort])

    def _keys(self, sum_: Sum) -> list[_Box]:
        """Return the keys of a sum. They never change."""
        sorts = tuple(variable.sort for variable in sum_.variables)
        if sorts not in self._boxes:
            boxes = [[self._values(sort) for sort in sorts]]
            if POSITIONS.sort in sorts:
                boxes = [
                    [self._values(sort) if term is None else [term] for sort, term in copy]
                    for copy in _projections(self._copies, sorts)[:_KEYS]
                ]
            self._boxes[sorts] = [_shortened(box, _KEYS) for box in boxes]
        return self._boxes[sorts]

    def _instances(self, *terms: Term) -> Iterator[dict[Var, Term]]:
        free = frozenset[Var]().union(*map(free_variables, terms)) - self._constants
        variables = sorted(free, key=lambda variable: variable.name)
        for row in product(*_shortened([self._values(v.sort) for v in variables], _INSTANCES)):
            yield dict(zip(variables, row, strict=True))

    def _new(self, sort: Sort) -> Var:
        constant = Var(f"key {next(self._numbers)}", sort)
        self._constants.add(constant)
        return constant

    def _defined(self, value: Term) -> Term:
        constant = Apply(Symbol(f"part of a sum {next(self._numbers)}", (), INT, False), ())
        self._add(equal(constant, value))
        return constant

    def _add(self, lemma: Term) -> None:
        quantified = any(type(part) is Quantified for part in subterms(lemma))
        self.found.append(
            normal_form(lemma, self._members) if quantified else negation_normal(lemma)
        )


def _shortened(columns: list[list[Term]], most: int) -> list[list[Term]]:
    """Cut the columns to one length at which they make `most` rows at most."""
    length = max(map(len, columns), default=1)
    while length > 1 and prod(min(length, len(column)) for column in columns) > most:
        length -= 1
    return [column[:length] for column in columns]


def _distinct(boxes: Sequence[_Box]) -> Iterator[tuple[list[Term], Term]]:
    """Yield each key, and the formula that it differs from all keys before it."""
    for number, box in enumerate(boxes):
        for places in product(*(range(len(column)) for column in box)):
            key = [column[place] for column, place in zip(box, places, strict=True)]
            first = (
                negation(equal(column[place], other))
                for column, place in zip(box, places, strict=True)
                for other in column[:place]
            )
            yield key, conjunction((*first, _outside(key, boxes[:number])))


def _outside(row: Sequence[Term], boxes: Sequence[_Box]) -> Term:
    return conjunction(
        disjunction(
            conjunction(negation(equal(term, key)) for key in column)
            for term, column in zip(row, box, strict=True)
        )
        for box in boxes
    )


def _summand(sum_: Sum, key: Sequence[Term]) -> Term:
    return instantiate(sum_.body, dict(zip(sum_.variables, key, strict=True)))


def _linear(parts: Iterable[tuple[int, Term]]) -> Term:
    scaled = (arithmetic("*", term, Number(factor)) for factor, term in parts)
    return reduce(lambda left, right: arithmetic("+", left, right), scaled)


@lru_cache(10_000)
def _written(term: Term) -> tuple[Combination, ...]:
    """Return the outermost sums of a term, and the combinations that its comparisons make."""
    if isinstance(term, Sum):
        return (((1, term),),)
    found = [one for child in children(term) for one in _written(child)]
    if len(found) > 1 and isinstance(term, AtMost | Equal) and term.left.sort == INT:
        groups: dict[tuple[str, ...], list[tuple[int, Sum]]] = {}
        for factor, sum_ in factors(Arithmetic("-", term.left, term.right)):
            sorts = tuple(sorted(variable.sort.name for variable in sum_.variables))
            groups.setdefault(sorts, []).append((factor, sum_))
        for group in groups.values():
            if len(group) > 1:
                sign = 1 if group[0][0] > 0 else -1
                found.append(tuple((sign * factor, sum_) for factor, sum_ in group))
    return tuple(found)


def _sums(found: Iterable[Combination]) -> list[Sum]:
    return list({abstracted(sum_): sum_ for one in found for _, sum_ in one}.values())


def _sorts(combination: Combination) -> tuple[Sort, ...]:
    return tuple(variable.sort for variable in combination[0][1].variables)


def _identity(combination: Combination) -> frozenset[tuple[int, Term]]:
    """Return what two combinations share if they differ only in the names of bound variables."""
    return frozenset((factor, abstracted(sum_)) for factor, sum_ in combination)


def _minus(one: Combination, other: Combination) -> Combination:
    found: dict[Term, tuple[int, Sum]] = {}
    for factor, sum_ in (*one, *((-factor, sum_) for factor, sum_ in other)):
        name = abstracted(sum_)
        found[name] = (found.get(name, (0, sum_))[0] + factor, sum_)
    return tuple(part for part in found.values() if part[0])


def _subtracts(combination: Combination) -> bool:
    """Whether something counts negatively in it, so that its sums may cancel each other."""
    return any(factor < 0 for factor, _ in combination) or any(
        (isinstance(part, Arithmetic) and part.operator == "-")
        or (isinstance(part, Number) and part.value < 0)
        for _, sum_ in combination
        for part in subterms(sum_)
    )


def _triples(singles: Sequence[Combination]) -> Iterator[Combination]:
    """Yield each sum less two others: first the size of a whole sort, then early sums."""
    for whole in (one for one in singles if not _state(one)):
        parts = [one for one in singles if _sorts(one) == _sorts(whole) and _state(one)]
        yield from (_minus(whole, one + other) for one, other in combinations(parts, 2))
    for last, third in enumerate(singles):
        for one, other in combinations(
            [s for s in singles[:last] if _sorts(s) == _sorts(third)], 2
        ):
            for a, b, c in ((one, other, third), (other, one, third), (third, one, other)):
                yield _minus(a, b + c)


@lru_cache(10_000)
def _state(combination: Combination) -> frozenset[Symbol]:
    return frozenset(s for _, sum_ in combination for s in symbols_of(sum_) if s.mutable)


def _share_state(one: Combination, other: Combination) -> bool:
    first, second = _state(one), _state(other)
    return not (first and second and first.isdisjoint(second))


def _distance(one: Combination, other: Combination) -> tuple[int, int]:
    """Return in how many ground terms and symbols the second goes beyond the first."""

    def arguments(combination: Combination) -> set[Term]:
        return {term for _, sum_ in combination for term in children(abstracted(sum_))}

    return len(arguments(other) - arguments(one)), len(_state(one) ^ _state(other))


# --- keys of sums over pending messages -----------------------------------------------------------

type _Copy = tuple[tuple[Sort, Term | None], ...]
"""The columns of a copy, ordered by sort: each with its value, if that is known."""


def _touched(formulas: Sequence[Term], is_ground: Callable[[Term], bool]) -> list[_Copy]:
    """Return the copies that sums single out by equations, and those in ground atoms."""
    found: list[Iterable[tuple[Sort, Term | None]]] = []
    for sum_ in chain.from_iterable(map(outermost_sums, formulas)):
        for part in subterms(sum_.body):
            if isinstance(part, And | Or):
                values = dict(_equations(part.operands, is_ground))
                if any(variable.sort == POSITIONS.sort for variable in values):
                    bound = (v for s in subterms(sum_) for v in getattr(s, "variables", ()))
                    found.append([(v.sort, values.get(v)) for v in bound])
    for part in chain.from_iterable(map(subterms, formulas)):
        if isinstance(part, Apply) and part.symbol.kind == "pending" and is_ground(part):
            found.append([(argument.sort, argument) for argument in part.arguments])
    return [*dict.fromkeys(tuple(sorted(row, key=lambda c: c[0].name)) for row in found)]


def _projections(copies: Iterable[_Copy], sorts: tuple[Sort, ...]) -> list[_Copy]:
    """Return each way to choose columns of these sorts from one of the copies."""
    chosen = (some for copy in copies for some in combinations(copy, len(sorts)))
    return [*dict.fromkeys(one for one in chosen if tuple(sort for sort, _ in one) == sorts)]


def _equations(
    literals: Iterable[Term], is_ground: Callable[[Term], bool]
) -> Iterator[tuple[Term, Term]]:
    for literal in literals:
        atom = literal.operand if isinstance(literal, Not) else literal
        if isinstance(atom, Equal):
            for side, other in (children(atom), children(atom)[::-1]):
                if is_ground(other) and not is_ground(side):
                    yield side, other
