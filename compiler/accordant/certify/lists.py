"""Hints for obligations about lists, found by E-matching with triggers that suit their laws.

Each sum or comprehension over a list is first equated with a fold (`laws.of_fold`), which splits
along concatenations. Sums are then compared with each other, and with the size of their range.
A law is instantiated only for concatenations, slices and binders that occur already, so it
introduces new positions but no new lists.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from typing import Final, NamedTuple

from msgspec import structs

from accordant.certify.clauses import Clause, Clauses, has_witness, head_of
from accordant.certify.joins import subterms
from accordant.certify.matching import as_hints, matched
from accordant.certify.sums import Sums, rule_of
from accordant.certify.triggers import Tactic, Triggers
from accordant.model import term as t
from accordant.model.sorts import ListSort
from accordant.proofcheck import laws, smtlib
from accordant.proofcheck.certificate import Comparison, Evidence, Fold, SumLaw
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.obligations import Obligation
from accordant.proofcheck.smtlib import Expr
from accordant.proofcheck.terms import closed, free_in_order

_NESTING: Final = 3
"""How many levels of binders inside binders become folds."""

_WEIGHT: Final = 7
"""Delays a binder's laws about any one position, whose instances lead to further positions."""


class ListAttempt(NamedTuple):
    """`sums`: how many sums one law may compare, besides a range. `wide`: with all axioms.

    Three sums are compared only over the same list.
    With `any_key`, a sum is also bounded by its summand at each position that the search meets.
    """

    tactic: Tactic
    sums: int = 0
    any_key: bool = False
    wide: bool = False


LIST_ATTEMPTS: Final = (
    ListAttempt(Tactic(500_000)),
    ListAttempt(Tactic(1_500_000), sums=1),
    ListAttempt(Tactic(1_500_000), sums=2),
    ListAttempt(Tactic(2_000_000, depth=20), sums=1, any_key=True),
    ListAttempt(Tactic(3_000_000), sums=3, wide=True),
)


def uses_lists(encoder: Encoder, formulas: Sequence[Expr]) -> bool:
    """Whether an operation on a list occurs."""
    operations = map(encoder.operations.get, smtlib.atoms(tuple(formulas)))
    return any(_is_list(encoder, x) for one in operations if one is not None for x in one.arguments)


def has_list_binder(encoder: Encoder, formulas: Sequence[Expr]) -> bool:
    """Whether a sum or comprehension that reads or builds a list occurs."""
    parts = (part for one in _binders(encoder, formulas).values() for part in t.subterms(one))
    return any(_is_list(encoder, part) for part in parts)


def _is_list(encoder: Encoder, term: t.Term) -> bool:
    return isinstance(encoder.collections.get(term.sort), ListSort)


def _binders(encoder: Encoder, formulas: Iterable[Expr]) -> dict[str, t.Sum | t.Join]:
    names = smtlib.atoms(tuple(formulas))
    return {name: encoder.binders[name] for name in names if name in encoder.binders}


class ListSearch:
    """One attempt on one obligation. The constructor adds the hints that ask for laws."""

    def __init__(
        self, encoder: Encoder, obligation: Obligation, evidence: Evidence, attempt: ListAttempt
    ) -> None:
        self._encoder, self._obligation, self._evidence = encoder, obligation, evidence
        self._query, self._attempt = encoder.query(obligation, evidence), attempt
        self._folds: set[str] = set()
        self._replaced: set[str] = set()  # binders that equal a fold, and their lengths
        self._fixed: Mapping[str, Mapping[int, Expr]] = {}
        (self._range,) = self._named(laws.of_ranges())
        self._add_folds()
        if attempt.sums:
            stage = int(attempt.sums > 2)
            sums = Sums(encoder, self._query.formulas, stage, self._replaced, self._folds)
            self._fixed = sums.fixed
            own = [hint for hint in sums.laws if 0 < self._compared(hint) <= attempt.sums]
            self._ask([*own, *(self._at_any_position() if attempt.any_key else ())])
            self._add_folds()

    def run(self, until: float) -> Evidence | None:
        """Return evidence with instances; None if Z3 finds no proof."""
        signature, query = self._encoder.signature, self._query
        clauses = Clauses(
            Ground(signature, query.formulas), Ground(signature, query.laws), self._fixed
        )
        clauses.all = [clause for clause in clauses.all if not self._is_repeated(clause)]
        if self._attempt.sums > 2:
            clauses.all = [self._over_one_list(clauses, clause) for clause in clauses.all]
        bounded = [*self._with_bounds(clauses)]
        clauses.all = [*bounded, *(new for one in bounded for new in _shifted(clauses, one))]
        found = matched(
            _ListTriggers(self._encoder, clauses, self._attempt.tactic, self._range), 0, until
        )
        if found is None:
            return None
        return structs.replace(self._evidence, instances=as_hints(clauses, found))

    def _compared(self, hint: SumLaw) -> int:
        """Return how many sums a law is about, besides a range."""
        if not isinstance(hint, Comparison):
            return 1
        return sum(name != self._range for _, name in hint.sums)

    def _is_repeated(self, clause: Clause) -> bool:
        """Whether it is a law of one comprehension, which the fold that equals it has too."""
        found = _binders(self._encoder, clause.literals)
        joins = {name for name, one in found.items() if isinstance(one, t.Join)}
        return clause.is_law and bool(joins) and found.keys() <= self._replaced

    def _over_one_list(self, clauses: Clauses, clause: Clause) -> Clause:
        """Return a comparison of sums with one variable for all lists of a sort."""
        found = _binders(self._encoder, clause.literals).values()
        if not (
            clause.is_law
            and found
            and has_witness(clause.literals)
            and all(type(x) is t.Sum for x in found)
        ):
            return clause
        lists = {self._encoder.sort(sort) for sort in self._encoder.collections}
        own = [v for v in clauses.variables(clause.literals) if clauses.sorts[v] in lists]
        last = {clauses.sorts[variable]: variable for variable in own}
        return _instance(clause, {variable: last[clauses.sorts[variable]] for variable in own})

    def _ask(self, hints: Sequence[SumLaw]) -> None:
        self._evidence = structs.replace(self._evidence, laws=(*self._evidence.laws, *hints))
        self._query = self._encoder.query(self._obligation, self._evidence)

    def _named(self, law: t.Term) -> dict[str, t.Sum | t.Join]:
        return _binders(self._encoder, [self._encoder.formula(closed(law))])

    def _laws(self, binder: t.Sum | t.Join) -> list[t.Term]:
        """Return the laws of a list comprehension: its length first, and its positions last."""
        of = self._encoder.collections.get(binder.sort)
        if isinstance(binder, t.Join) and isinstance(of, ListSort):
            return [*laws.of_list_comprehension(of, binder)]
        return []

    def _add_folds(self) -> None:
        for _ in range(_NESTING):
            hints = []
            for name, binder in _binders(self._encoder, self._query.formulas).items():
                is_new = name not in self._folds and name not in self._replaced
                if is_new and (found := [*laws.of_fold(binder, self._encoder.collections)]):
                    hints.append(Fold(name))
                    self._folds.update(fold := self._named(found[1]))
                    if name not in fold:
                        self._replaced.add(name)
                        for length in self._laws(binder)[:1]:
                            self._replaced.update(self._named(length))
            if not hints:
                break
            self._ask(hints)

    def _at_any_position(self) -> Iterator[Comparison]:
        """Yield comparisons with one key, which E-matching chooses: with zero and the range."""
        for name, one in _binders(self._encoder, self._query.formulas).items():
            is_own = name != self._range and name not in self._replaced
            if is_own and isinstance(one, t.Sum) and self._bounds(name):
                for factor in (2, -2):  # with 1, the law could be one whose key `Sums` has fixed
                    yield Comparison(((factor, name),), 1)
                    yield Comparison(((factor, name), (-factor, self._range)), 1)

    def _bounds(self, term: Expr) -> list[tuple[Expr, Expr]]:
        """Return the ranges `low <= index < high` that the guard of a binder states."""
        name, *arguments = (term,) if isinstance(term, str) else term
        binder = self._encoder.binders[str(name)]
        index, *others = binder.variables
        guards = (part.condition for part in t.subterms(binder.body) if isinstance(part, t.Ite))
        outer, lows, highs = free_in_order(binder), list[t.Term](), list[t.Term]()
        for part in () if others else t.conjuncts(next(guards, t.TRUE)):
            atom = part.operand if isinstance(part, t.Not) else part
            if isinstance(atom, t.AtMost) and index in (atom.left, atom.right):
                above = atom.right == index
                bound = atom.left if above else atom.right
                if t.free_variables(bound) <= {*outer}:
                    bound = bound if above else t.arithmetic("+", bound, t.ONE)
                    (lows if above == (atom is part) else highs).append(bound)
        values = {v.name: argument for v, argument in zip(outer, arguments, strict=False)}
        starts, stops = (
            [smtlib.replaced(self._encoder.formula(bound), values) for bound in some]
            for some in (lows, highs)
        )
        return [*product(starts, stops)]

    def _with_bounds(self, clauses: Clauses) -> Iterator[Clause]:
        """Yield the clauses, with the bounds of a binder where a law has any range."""
        encoder, positions = self._encoder, dict[Expr, list[int]]()
        for binder in _binders(encoder, self._query.formulas).values():
            for law in self._laws(binder)[-1:]:
                names = [variable.name for variable in free_in_order(law)]
                positions[rule_of(encoder, law)] = [names.index(name) + 1 for name in "ij"]
        for clause in clauses.all:
            terms = dict.fromkeys(subterms(clause.literals))
            applied = [x for x in terms if head_of(x) in encoder.binders]
            others = [x for x in applied if x[0] != self._range]
            ranges = [x[1:] for x in applied if x[0] == self._range]
            ranges += (
                tuple(origin[i] for i in positions[origin[0]])
                for origin in clause.origins
                if origin[0] in positions
            )
            if clause.is_law and ranges and others and {*ranges[0]} <= clauses.sorts.keys():
                for bounds in dict.fromkeys(b for other in others for b in self._bounds(other)):
                    yield _instance(clause, dict(zip(map(str, ranges[0]), bounds, strict=True)))
            else:
                yield clause


def _instance(clause: Clause, values: Mapping[str, Expr]) -> Clause:
    literals, origins = (
        tuple(smtlib.replaced(x, values) for x in some)
        for some in (clause.literals, clause.origins)
    )
    return replace(clause, literals=literals, origins=origins)


def _shifted(clauses: Clauses, clause: Clause) -> Iterator[Clause]:
    """Yield a law that reads `xs[k + d]` with a variable for `k + d`, so that a read matches."""
    for term in dict.fromkeys(subterms(clause.literals)) if clause.is_law else ():
        match term:
            case (str(head), _, ("+" | "-" as sign, str(old), offset) as index) if (
                head.startswith("|$at ")
                and old in clauses.sorts
                and old not in smtlib.atoms(offset)
            ):
                new = clauses.variable("Int")
                literals = tuple(_with_term(x, index, new) for x in clause.literals)
                inverse = ("-" if sign == "+" else "+", new, offset)
                yield _instance(replace(clause, literals=literals), {old: inverse})


def _with_term(term: Expr, old: Expr, new: Expr) -> Expr:
    if term == old:
        return new
    return term if isinstance(term, str) else tuple(_with_term(x, old, new) for x in term)


class _ListTriggers(Triggers):
    """Triggers with which the laws that have witnesses do not feed each other.

    Extensionality and the position of a member are instantiated only for *marked* atoms: the
    equations of the obligation, and memberships that were not themselves derived from a position.
    """

    def __init__(self, encoder: Encoder, clauses: Clauses, tactic: Tactic, size: str) -> None:
        """`size` names the sum that counts a range."""
        super().__init__(encoder.signature, clauses, tactic)
        self._binders, self._range = encoder.binders, size
        self._collections = {encoder.sort(sort) for sort in encoder.collections}
        self._constructors: set[str] = set()
        self._members: set[str] = set()
        for name, one in encoder.operations.items():
            if one.operator in ("unit", "+", "slice"):
                self._constructors.add(name)
            elif one.operator == "contains" and _is_list(encoder, one.arguments[0]):
                self._members.add(name)

    def formulas(self) -> Iterator[Expr]:
        """Yield them."""
        yield from super().formulas()
        own = (clause.literals for clause in self.clauses.all if not clause.is_law)
        for term in dict.fromkeys(part for literals in own for part in subterms(literals)):
            if term[0] == "=" and self._sort(term[1]) in self._collections:
                marked = Clause((self._marked(term),))
                yield self._quantified("mark", marked, marked.literals[0], 1)
        # Z3 is slow to see that an index below 1 is 0, unless that equation is an atom.
        for clause in self.clauses.all:
            match clause.literals:
                case [("=" | "iff", (str(read), (str(unit), *_) as single, "0"), _)] if (
                    clause.is_law and unit in self._constructors and self._is_pattern(single)
                ):
                    index = self.clauses.variable("Int")
                    names = self.clauses.variables((single, index))
                    bound: Expr = tuple((v, self.clauses.sorts[v]) for v in names)
                    cases: Expr = ("or", *((sign, index, "0") for sign in "<=>"))
                    pattern: Expr = (read, single, index)
                    yield "forall", bound, ("!", cases, ":qid", "split", ":pattern", (pattern,))

    def _sort(self, term: Expr) -> str | None:
        if (head := head_of(term)) == "ite":
            return self._sort(term[2])
        rank = self.signature.functions.get(head)
        return rank[1] if rank else self.clauses.sorts.get(head)

    def _marked(self, atom: Expr) -> Expr:
        head = head_of(atom)
        sorts = (
            (str(self._sort(atom[1])),) * 2 if head == "=" else self.signature.functions[head][0]
        )
        name = self.signature.declare(smtlib.name_of("marked", f"{head} {sorts}"), sorts, "Bool")
        return (name, *atom[1:])

    def _quantified(self, name: str, clause: Clause, body: Expr, weight: int) -> Expr:
        terms = dict.fromkeys(subterms((body,)))
        binders = tuple(x for x in terms if head_of(x) in self._binders)
        members = [x for x in terms if head_of(x) in self._members]
        others = {*self.clauses.variables(body)} - smtlib.atoms(binders).keys()
        if clause.is_law and binders and others and has_witness(body) and not members:
            weight = _WEIGHT
        if binders or not clause.is_law:
            asserted = (x for x in members if ("not", x) not in clause.literals)
            marks = [self._marked(x) for x in asserted if not (clause.is_law and x[1] in binders)]
            body = smtlib.joined("and", [body, *marks])
        return super()._quantified(name, clause, body, weight)

    def _triggers(self, clause: Clause, variables: list[str]) -> Iterator[Expr]:
        found = self._anchored(clause, variables) if clause.is_law else []
        yield from found or super()._triggers(clause, variables)

    def _anchored(self, clause: Clause, variables: list[str]) -> list[Expr]:
        """Return triggers that have the binders or else the constructors of a law, if any."""
        terms = dict.fromkeys(subterms(clause.literals))
        patterns = [x for x in terms if self._is_pattern(x) and not has_witness(x)]
        has_binder = any(head_of(x) in self._binders for x in terms)
        for atom in terms if has_witness(clause.literals) and not has_binder else ():
            if (atom[0] == "=" or atom[0] in self._members) and {*atom[1:]} == {*variables}:
                return [(self._marked(atom),)]
        heads = self._binders if has_binder else self._constructors
        candidates = [x for x in patterns if x[0] in heads]
        # The size of a range alone would apply each sum to each list.
        candidates = [x for x in candidates if x[0] != self._range] or candidates
        if has_binder and (whole := self._of_law(variables, candidates)):
            return whole
        anchors, missing = list[Expr](), set(variables)
        for term in candidates:
            if {*term[1:]} <= {*variables} and not missing.isdisjoint(term[1:]):
                anchors.append(term)
                missing.difference_update(term[1:])
        if not anchors and not has_binder:
            return []
        reads = [x for x in patterns if x[0] not in self._constructors]
        choices = (
            [x for x in reads if variable in x[1:]] or [self._noticed(variable)]
            for variable in variables
            if variable in missing
        )
        return [tuple(dict.fromkeys((*anchors, *some))) for some in product(*choices)]
