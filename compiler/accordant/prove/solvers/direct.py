"""Obligations about lists, proved from the model itself by E-matching.

The prover's other attempts see a model in which functions are relations, orders have axioms and
conditionals are lifted out of atoms. That suits EPR. A proof about replicated logs is far from EPR:
it follows one position through many lists. Here functions stay functions, and the solver's
arithmetic decides orders; `direct_terms` has the encoding, and says why it is sound.

A clause is instantiated where all the atoms that it assumes occur. Its other variables range over
the terms that are *noticed*: the constants of the obligation, and witnesses. `noticed` can be read
as true, and triggers only leave instances out, so neither matters to soundness.

Needed by specs/viewstamped_replication.accord.
"""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum
from itertools import islice, product
from typing import Any, Final, NamedTuple

import z3

from accordant.deadline import spend
from accordant.model.formulas.forms import Names, instantiate, rename, transform
from accordant.model.sorts import DeclaredSort, QuorumSort, RoleSort
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    Element,
    Equal,
    Not,
    Or,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    arithmetic,
    children,
    conjunction,
    disjunction,
    exists,
    negation,
    subterms,
    symbols_of,
)
from accordant.prove.encoding import (
    Clause,
    Encoder,
    Translator,
    assume,
    bound_in,
    is_element,
    is_pattern,
    noticed,
    size,
)
from accordant.prove.goals import Question

_PATTERNS: Final = 16
"""The most alternative triggers of one clause."""

_DEPTH: Final = 26.0
"""The most generations of terms, each of which comes from instances with earlier ones."""

_SPLITS: Final = 3
"""The most atoms on which a goal is split."""

_WITNESS: Final = 3
"""For how many generations of terms an instance counts that brings a witness."""


class Reach(IntEnum):
    """Which terms are noticed. Each includes those before it."""

    NARROW = 0
    """The terms of the obligation. A quorum that is a witness only meets one of those."""
    NORMAL = 1
    """Quorums that are witnesses."""
    WIDE = 2
    """All witnesses, all nodes' logs, the ends of lists and stored integers."""


class Tactic(NamedTuple):
    """How to try. `budget` counts the solver's steps, for each case if the goal is `split`."""

    budget: int
    reach: Reach = Reach.NORMAL
    seed: int = 0
    split: bool = False


@dataclass(frozen=True, slots=True)
class _Prepared:
    """Clauses as the solver has them, their symbols, and the closed terms that they notice."""

    formula: Any
    symbols: frozenset[Symbol]
    closed: frozenset[Term]
    positions: frozenset[Term]
    """The closed lengths and indexes of any lists."""


class Direct:
    """Proves questions about one model."""

    def __init__(
        self, sorts: Sequence[DeclaredSort], members: Mapping[Sort, tuple[Element, ...]]
    ) -> None:
        self._encoder, self._translator = Encoder(sorts), Translator(members)
        self._roles = {d.sort for d in sorts if isinstance(d, RoleSort)}
        self._quorums = {d.sort for d in sorts if isinstance(d, QuorumSort)}
        self._orders = {s for d in self._encoder.orders.values() for s in (d.less, d.zero, d.next)}
        finite: list[Term] = [TRUE, FALSE]
        finite += (member for some in members.values() for member in some)
        self._laws = [*self._encoder.laws(), *(Clause((noticed(term),)) for term in finite)]
        self._clauses: dict[Term, list[Clause]] = {}
        self._prepared: dict[tuple[object, Reach], _Prepared] = {}
        self._formulas: dict[Question, tuple[Term, ...]] = {}
        self._notices: dict[Term, Any] = {}
        self.steps = 0
        """The solver's steps in the last attempt."""

    def prove(
        self, question: Question, given: Mapping[str, Term], tactic: Tactic, seconds: float
    ) -> frozenset[str] | None:
        """Return the labels of the `given` formulas that a proof uses; None if none is found."""
        if question not in self._formulas:
            self._formulas[question] = tuple(_formulas(question))
        reach = tactic.reach
        own = [self._prepare(formula, reach) for formula in self._formulas[question]]
        goal = [own[-1], *self._definitions(own[-1:], reach)]
        ends = [term for one in goal for term in one.positions]
        if any(term.sort == INT for one in goal for term in one.closed):
            ends.clear()  # they are noticed only if the goal reads no node's list
        own.append(self._prepare(None, reach))
        own += self._definitions(own, reach)
        orders = {label for label, formula in given.items() if self._is_about_order(formula)}
        others = {
            label: self._prepare(f, reach) for label, f in given.items() if label not in orders
        }
        known = [one.formula for one in own]
        known += (one.formula for one in self._definitions([*own, *others.values()], reach, own))
        closed = {*ends, *(term for one in own for term in one.closed)}
        if (
            question.action is not None
        ):  # the acting node's lists matter even if it leaves them alone
            node, symbols = (
                question.action.node,
                {s for one in others.values() for s in one.symbols},
            )
            stored = (s for s in symbols if s.mutable and s.result in self._encoder.lists)
            closed.update(Apply(s, (node,)) for s in stored if s.arguments == (node.sort,))
        known += map(self._notice, sorted(closed, key=repr))
        core, until = orders, time.monotonic() + seconds
        for case in self._cases(self._formulas[question][-1]) if tactic.split else [()]:
            solver = _solver(tactic, until - time.monotonic())
            for formula in (*known, *case):
                assume(solver, formula)
            for label, one in others.items():
                assume(solver, one.formula, label)
            answer = solver.check()
            self.steps = solver.statistics().get_key_value("rlimit count")
            spend(0.03 + 3e-7 * self.steps)
            if answer != z3.unsat:
                return None
            core = core.union(str(literal) for literal in solver.unsat_core())
        return frozenset(core)

    def _cases(self, goal: Term) -> Iterator[list[Any]]:
        """Yield cases that cover everything: for some atoms of the goal, whether they held before.

        The solver makes its instances again in each branch of its search, so it does far better
        with one case at a time.
        """
        closed = (c.literals for c in self._clauses[goal] if not bound_in(Or(c.literals)))
        firsts = (literals[0] for literals in closed if len(literals) > 1)
        atoms = [*dict.fromkeys(a for a in firsts if isinstance(a, Apply) and a.symbol.mutable)]
        for case in product(*((atom, negation(atom)) for atom in atoms[:_SPLITS])):
            yield [*map(self._translator.term, case)]

    def _is_about_order(self, formula: Term) -> bool:
        """Whether ranks make a hypothesis useless."""
        return bool(symbols := symbols_of(formula)) and symbols <= self._orders

    def _definitions(
        self, users: Sequence[_Prepared], reach: Reach, known: Sequence[_Prepared] = ()
    ) -> list[_Prepared]:
        """Return the definitions that some clauses need, other than the `known` ones."""
        defined, found = self._encoder.definitions, list(users)
        seen = {symbol for one in known for symbol in one.symbols}
        for one in found:
            new = sorted((one.symbols - seen) & defined.keys(), key=str)
            seen.update(new)
            found += (self._prepare(symbol, reach) for symbol in new)
        return found[len(users) :]

    def _prepare(self, subject: Term | Symbol | None, reach: Reach) -> _Prepared:
        """Translate a formula, the definition of a symbol, or for None the laws."""
        if (subject, reach) not in self._prepared:
            if subject is None:
                clauses = self._laws
            elif isinstance(subject, Symbol):
                clauses = self._encoder.definitions[subject]
            else:
                if subject not in self._clauses:
                    self._clauses[subject] = self._encoder.clauses(subject)
                clauses = self._clauses[subject]
            clauses = [one for clause in clauses for one in _with_shifted(_solved(clause), reach)]
            terms = {t for c in clauses for literal in c.literals for t in subterms(literal)}
            positions = [*filter(_is_length, terms)]
            positions += (children(term)[1] for term in terms if is_element(term))
            self._prepared[subject, reach] = _Prepared(
                z3.And([self._translated(c, reach) for c in clauses], self._translator.context),
                frozenset(term.symbol for term in terms if isinstance(term, Apply)),
                frozenset(
                    t for term in terms for t in self._noticed(term, reach) if not bound_in(t)
                ),
                frozenset(t for t in positions if not bound_in(t)),
            )
        return self._prepared[subject, reach]

    # --- what is noticed ----------------------------------------------------------------------

    def _noticed(self, term: Term, reach: Reach) -> Iterator[Term]:
        """Yield what is worth an instance because of one subterm of an obligation."""
        if is_element(term):
            whole, index = children(term)
            yield from (
                (index,)
                if reach == Reach.WIDE or (isinstance(whole, Apply) and whole.symbol.mutable)
                else ()
            )
        elif isinstance(term, Apply) and term.sort == BOOL and term.symbol.kind == "variable":
            yield from (argument for argument in term.arguments if argument.sort == INT)
        elif isinstance(term, Apply) and term.sort == INT:
            stored = term.symbol.mutable or _is_length(term)
            yield from (term, arithmetic("-", term, ONE)) if reach == Reach.WIDE and stored else ()
        elif isinstance(term, Apply | Var) and term.sort != BOOL:
            yield from (term,) if term.sort != INT or reach == Reach.WIDE else ()

    def _notice(self, term: Term) -> Any:
        if term not in self._notices:
            atoms = (noticed(term), _given(term) if term.sort in self._quorums else TRUE)
            self._notices[term] = self._translator.term(conjunction(atoms))
        return self._notices[term]

    # --- triggers -----------------------------------------------------------------------------

    def _translated(self, clause: Clause, reach: Reach) -> Any:
        translate, body = self._translator.term, disjunction(clause.literals)
        variables = bound_in(body)
        if reach < Reach.WIDE:
            body = transform(body, lambda atom: TRUE if self._is_far(atom) else atom)
        if not variables or isinstance(body, Truth):
            return translate(body)
        patterns: list[tuple[Term, ...]] = [(trigger,) for trigger in clause.triggers]
        patterns = patterns or [*islice(self._triggers(clause, variables, reach), _PATTERNS)]
        made = self._new_witnesses(body).difference(*map(symbols_of, patterns[0]))
        return self._translator.clause(variables, body, patterns, _WITNESS if made else 1)

    def _new_witnesses(self, term: Term) -> set[Symbol]:
        """Return the witnesses in a term that an instance may create."""
        return {symbol for symbol in symbols_of(term) & self._encoder.witnesses if symbol.arguments}

    def _is_far(self, atom: Apply) -> bool:
        """Whether an atom notices a witness that is a position, or one of many nodes."""
        subject = atom.arguments[0] if len(atom.arguments) == 1 else atom
        if not isinstance(subject, Apply) or atom != noticed(subject):
            return False
        return subject.sort == INT or (subject.sort in self._roles and bool(subject.arguments))

    def _triggers(
        self, clause: Clause, variables: Sequence[Var], reach: Reach
    ) -> Iterator[tuple[Term, ...]]:
        """Yield sets of terms in which all variables occur."""
        assumed: list[Term] = [*_premises(clause.literals)]
        terms = dict.fromkeys(t for literal in clause.literals for t in subterms(literal))
        reads = [t for t in terms if isinstance(t, Apply) and bound_in(t) and is_pattern(t)]
        reads = [t for t in reads if not self._new_witnesses(t)]
        covered = {variable for atom in assumed for variable in bound_in(atom)}
        choices: list[list[Term]] = []
        for variable in (v for v in variables if v not in covered):
            own = [read for read in reads if variable in read.arguments]
            found: list[Term]
            if variable.sort == INT:
                found = [*filter(is_element, own)] or [read for read in own if read.symbol.mutable]
                if not found or _shift(variable, clause) is None:
                    found.append(noticed(variable))
            else:
                found = [r for r in own if r.symbol.mutable and r.sort != BOOL and r.arguments[1:]]
                if found and reach == Reach.NARROW:  # only the entries that are read anyway
                    assumed.append(noticed(variable))
                else:
                    found.append(noticed(variable))
            choices.append(found)
        # Any two quorums intersect; but if both are witnesses, instantiation does not end.
        quorums = [v for v in variables if v not in covered and v.sort in self._quorums]
        if len(quorums) > 1 or (quorums and reach == Reach.NARROW):
            choices.append([*map(_given, quorums)])
        if reach < Reach.WIDE:  # few proofs need the lists of nodes that are not mentioned
            stored = (r for r in reads if r.symbol.mutable and len(r.arguments) == 1)
            assumed += (read for read in stored if read.sort in self._encoder.lists)
        for choice in product(*choices):
            yield tuple(dict.fromkeys((*assumed, *choice)))


def _solver(tactic: Tactic, seconds: float) -> Any:
    solver = z3.SimpleSolver(ctx=z3.Context())
    solver.set(timeout=max(1, int(seconds * 1000)), rlimit=tactic.budget, random_seed=tactic.seed)
    solver.set("auto_config", False, "mbqi", False, "arith.solver", 2)
    solver.set("qi.lazy_threshold", _DEPTH)
    return solver


def _formulas(question: Question) -> Iterator[Term]:
    """Yield formulas that contradict the hypotheses if the obligation holds."""
    action, names = question.action, Names()
    updates = {update.symbol: update for update in question.updates}

    def apart(variable: Var) -> Var:
        return names.fresh("bound variable", variable.sort)

    def after(atom: Apply) -> Term:
        if (update := updates.get(atom.symbol)) is None:
            return atom
        return rename(update.value, apart, dict(zip(update.formals, atom.arguments, strict=True)))

    if action is not None:
        yield action.guard
        for content in action.contents:
            absent = negation(exists(content.variables, content.formula))
            yield content.formula if content.value else disjunction((content.formula, absent))
    yield from question.assumed
    yield negation(transform(rename(question.goal, apart, {}), after))


def _given(term: Term) -> Term:
    """Return the atom, true like `noticed`, that the obligation itself mentions a term."""
    return Apply(Symbol(f"given {term.sort}", (term.sort,), BOOL, False), (term,))


def _shift(index: Var, clause: Clause) -> Term | None:
    """Return what a clause adds to an index, if it reads something at such a position."""
    for term in (term for literal in clause.literals for term in subterms(literal)):
        for argument in term.arguments if isinstance(term, Apply) else ():
            if isinstance(argument, Arithmetic) and index in bound_in(argument):
                return instantiate(argument, {index: ZERO})
    return None


def _with_shifted(clause: Clause, reach: Reach) -> Iterator[Clause]:
    """Yield a clause about positions `k` and `p + k` as one about `k - p` and a noticed `k`.

    Its instances then make no new positions in logs. A wide reach has the clause itself too.
    """
    matched = {variable for atom in _premises(clause.literals) for variable in bound_in(atom)}
    free = [variable for variable in bound_in(Or(clause.literals)) if variable not in matched]
    is_index = [variable.sort for variable in free] == [INT] and not clause.triggers
    shift = _shift(free[0], clause) if is_index else None
    if shift is not None:
        moved = {free[0]: arithmetic("-", free[0], shift)}
        yield Clause((Not(noticed(free[0])), *(instantiate(x, moved) for x in clause.literals)))
    if shift is None or reach == Reach.WIDE:
        yield clause


def _is_length(term: Term) -> bool:
    return isinstance(term, Apply) and len(term.arguments) == 1 and term == size(*term.arguments)


def _premises(literals: Iterable[Term]) -> Iterator[Apply]:
    for literal in literals:
        atom = literal.operand if isinstance(literal, Not) else None
        if isinstance(atom, Apply) and bound_in(atom) and is_pattern(atom):
            yield atom


def _solved(clause: Clause) -> Clause:
    """Apply the one-point rule, unless that spoils a trigger."""
    matched = {variable for atom in _premises(clause.literals) for variable in bound_in(atom)}
    for literal in () if clause.triggers else clause.literals:
        if isinstance(literal, Not) and isinstance(equation := literal.operand, Equal):
            for side, other in (children(equation), children(equation)[::-1]):
                free = isinstance(side, Var) and bound_in(side) and side not in bound_in(other)
                if free and isinstance(side, Var) and (side not in matched or is_pattern(other)):
                    body = instantiate(disjunction(clause.literals), {side: other})
                    return _solved(Clause(body.operands if isinstance(body, Or) else (body,)))
    return clause
