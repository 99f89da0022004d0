"""Relative induction for all sizes, by E-matching: an unsat core, or an implicant of a pre-image.

Z3 instantiates the universal hypotheses. Formulas that have witnesses are instantiated here, so
that an implicant can name these. Instantiation is incomplete, and sums, lists and maps are
uninterpreted, so a counterexample to induction (CTI) may be spurious.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, combinations, islice, starmap

from accordant.deadline import Deadline, spend
from accordant.inference.backward.formulas import (
    Preimages,
    cases,
    denied,
    elements,
    instances,
    is_equation,
    is_inequality,
    is_row,
    leaves,
    negated,
    skolemized,
)
from accordant.inference.language import canonicalize
from accordant.model.formulas.forms import instantiate, numbered
from accordant.model.formulas.tags import padding_invariants
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    Element,
    Join,
    Not,
    Or,
    Quantified,
    Sort,
    Sum,
    Term,
    Truth,
    Var,
    children,
    conjuncts,
    equal,
    free_variables,
    negation,
    symbols_of,
)
from accordant.prove.solvers import EMatching, presence, present

_ROUNDS = 20
"""The most implicants of one query that lead to further instances."""

_MAX_ENUMERATED = 4
"""The most variables of a universal literal for enumerative instantiation, if no row matches."""

_DEPTH = 5
"""The generations of instances, such as a lemma's quorum, an intersection, and its member."""


@dataclass(frozen=True, slots=True)
class Cti:
    """The `literals` of an implicant, and further true ones that the hypotheses have `implied`."""

    literals: Sequence[Term]
    implied: Sequence[Term]
    holds: Callable[[Term], bool]
    """The truth of any ground formula in the solver's model."""


@dataclass(frozen=True, slots=True, eq=False)
class _Denial:
    """No values of the `variables` satisfy the `body`. It is assumed where `switch` is true."""

    variables: tuple[Var, ...]
    body: Term
    switch: Term
    has_witness: bool = False


class _Terms:
    """The `rows` in some literals, their terms `by_sort`, and `all` that are not quantified."""

    def __init__(self, literals: Iterable[Term]) -> None:
        self.all: dict[Term, None] = {TRUE: None, FALSE: None}
        for literal in literals:
            self._note(literal)
        self.rows = [*filter(elements, self.all)]
        self.by_sort = defaultdict[Sort, list[Term]](list)
        for term in self.all:
            is_value = type(term) in (Apply, Element) and term.sort not in (BOOL, INT)
            if is_value or type(term) in (Var, Truth):
                self.by_sort[term.sort].append(term)

    def has(self, term: Apply, holds: Callable[[Term], bool]) -> bool:
        """Whether a cell or row is among them, perhaps with other names for its arguments."""
        alike = (x for x in self.all if type(x) is Apply and x.symbol == term.symbol)
        same = (map(equal, x.arguments, term.arguments) for x in alike)
        return term in self.all or any(all(map(holds, equations)) for equations in same)

    def _note(self, term: Term) -> None:
        if (row := present(term)) is not None:
            parts = row.arguments[: -row.symbol.unique]
        elif isinstance(term, Quantified | Sum | Join):
            parts = canonicalize(free_variables(term), term)[0]
        else:
            parts = children(term)
        self.all[term] = None
        for part in (part for part in parts if part not in self.all):
            self._note(part)


class _Query:
    """A `goal` with Skolem constants, and the `new` formulas for Z3, with their switches."""

    def __init__(self, goal: Term) -> None:
        self._fresh = numbered("skolem ")
        self._instances: dict[tuple[Term, Term], Term] = {}
        self.goal = skolemized(goal, self._fresh)
        self.new: list[tuple[Term, Term]] = [(TRUE, self.goal)]

    def instance(self, denial: _Denial, values: Mapping[Var, Term]) -> Term:
        """Return an instance of a denial."""
        spend(1e-4)
        key = denial.switch, (one := negated(instantiate(denial.body, values)))
        if key not in self._instances:
            self._instances[key] = skolemized(one, self._fresh)
            self.new.append((denial.switch, self._instances[key]))
        return self._instances[key]

    def instances(self, literals: Iterable[Term], terms: _Terms) -> Iterator[Term]:
        """Yield the instances of the universal ones among some literals."""
        for inner in filter(None, map(denied, literals)):
            denial = _Denial(inner.variables, inner.body, Not(inner))
            found = [*instances(inner.variables, inner.body, terms.rows, terms.by_sort)]
            if (
                not found
                and len(inner.variables) <= _MAX_ENUMERATED
                and all(s.mutable for s in symbols_of(inner))
            ):
                found += instances(inner.variables, TRUE, (), terms.by_sort)
            yield from (self.instance(denial, values) for values in found)


def _implicant(formulas: Iterable[Term], holds: Callable[[Term], bool]) -> Iterator[Term]:
    """Yield true literals that imply true formulas. That two rows differ is a literal too."""
    for formula in formulas:
        if type(formula) is And:
            yield from _implicant(formula.operands, holds)
        elif type(formula) is Or:
            if all(is_equation(negation(operand)) for operand in formula.operands):
                yield formula
            yield from _implicant(islice(filter(holds, formula.operands), 1), holds)
        else:
            yield formula


class Solver[Claim: Hashable]:
    """Decides pre-images relative to claims that come and go. A `lean` one implies no literals."""

    def __init__(self, model: Model, preimages: Preimages, deadline: Deadline, lean: bool) -> None:
        self._model, self._preimages, self._deadline = model, preimages, deadline
        self._solver, self._is_lean = EMatching(model, relevancy=lean), lean
        self._claims: dict[Claim, tuple[Term, list[_Denial]]] = {}
        axioms = [a.formula for a in model.axioms if a.origin not in ("order", "single", "option")]
        always = [invariant.formula for invariant in padding_invariants(model)]
        always += (formula for _, formula in model.clocks.invariants()) if model.clocks else ()
        denials = (d for one in (*axioms, *always) for d in self._denials(one, TRUE))
        self._facts = [denial for denial in denials if denial.has_witness]

    def assume(self, claim: Claim, formula: Term) -> None:
        """Make a closed formula available as a hypothesis."""
        switch = Var(f"claim {len(self._claims)}", BOOL)
        if claim not in self._claims:
            self._claims[claim] = switch, [*self._denials(formula, switch)]

    def _denials(self, formula: Term, switch: Term) -> Iterator[_Denial]:
        """Yield the clauses of a formula; Z3 gets those without witnesses."""
        for case in cases(self._preimages.normal(formula, False)):
            body = skolemized(case, numbered("bound "))
            has_witness = any(map(denied, leaves(body)))
            yield _Denial((*sorted(free_variables(body), key=repr),), body, switch, has_witness)
            if not has_witness:
                self._solver.deny(switch, body, filter(elements, conjuncts(body)))

    def check(self, goal: Term, given: Sequence[Claim]) -> list[Claim] | Cti | None:
        """Return the claims that refute a goal in normal form, or a CTI. Raises `OutOfTime`."""
        query, switches = _Query(goal), [self._claims[claim][0] for claim in given]
        denials = [*self._facts, *(one for claim in given for one in self._claims[claim][1])]
        with self._solver.scope():
            for left in reversed(range(_ROUNDS)):
                terms = _Terms(leaf for _, one in query.new for leaf in leaves(one))
                self._solver.require(query.new, chain(*terms.by_sort.values()))
                query.new.clear()
                answer = self._solver.solve(switches, self._deadline)
                if isinstance(answer, set):
                    return [claim for claim in given if self._claims[claim][0] in answer]
                if answer is None:
                    return None
                holds = answer
                literals = dict.fromkeys(_implicant([query.goal], holds))
                for _ in range(_DEPTH):
                    terms = _Terms(literals)
                    more = [*query.instances(literals, terms)]
                    more += starmap(query.instance, self._unwitnessed(denials, terms, holds))
                    if query.new or not more:
                        break
                    literals |= dict.fromkeys(_implicant(more, holds))
                if query.new and left:
                    continue
                if self._is_lean:
                    return Cti([*literals], (), holds)
                implied = dict.fromkeys(self._implied(denials, [*literals], holds))
                more = [*query.instances(literals, _Terms((*literals, *filter(is_row, implied))))]
                if not query.new:
                    implied |= dict.fromkeys(_implicant(more, holds))
                    break
            return Cti([*literals], [x for x in implied if x not in literals], holds)

    def _unwitnessed(
        self, denials: Iterable[_Denial], terms: _Terms, holds: Callable[[Term], bool]
    ) -> Iterator[tuple[_Denial, Mapping[Var, Term]]]:
        """Yield the instances that need a witness, and read only what an implicant does."""
        for denial in (denial for denial in denials if denial.has_witness):
            premises = [
                part for part in conjuncts(denial.body) if not any(map(denied, leaves(part)))
            ]
            for values in instances(denial.variables, denial.body, terms.rows, terms.by_sort):
                given = [instantiate(premise, values) for premise in premises]
                read = (x for x in _Terms(given).all if type(x) is Apply and x.symbol.mutable)
                pairs = combinations(values.values(), 2) if denial in self._facts else ()
                is_sorted = all(a.sort != b.sort or repr(a) < repr(b) for a, b in pairs)
                # With clocks, equal arguments are mostly accidents, which would crowd the cube.
                known = (
                    x in terms.all if self._model.clocks else terms.has(x, holds) for x in read
                )
                if is_sorted and all(known) and all(map(holds, given)):
                    yield denial, values

    def _implied(
        self, denials: Iterable[_Denial], literals: Sequence[Term], holds: Callable[[Term], bool]
    ) -> Iterator[Term]:
        """Yield what lemmas conclude by unit propagation, and whether options have contents."""
        known, rows = _Terms(literals), [*filter(elements, literals)]
        terms, symbols = known.by_sort, {row.symbol for row in rows if is_row(row)}
        for sort, _ in self._model.role_sorts():  # else the terms for nodes would nest ever deeper
            terms[sort] = [node for node in terms[sort] if type(node) is Var]
        for denial in (denial for denial in denials if not denial.has_witness):
            parts = conjuncts(denial.body)
            if symbols.issuperset(part.symbol for part in parts if is_row(part)):
                for values in instances(denial.variables, denial.body, rows, terms):
                    premises = (instantiate(part, values) for part in parts if is_row(part))
                    if not all(known.has(row, holds) for row in filter(is_row, premises)):
                        continue  # such a row may be true only because Z3 completes its model
                    false = (x for part in parts if not holds(x := instantiate(part, values)))
                    if len(units := [*islice(false, 2)]) == 1:
                        # Most other literals only say that the lemma does not apply.
                        for new in filter(holds, leaves(negated(units[0]))):
                            if len(parts) <= 2 if is_inequality(new) else type(new) is not Not:
                                yield new
        for literal in literals:
            if type(literal) is Not and is_row(row := literal.operand) and row.symbol.unique:
                yield some if holds(some := presence(row)) else negation(some)
