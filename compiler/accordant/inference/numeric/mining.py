"""The equalities, bounds and implications of all samples: invariant detection as in Daikon.

Equalities are a basis of the null space of a frame's table. Bounds are on one quantity, on the sum
or difference of two, on three, and on the linear forms that the spec itself compares; the constant
is near 0 or near one of the spec's literals. Conditions of the frame serve as further guards.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain, combinations, islice, permutations, product
from typing import NamedTuple

from accordant.deadline import Deadline, spend
from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
from accordant.inference.numeric.frames import (
    Column,
    Dataset,
    Frame,
    Samples,
    frames,
    variable,
    widened,
)
from accordant.inference.numeric.inner import contents, indexed, joined, paired
from accordant.inference.numeric.linear import comparison, merged
from accordant.inference.numeric.relations import Relations
from accordant.inference.numeric.table import Form, form_of, negated
from accordant.inference.numeric.templates import direction, is_count
from accordant.model.clocks import rounded
from accordant.model.term import (
    ONE,
    TRUE,
    And,
    Apply,
    Arithmetic,
    Equal,
    Not,
    Number,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    conjuncts,
    negation,
    symbols_of,
)

_EVIDENCE = 4
"""A guard counts only if this many rows would violate the conclusion, were the two independent."""

_TRIPLES = 20
"""The most quantities of a frame that are combined in threes."""

_NEAR = 3
"""A sample comes near a bound if it is less than this below it."""

_FALLBACKS = 2
"""The looser bounds kept in reserve for a bound that no sample attains."""

type _Parts = Sequence[tuple[Column, int]]
"""Quantities with their coefficients, and conditions with their truth values."""


class _Bound(NamedTuple):
    """A form is at most `value`, as a `candidate` says; without one, this needs no proof."""

    value: int
    candidate: Candidate | None


class _Guard(NamedTuple):
    """A condition or its negation, and the rows in which that holds."""

    column: Column
    truth: bool
    rows: int

    @property
    def term(self) -> Term:
        return self.column.term if self.truth else negation(self.column.term)

    @property
    def is_conclusion(self) -> bool:
        """Whether it is worth concluding: neither a bound nor several conditions."""
        return not direction(self.column.term) and not isinstance(self.column.term, And)


class Miner:
    """Finds the candidates of a model, one level after the other."""

    def __init__(self, samples: Samples, deadline: Deadline) -> None:
        self.candidates: list[Candidate] = []
        self.deadline = deadline
        literals = samples.templates.literals
        near = {
            sign * n + step for n in literals if n > 1 for sign in (1, -1) for step in (-1, 0, 1)
        }
        self.constants = sorted(near | {-1, 0, 1})
        self.unguarded: dict[Hashable, _Bound] = {}
        """What plain frames have found, by `_key`."""
        self.dependent: dict[Hashable, bool] = {}
        """Quantities that an equality expresses, and whether it does so by a single other one."""
        self.expressed: set[Symbol] = set()
        """Variables that an equality expresses at every key. Their sums follow from that."""
        self._samples = samples
        self._frames: list[_FrameMiner] = []
        self._relations: list[Relations] = []
        self._related: set[Term] = set()

    def tick(self) -> None:
        """Count the work of testing some templates. Raises `OutOfTime`."""
        spend(0.02)
        self.deadline.check()

    def mine(self, level: int) -> None:
        """Add the candidates of the next level. Raises `OutOfTime`."""
        templates, old = self._samples.templates, len(self.candidates)
        if level == PLAIN:
            datasets = [*self._datasets(frames(templates))]
            datasets += self._datasets(
                [f for dataset in datasets for f in contents(templates, dataset)]
            )
            self._frames = [_FrameMiner(self, s) for s in datasets if s.quantities or s.conditions]
            self.expressed.update(*(miner.expressed() for miner in self._frames))
            for miner in self._frames:
                self.tick()
                miner.plain()
            self._relate(datasets)
        else:
            for miner in self._frames:
                self.tick()
                miner.guarded()
                for frame in widened(templates, miner.frame):
                    dataset = Dataset(frame, self._samples)
                    if dataset.rows:
                        _FrameMiner(self, dataset).plain()
            self._relate_further()
        expressible = templates.are_flat and templates.model.clocks is None
        self.candidates[old:] = [
            one
            for one in self.candidates[old:]
            if one.conclusion != TRUE and (expressible or self._is_useful(one))
        ]

    def _is_useful(self, candidate: Candidate) -> bool:
        given = {part for term in candidate.given for part in conjuncts(term)}
        restates = given.issuperset(conjuncts(candidate.conclusion))
        return not restates and self._samples.templates.can_state(candidate.lemma)

    def _datasets(self, some: Iterable[Frame]) -> Iterator[Dataset]:
        for frame in some:
            self.tick()
            if (dataset := Dataset(frame, self._samples)).rows:
                yield dataset

    def _relate(self, datasets: Iterable[Dataset]) -> None:
        """Add what always holds of the lists and maps of some frames."""
        for dataset in () if self._samples.templates.are_flat else datasets:
            self.tick()
            self._relations.append(Relations(dataset, self._samples, self._related))
            self.candidates += self._relations[-1].plain()

    def _relate_further(self) -> None:
        """Add relations in larger frames, and those that hold under conditions."""
        templates = self._samples.templates
        datasets = [relations.dataset for relations in self._relations]
        numbered = [*self._datasets(f for one in datasets for f in indexed(templates, one))]
        pairs = (f for one in (*datasets, *numbered) for f in paired(templates, one))
        for dataset in chain(numbered, self._datasets(pairs)):
            _FrameMiner(self, dataset).plain()
        self._relate(numbered)
        known = [dataset.frame for dataset in datasets]
        larger = (f for i, one in enumerate(known) for f in joined(templates, one, known[i:]))
        self._relate(self._datasets(larger))
        for relations in self._relations:
            self.candidates += relations.guarded(self.tick)


def _key(parts: _Parts) -> Hashable:
    """Return what a statement has in common with those that differ only in names of variables."""
    by_sort: defaultdict[Sort, list[Var]] = defaultdict(list)
    for one in dict.fromkeys(v for column, _ in parts for v in column.row):
        by_sort[one.sort].append(one)
    renamings = (
        {v: variable(v.sort, i) for order in orders for i, v in enumerate(order)}
        for orders in product(*map(permutations, by_sort.values()))
    )
    return frozenset(
        frozenset((c.template, tuple([names[v] for v in c.row]), n) for c, n in parts)
        for names in renamings
    )


def _restates(condition: Term, source: Apply, *, by_key: bool) -> bool:
    """Whether a condition says no more than that a frame's row is there.

    With `by_key`, also whether it only compares the content of that option with other values.
    """
    some = isinstance(condition, Quantified) and symbols_of(condition) <= symbols_of(source)
    if isinstance(condition, Apply) and condition.symbol == source.symbol and by_key:
        keys = len(source.arguments) - source.symbol.unique
        return condition.arguments[:keys] == source.arguments[:keys]
    return some or condition == source


class _FrameMiner:
    def __init__(self, miner: Miner, dataset: Dataset) -> None:
        self._miner, self._dataset, self._table = miner, dataset, dataset.table
        self.frame, self._columns = dataset.frame, dataset.quantities
        self._number = {column.term: i for i, column in enumerate(self._columns)}
        self._plain = dataset.frame.is_plain
        self._bounds: dict[Form, _Bound] = dict(self._evident())
        self._foreign = {
            i
            for i, column in enumerate(self._columns)
            if isinstance(column.term, Sum) and not dataset.is_own(column)
        }
        """Sums of smaller frames. They are compared only with the integers of a row."""
        self._directions: dict[Form, list[int]] = {}
        """The forms that the spec compares, and the constants that it compares them with."""
        for form, constant in (self._compared(column.term) for column in dataset.conditions):
            for half, value in ((form, constant), (negated(form), -constant)) if form else ():
                self._directions.setdefault(half, []).append(value)
        self._independent: list[int] = []
        self._distinct: list[int] = []
        every, source = self._table.everywhere, self.frame.source
        self._guards = [
            _Guard(column, truth, rows if truth else every & ~rows)
            for truth in (True, False)
            for column, rows in zip(dataset.conditions, dataset.truths, strict=True)
            if source is None or not _restates(column.term, source, by_key=self.frame.is_pair)
            if truth or not isinstance(column.term, And)
        ]

    # --- the levels ---------------------------------------------------------------------------

    def expressed(self) -> Iterator[Symbol]:
        """Yield variables whose entries are linear combinations of other entries and their sums."""
        variables = self._dataset.frame.variables
        own = [
            i
            for i, column in enumerate(self._columns)
            if self._dataset.is_own(column) and len(column.row) == len(variables) > 0
        ]
        for form, constant in self._table.equalities(own, self._table.everywhere):
            stored = (self._columns[i].term for i, _ in reversed(form) if not constant)
            yield from islice((term.symbol for term in stored if isinstance(term, Apply)), 1)

    def plain(self) -> None:
        """Find what holds in all rows."""
        self._equalities()
        every = self._table.everywhere
        found = {form: self._least(form, every) for form in self._forms()}
        self._add_bounds(
            {f: k for f, k in found.items() if k is not None}, self._bounds, None, PLAIN
        )
        for guard in self._guards:
            if guard.rows == every and guard.is_conclusion:
                self._add_clause((), guard, PLAIN)
        if self._plain:
            self._implications(PLAIN)
            self._uniqueness()
        if self.frame.is_pair:
            self._disequalities()

    def guarded(self) -> None:
        """Find inequalities of three terms, and what holds where some condition does."""
        table, constants = self._table, self._miner.constants
        triples = {
            form: 0
            for form in self._triples()
            if not table.above(form, 0) and table.above(form, -1) and form not in self._bounds
        }
        self._add_bounds(triples, self._bounds, None, GUARDED)
        guards = [*filter(self._is_premise, self._guards)]
        found: list[dict[Form, int]] = [{} for _ in guards]
        for form in self._forms():
            known = self._bounds.get(form)
            tighter = (
                constants if known is None else constants[: bisect_left(constants, known.value)]
            )
            if not tighter or any(self._is_added(c) or c in self._foreign for c, _ in form):
                continue
            loosest = table.above(form, tighter[-1])
            for guard, bounds in zip(guards, found, strict=True):
                if not guard.rows & loosest:
                    bound = self._least(form, guard.rows)
                    if bound is not None and self._is_evidence(guard, table.above(form, bound)):
                        bounds[form] = bound
        for guard, bounds in zip(guards, found, strict=True):
            self._miner.tick()
            self._add_bounds(bounds, self._bounds | dict(self._stated(guard)), guard, GUARDED)
            if guard.column.template.origin == "stored":
                self._guarded_equalities(guard)
        if not self._plain:
            self._implications(GUARDED)

    # --- equalities ---------------------------------------------------------------------------

    def _equalities(self) -> None:
        dependent = self._miner.dependent
        keys = [_key([(column, 1)]) for column in self._columns]
        useful = [i for i in range(len(keys)) if not self._is_derived(i)]
        self._independent = [i for i in useful if keys[i] not in dependent]
        self._distinct = [i for i in useful if not dependent.get(keys[i])]
        for form, constant in self._table.equalities(self._independent, self._table.everywhere):
            last, copy = form[-1][0], len(form) <= 2 and all(abs(c) == 1 for _, c in form)
            self._independent.remove(last)
            if copy:
                self._distinct.remove(last)
            if self._plain:
                dependent[keys[last]] = copy
            if self._is_new(self._parts(form), constant):
                self._add_equality(form, constant, None)

    def _guarded_equalities(self, guard: _Guard) -> None:
        """Add the equalities of more than two terms; bounds find the others."""
        table = self._table
        columns = [i for i in self._independent if not self._is_added(i)]
        if guard.rows.bit_count() < _EVIDENCE * len(columns):
            return
        for form, constant in table.equalities(columns, guard.rows):
            if len(form) > 2 and self._is_new(self._parts(form, guard), constant):
                self._add_equality(form, constant, guard)

    def _add_equality(self, form: Form, constant: int, guard: _Guard | None) -> None:
        """Add an equality, and its halves in case that only one of them is inductive."""
        if constant not in self._miner.constants:
            return
        equality = self._candidate(form, constant, guard, equal=True)
        self._miner.candidates.append(equality)
        for half, bound in ((form, constant), (negated(form), -constant)):
            candidate = self._candidate(half, bound, guard)
            candidate.reasons = (equality,)
            self._miner.candidates.append(candidate)
            if guard is None:
                self._bounds[half] = _Bound(bound, candidate)
                if self._plain:
                    self._miner.unguarded[_key(self._parts(half))] = self._bounds[half]

    # --- bounds -------------------------------------------------------------------------------

    def _forms(self) -> Iterator[Form]:
        """Yield the forms of one and two quantities, and those that the spec compares."""
        for column, sign in product(self._distinct, (-1, 1)):
            if column not in self._foreign:
                yield ((column, sign),)
        signs = [(1, -1), (-1, 1), *(() if self.frame.further else ((1, 1), (-1, -1)))]
        for first, second in combinations(self._distinct, 2):
            known = isinstance(self._columns[second].term, Var)
            if (known or not self._foreign & {first, second}) and self._go_together(first, second):
                for left, right in signs:
                    yield ((first, left), (second, right))
        for form in self._directions:
            if len(form) > 2 or any(abs(factor) > 1 for _, factor in form):
                yield form

    def _triples(self) -> Iterator[Form]:
        own = [column for column in self._distinct if column not in self._foreign]
        for three in combinations(own[:_TRIPLES], 3):
            for odd in three if self._go_together(*three) else ():
                form = tuple((column, -1 if column == odd else 1) for column in three)
                yield from (form, negated(form))

    def _go_together(self, *columns: int) -> bool:
        """Whether a bound on some columns may say more than follows from bounds on summands."""
        terms = [self._columns[column].term for column in columns]
        added = [self._columns[column].term for column in columns if self._is_added(column)]
        return all(
            not isinstance(other, Sum)
            and not any(s.mutable for s in symbols_of(other) & symbols_of(one))
            for one in added
            for other in terms
            if other is not one
        )

    def _least(self, form: Form, rows: int) -> int | None:
        """Return the least of the constants that bounds a form in some rows."""
        constants, table = self._miner.constants, self._table
        if rows & table.above(form, constants[-1]):
            return None
        place = bisect_left(constants, True, key=lambda k: not rows & table.above(form, k))
        least = constants[place]
        if abs(least) <= 1 or rows & table.above(form, least - _NEAR):
            return least
        # No sample comes near it, so it counts only if the spec compares the form with it.
        compared = self._directions.get(form, ())
        return next((k for k in constants[place:] if {k - 1, k, k + 1} & {*compared}), None)

    def _evident(self) -> Iterator[tuple[Form, _Bound]]:
        """Yield the bounds that hold by the meaning of a quantity."""
        for i, column in enumerate(self._columns):
            match column.term:
                case Arithmetic(operator="%", right=Number(value=divisor)):
                    yield ((i, -1),), _Bound(0, None)
                    yield ((i, 1),), _Bound(divisor - 1, None)
                case Apply(symbol=symbol) if symbol.kind == "parameter":
                    yield ((i, -1),), _Bound(0, None)
                case Operation(operator="length"):
                    yield ((i, -1),), _Bound(0, None)
                case term if rounded(term):
                    yield ((i, -1),), _Bound(0, None)
                case term if is_count(term):
                    yield ((i, -1),), _Bound(0, None)
                case _:
                    pass

    def _compared(self, condition: Term) -> tuple[Form, int]:
        """Return a comparison as a form and its right side; no form if a quantity is missing."""
        parts = dict(direction(condition))
        constant = -parts.pop(ONE, 0)
        if not parts.keys() <= self._number.keys():
            return (), 0
        return form_of((self._number[term], factor) for term, factor in parts.items()), constant

    def _stated(self, guard: _Guard) -> Iterator[tuple[Form, _Bound]]:
        """Yield the bounds that a guard states, or that it makes strict."""
        for literal in conjuncts(guard.term):
            atom = literal.operand if isinstance(literal, Not) else literal
            form, constant = self._compared(atom)
            truth, equal = atom is literal, isinstance(atom, Equal)
            if form and truth:
                yield form, _Bound(constant, None)
            if form and truth == equal:
                yield negated(form), _Bound(-constant - (not equal), None)
            for half, value in ((form, constant), (negated(form), -constant)):
                known = self._bounds.get(half)
                if equal and not truth and known is not None and known.value == value:
                    yield half, _Bound(value - 1, known.candidate)

    def _add_bounds(
        self, found: dict[Form, int], known: dict[Form, _Bound], guard: _Guard | None, level: int
    ) -> None:
        """Add the new ones among some bounds, each with two others that imply it if there are."""
        unguarded, new = self._miner.unguarded, {}
        for form, bound in found.items():
            if form in known and known[form].value <= bound:
                continue
            parts = self._parts(form, guard)
            other = unguarded.get(_key(parts))
            if other is not None and (self._plain or other.value <= bound):
                known[form] = other
            elif len(form) == 1 and bound == 0 and self._is_added(form[0][0]):
                known[form] = _Bound(
                    0, None
                )  # the prover derives it from the signs of the summands
            elif self._covers(parts):
                made = self._candidate(form, bound, guard)
                made.level = max(made.level, level)
                new[form] = _Bound(bound, made)
                if self._plain:
                    unguarded[_key(parts)] = new[form]
        settled, roots = dict(known), {}
        for form, one in new.items():
            if not self._follows(form, one, known):
                roots[form] = one
            known[form] = one
        for form in reversed([*roots]):
            if self._follows(form, roots[form], settled | roots):
                del roots[form]
        for form, (bound, candidate) in new.items():
            assert candidate is not None
            if form in roots or candidate.reasons:
                self._miner.candidates.append(candidate)
            else:
                known[form] = _Bound(bound, None)
            stands_out = form in roots or (abs(bound) > 1 and bool(candidate.reasons))
            if stands_out and guard is None and not self._table.above(form, bound - 1):
                self._add_fallbacks(form, bound, candidate)

    def _follows(self, form: Form, bound: _Bound, known: dict[Form, _Bound]) -> bool:
        """Whether a bound is the sum of two known ones; these become its reasons."""
        assert bound.candidate is not None
        head, *tail = form
        firsts = [(head,), *(form_of((head, part)) for part in tail)]
        firsts += (form_of((head, (c, sign))) for c in self._distinct for sign in (1, -1))
        for first in firsts:
            if first != form and (one := known.get(first)) is not None:
                other = known.get(form_of((*form, *negated(first))))
                if other is not None and one.value + other.value <= bound.value:
                    bound.candidate.reasons = tuple(filter(None, (one.candidate, other.candidate)))
                    return True
        return False

    def _add_fallbacks(self, form: Form, bound: int, candidate: Candidate) -> None:
        for looser in [k for k in self._miner.constants if k > bound][:_FALLBACKS]:
            tighter, candidate = candidate, self._candidate(form, looser, None)
            candidate.reasons = (tighter,)
            self._miner.candidates.append(candidate)

    def _disequalities(self) -> None:
        """Add that an integer of one element or row never equals one of the other, as ids do."""
        table = self._table
        own = [i for i, column in enumerate(self._columns) if isinstance(column.term, Var)]
        for first, second in combinations(own, 2):
            form = ((first, 1), (second, -1))
            same = table.above(form, -1) & ~table.above(form, 0)
            if not same and self._covers(self._parts(form)):
                orders = (self._bounds.get(half) for half in (form, negated(form)))
                reasons = tuple(b.candidate for b in orders if b and b.value < 0 and b.candidate)
                differ = Not(Equal(self._columns[first].term, self._columns[second].term))
                self._miner.candidates.append(
                    Candidate(self._dataset.given, differ, PLAIN, reasons)
                )

    # --- conditions as conclusions ------------------------------------------------------------

    def _implications(self, level: int) -> None:
        every = self._table.everywhere
        conclusions = [g for g in self._guards if g.rows != every and g.is_conclusion]
        for premise, then in product(filter(self._is_premise, self._guards), conclusions):
            if premise.rows & ~then.rows or not self._is_evidence(premise, every & ~then.rows):
                continue
            term = premise.column.term
            numeric = bool(direction(term))  # then mostly the contrapositive of a guarded bound
            same = symbols_of(term) == symbols_of(then.column.term) or then.term in conjuncts(term)
            if not same and (not numeric or (premise.truth and isinstance(term, Equal))):
                self._add_clause((premise,), then, GUARDED if numeric else level)

    def _uniqueness(self) -> None:
        """Add that a condition holds of one node or key at most."""
        holding = [guard for guard in self._guards if guard.truth and guard.rows]
        for same in holding:
            if (
                isinstance(same.term, Equal)
                and (same.term.left, same.term.right) == same.column.row
            ):
                for one, other in combinations(holding, 2):
                    moved = {*zip(one.column.row, other.column.row, strict=False)}
                    moved = {(a, b) for a, b in moved if a != b}
                    alike = one.column.template == other.column.template
                    both = one.rows & other.rows
                    unique = alike and moved == {same.column.row} and not both & ~same.rows
                    if unique and symbols_of(one.term):
                        self._add_clause((one, other), same, PLAIN)

    def _add_clause(self, premises: Sequence[_Guard], then: _Guard, level: int) -> None:
        parts = [*((g.column, g.truth) for g in premises), (then.column, not then.truth)]
        if self._is_new(parts, 0):
            given = (
                *self._dataset.given,
                *(t for guard in premises for t in conjuncts(guard.term)),
            )
            self._miner.candidates.append(Candidate(given, then.term, level))

    def _is_premise(self, guard: _Guard) -> bool:
        """Whether a condition is worth a guard. For equal variables there is a smaller frame."""
        term, row = guard.term, {*guard.column.row}
        if self._plain and isinstance(term, Equal) and {term.left, term.right} <= row:
            return False
        return guard.rows not in (0, self._table.everywhere)

    def _is_evidence(self, guard: _Guard, broken: int) -> bool:
        return guard.rows.bit_count() * broken.bit_count() >= _EVIDENCE * len(self._dataset.rows)

    # --- bookkeeping --------------------------------------------------------------------------

    def _parts(self, form: Form, guard: _Guard | None = None) -> _Parts:
        parts = [(self._columns[column], factor) for column, factor in form]
        return parts if guard is None else [*parts, (guard.column, guard.truth)]

    def _covers(self, parts: Iterable[tuple[Column, int]]) -> bool:
        """Whether a statement belongs to this frame, and not to a smaller one."""
        return self.frame.needs({v for column, _ in parts for v in column.row})

    def _is_new(self, parts: _Parts, constant: int) -> bool:
        """Whether an equality or clause belongs here and no plain frame has it; note it if so."""
        key = (_key(parts), constant)
        if key in self._miner.unguarded or not self._covers(parts):
            return False
        if self._plain:
            self._miner.unguarded[key] = _Bound(constant, None)
        return True

    def _is_added(self, column: int) -> bool:
        return self._columns[column].template.origin in ("added", "conditional")

    def _is_derived(self, column: int) -> bool:
        """Whether a column is the sum of a variable that others express."""
        template = self._columns[column].template
        body = template.term.body if isinstance(template.term, Sum) else None
        derived = isinstance(body, Apply) and body.symbol in self._miner.expressed
        return derived and template.origin == "added"

    def _candidate(
        self, form: Form, constant: int, guard: _Guard | None, *, equal: bool = False
    ) -> Candidate:
        terms = {self._columns[column].term: factor for column, factor in form}
        origins = {self._columns[column].template.origin for column, _ in form}
        rare = origins & ({"conditional"} if equal else {"added", "conditional"})
        return Candidate(
            self._dataset.given
            if guard is None
            else (*self._dataset.given, *conjuncts(guard.term)),
            comparison(merged(terms), constant, exact=equal),
            GUARDED if rare or guard is not None else PLAIN,
        )
