"""Dynamic invariant detection for a log that is a list: the templates that all samples satisfy.

Each conclusion about a record is tested under all small sets of guards at once, and is kept under
the weakest ones.
"""

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import combinations, product

from accordant.deadline import Deadline
from accordant.finite.domains import Row, Structure, Value
from accordant.finite.fast import Compiled
from accordant.finite.reference import evaluate
from accordant.finite.steps import machine
from accordant.inference.logs import steps
from accordant.inference.numeric import row_rank
from accordant.inference.replication.conclusions import Conclusion, Conclusions, contents
from accordant.inference.replication.records import Record, Records
from accordant.model.formulas.forms import numbered, rename
from accordant.model.term import (
    FALSE,
    TRUE,
    Implies,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    forall,
    free_variables,
    implication,
    subterms,
    symbols_of,
)

_ROWS = 4
"""The most rows of a record that are looked at in one state."""


@dataclass(eq=False)
class Candidate:
    """A lemma. It is `written` with abbreviations, and `formula` is what that means.

    `about` are the relations whose rows it mentions. It is needed only if all that are `stronger`
    have been dropped.
    """

    name: str
    layer: int
    rank: int
    written: Term
    f: Records = field(repr=False)
    about: frozenset[Symbol] = frozenset()
    stronger: list[Candidate] = field(default_factory=list, repr=False)
    is_core: bool = False
    dropped: bool = False

    @cached_property
    def formula(self) -> Term:
        """The lemma in the terms of the model."""
        return rename(self.f.expanded(self.written), numbered("v"), {})

    @cached_property
    def price(self) -> tuple[int, int]:
        """Its cost: its rank, then its size."""
        return self.rank, sum(1 for _ in subterms(self.written))

    @cached_property
    def is_light(self) -> bool:
        """Whether it has no existential quantifier, or belongs to every proof."""
        parts = subterms(self.formula)
        return not (
            self.rank and any(isinstance(t, Quantified) and t.kind == "exists" for t in parts)
        )

    @property
    def is_active(self) -> bool:
        """Whether it is not dropped, and all stronger variants are."""
        return not self.dropped and all(one.dropped for one in self.stronger)


@dataclass(eq=False)
class _Trial:
    """One formula about a record. Bit i of each mask stands for the record's guard number i."""

    formula: Term
    holds: Compiled
    applies: Compiled | None
    valid: int
    useful: int = 0


class _Tester:
    """Tests the conclusions about one record under all of its guards."""

    def __init__(self, f: Records, record: Record, known: dict[Term, Candidate]) -> None:
        """`known` has the candidates of all records, since a row is in several of them."""
        self._f, self._record, self._known = f, record, known
        self._plain = f.plain
        self._extent = cache(self._extent_of)
        self._machine = machine(f.model)
        joins, conditions = record.joins, record.conditions
        some = [
            c
            for size in range(3 if len(record.rows) < 2 else 2)
            for c in combinations(conditions, size)
        ]
        self.guards = sorted(
            ((*join, *more) for join, more in product(((), *((j,) for j in joins)), some)), key=len
        )
        self._literals = [self._compile(literal) for literal in (*joins, *conditions)]
        places = {literal: 1 << i for i, literal in enumerate((*joins, *conditions))}
        self._needs = [sum({places[literal] for literal in guard}) for guard in self.guards]
        self._satisfied: dict[int, int] = {}
        """The guards that hold, for each combination of true literals that has occurred."""
        self.chains = [
            (conclusion, [*map(self._trial, conclusion.formulas)])
            for conclusion in Conclusions(f, record).every()
        ]
        self._open = [trial for _, chain in self.chains for trial in chain if trial.valid]

    def _compile(self, formula: Term) -> Compiled:
        return self._machine.compile(self._f.expanded(formula), self._record.variables)

    def _trial(self, formula: Term) -> _Trial:
        variables: Sequence[Var] = ()
        body = formula
        if isinstance(formula, Quantified) and formula.kind == "forall":
            variables, body = formula.variables, formula.body
        applies = self._compile(exists(variables, body.left)) if isinstance(body, Implies) else None
        guards = enumerate(self.guards)
        valid = sum(1 << i for i, guard in guards if self._may_guard(guard, formula))
        return _Trial(formula, self._compile(formula), applies, valid)

    def _may_guard(self, guard: Sequence[Term], formula: Term) -> bool:
        """Whether the lemma would say something, and something about this record."""
        record = self._record
        if formula in (TRUE, FALSE) or any(formula in conjuncts(one) for one in guard):
            return False
        joined = bool(guard) and guard[0] in record.joins
        if free_variables(formula) == {record.node} and len(record.variables) > 1:
            return joined and bool(record.rows)
        if not record.rows or record.rows[0].symbol.holder:
            return True
        # A message outlasts the states of its nodes, and says little of them in another epoch.
        if not _reads_state(formula):
            return not any(map(_reads_state, guard))
        return joined or not any(map(_reads_state, guard))

    def look_at(self, state: Structure, rng: random.Random) -> None:
        """Test what is still open on some rows of a state."""
        rows = [*self._rows(state)]
        for row in rng.sample(rows, min(len(rows), _ROWS * len(self._record.rows or "12"))):
            true = sum(bool(holds(state, *row)) << i for i, holds in enumerate(self._literals))
            if true not in self._satisfied:
                needs = enumerate(self._needs)
                self._satisfied[true] = sum(1 << i for i, need in needs if need & true == need)
            guards = self._satisfied[true]
            for trial in self._open:
                if not (tested := trial.valid & guards):
                    continue
                if not trial.holds.function(state, *row):
                    trial.valid &= ~guards
                elif tested & ~trial.useful and (not trial.applies or trial.applies(state, *row)):
                    trial.useful |= guards
        self._open = [trial for trial in self._open if trial.valid]

    def _rows(self, state: Structure) -> Iterator[Row]:
        partial: list[dict[Term, Value]] = [{}]
        for atom in self._record.rows:
            table = sorted(state.relations[atom.symbol], key=row_rank)
            for column, term in enumerate(atom.arguments):
                if not isinstance(term, Var):  # a tag or a blank
                    value = evaluate(term, state, {})
                    table = [row for row in table if row[column] == value]
            partial = [
                {**known, **dict(zip(atom.arguments, row, strict=True))}
                for known in partial[-8 * _ROWS :]
                for row in table
                if not known
                or all(known.get(v, x) == x for v, x in zip(atom.arguments, row, strict=True))
            ]
        for known in partial:
            values = (
                (known[v],) if v in known else state.carriers[v.sort]
                for v in self._record.variables
            )
            yield from product(*values)

    def _extent_of(self, guard: int) -> int:
        """Return the combinations of literals that satisfy a guard, as a mask."""
        return sum(
            1 << i for i, guards in enumerate(self._satisfied.values()) if guards >> guard & 1
        )

    def candidates(self, conclusion: Conclusion, chain: Sequence[_Trial]) -> Iterator[Candidate]:
        """Yield the variants of a conclusion that hold, the strongest first."""
        found: list[tuple[int, Candidate]] = []
        for trial in chain:
            # Of two rows it matters that they never meet.
            mask = trial.valid & (trial.useful if len(self._record.rows) < 2 else -1)
            extents: dict[int, int] = {}
            guards = [i for i in range(mask.bit_length()) if mask >> i & 1]
            for number in sorted(guards, key=lambda i: not self._is_plain(self.guards[i])):
                extents.setdefault(self._extent(number), number)
            for extent in sorted(extents, key=lambda extent: -extent.bit_count()):
                stronger = [one for other, one in found if other & extent == extent]
                guard = self.guards[extents[extent]]
                if not stronger or self._is_plain(guard):
                    found.append((extent, self._candidate(conclusion, guard, trial, stronger)))
        return (candidate for _, candidate in found)

    def _is_plain(self, guard: Sequence[Term]) -> bool:
        """Whether a guard asks of the node only what a handler does, or to be in a state."""
        own = [one for one in guard if free_variables(one) == {self._record.node}]
        return not own or (len(own) == 1 and own[0] in self._plain)

    def _candidate(
        self,
        conclusion: Conclusion,
        guard: Sequence[Term],
        trial: _Trial,
        stronger: list[Candidate],
    ) -> Candidate:
        record, body = self._record, trial.formula
        variables: Sequence[Var] = record.variables
        given = conjunction((*record.rows, *guard))
        if isinstance(body, Quantified) and body.kind == "forall" and type(body.body) is Implies:
            variables, body = (*variables, *body.variables), body.body
        if isinstance(body, Implies):
            given, body = conjunction((given, body.left)), body.right
        body = implication(given, body)
        order = [*subterms(body), *variables]
        written = forall(sorted(variables, key=order.index), body)
        new = Candidate(
            f"{record.name}_{conclusion.title}",
            conclusion.layer,
            conclusion.rank + (len(guard) > 2),
            written,
            self._f,
            frozenset(row.symbol for row in record.rows),
            stronger,
        )
        return self._known.setdefault(rename(written, numbered("v"), {}), new)


def _core(f: Records) -> Iterator[Candidate]:
    """Yield the lemmas about the log and its history alone, without their guards and with them."""
    for name, layer, family in (*steps(f), *contents(f)):
        stronger: list[Candidate] = []
        for guards in dict.fromkeys(((), family.guards)):
            body = implication(conjunction((*family.premises, *guards)), family.conclusion)
            free = (v for v in subterms(body) if isinstance(v, Var) and v in free_variables(body))
            written = forall(dict.fromkeys(free), body)
            stronger = [Candidate(name, layer, 0, written, f, stronger=stronger, is_core=True)]
            yield from stronger


def _reads_state(formula: Term) -> bool:
    return any(symbol.holder for symbol in symbols_of(formula))


def candidates(
    f: Records,
    states: Sequence[Structure],
    seed: int,
    deadline: Deadline,
) -> list[Candidate]:
    """Return the lemmas that hold in some states. Raises `OutOfTime`."""
    rng = random.Random(seed)
    known: dict[Term, Candidate] = {}
    sheets = [_Tester(f, record, known) for record in f.every()]
    found = [*_core(f)]
    tests = {one: machine(f.model).compile(one.formula) for one in found}
    for state in states:
        deadline.check()
        tests = {one: holds for one, holds in tests.items() if holds(state)}
        for sheet in sheets:
            sheet.look_at(state, rng)
    more = (c for sheet in sheets for chain in sheet.chains for c in sheet.candidates(*chain))
    for one in found:
        one.dropped = one not in tests
    return [*tests, *dict.fromkeys(more)]
