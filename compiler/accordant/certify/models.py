"""Model-based instantiation: Z3 sees only ground formulas, and gets the instances that it violates.

Instances that make no new terms come first, then those with the oldest terms (Ge and de Moura,
Complete Instantiation for Quantified Formulas in Satisfiability Modulo Theories, 2009).
"""

import time
from collections.abc import Set
from fractions import Fraction
from itertools import islice
from typing import Any, Final

import z3

from accordant.certify.clauses import Clauses, Instance, has_witness
from accordant.certify.joins import Evaluator, Joins, subterms
from accordant.proofcheck import smtlib
from accordant.proofcheck.smtlib import Expr, Signature

_SEEN, _TAKEN, _NEW = 300, 12, 4
"""Violations per model and clause: those looked at, and those added without and with new terms."""

_STEPS: Final = 20_000_000
"""Z3's steps for one model."""

_STEP_SECONDS: Final = 15.0
"""About the longest that those steps take. With less time left, Z3 gets a time limit too."""

_TERM: Final = 10
"""Reading the value of a term costs as much as this many steps of a join."""

_DELAY: Final = 1
"""How much later a law gets a witness, such as a position at which two lists differ."""


class Refinement:
    """One search for instances. A law is only applied to known terms of the `given` functions."""

    def __init__(self, signature: Signature, clauses: Clauses, given: Set[str], seed: int) -> None:
        self._signature, self._clauses = signature, clauses
        self._rules = [clause for clause in clauses.all if clauses.variables(clause.literals)]
        self._delays = {
            clause: _DELAY * (clause.is_law and has_witness(clause.literals))
            for clause in self._rules
        }
        self._solver = z3.SimpleSolver(ctx=z3.Context())
        self._solver.set("random_seed", seed, "rlimit", _STEPS)
        self._solver.set("phase_selection", 0)
        self._parser = z3.ParserContext(self._solver.ctx)
        self._made: dict[Expr, Instance] = {}
        self._labels: list[z3.BoolRef] = []
        self._terms: dict[Expr, tuple[int, str, list[Evaluator] | Evaluator, Any]] = {}
        self._waiting: dict[Expr, int] = {}
        sorts = {
            clauses.sorts[v] for clause in self._rules for v in clauses.variables(clause.literals)
        }
        finite = {**signature.enums, "Bool": ("true", "false"), "Int": ("0",)}
        self._start = sorts
        self._finite = {sort: finite[sort] for sort in sorts & finite.keys()}
        self._others = {
            signature.declare(smtlib.name_of("any", f"{sort}0"), (), sort): ("any", sort, "0")
            for sort in sorted(sorts - finite.keys())
        }
        self._joins = Joins(signature, clauses, given)
        everything = [smtlib.joined("or", clause.literals) for clause in clauses.all]
        used = [*everything, *self._others, *(self._finite[sort][0] for sort in self._finite)]
        self._add(signature.declarations(smtlib.atoms(tuple(used)), ground=True))
        for formula in (one for one in everything if not clauses.variables(one)):
            self._add(f"(assert {smtlib.text(formula)})")
            self._notice(formula, 0)
        for name in self._others:
            self._notice(name, 3)

    def run(self, work: int, until: float) -> list[Instance] | None:
        """Return instances that refute the clauses; None if `work` does not suffice."""
        while self._joins.tables.steps < work and time.monotonic() < until:
            labels = (z3.Ast * len(self._labels))(*(label.ast for label in self._labels))
            solver = self._solver
            if (left := until - time.monotonic()) < _STEP_SECONDS:
                solver.set(timeout=int(max(1.0, 1000 * left)))
            answer = z3.Z3_solver_check_assumptions(
                solver.ctx.ref(), solver.solver, len(labels), labels
            )
            if answer == z3.Z3_L_FALSE:
                made = [*self._made.values()]
                core = sorted(int(label.decl().name()[1:]) for label in solver.unsat_core())
                return [
                    (clause, {v: smtlib.replaced(x, self._others) for v, x in values.items()})
                    for clause, values in (made[number] for number in core)
                ]
            if answer != z3.Z3_L_TRUE:
                break
            self._read(solver.model())
            if not self._refine(work):
                break
        return None

    def _notice(self, formula: Expr, age: int) -> None:
        for term in subterms((formula,)):
            if term not in self._terms:
                self._waiting.setdefault(term, age)

    def _read(self, model: z3.ModelRef) -> None:
        """Fill the tables from a model."""
        tables, context = self._joins.tables, self._solver.ctx.ref()
        self._learn()
        for rows in tables.rows.values():
            rows.clear()
        tables.terms = {sort: {} for sort in self._start}
        for sort, elements in self._finite.items():
            tables.terms[sort] = {self._joins.evaluator(x)({}): (0, x) for x in elements}
        result, values = (z3.Ast * 1)(), dict[int, Any]()
        for term, (age, sort, evaluate, own) in self._terms.items():
            if isinstance(evaluate, list):
                z3.Z3_model_eval(context, model.model, own.ast, True, result)
                if (key := result[0].value) not in values:
                    values[key] = self._value(
                        z3.ExprRef(z3.Ast.from_buffer_copy(result), model.ctx), sort
                    )
                value = values[key][0]
                row = tuple([argument({}) for argument in evaluate])
                tables.rows[term if isinstance(term, str) else str(term[0])][row] = value
            else:
                value = evaluate({})
            best = tables.terms.setdefault(sort, {})
            if value not in best or age < best[value][0]:
                best[value] = age, term
        tables.steps += _TERM * len(self._terms)

    def _value(self, value: z3.ExprRef, sort: str) -> tuple[Any, z3.ExprRef]:
        """Return a value of the model as Python's, and what keeps its address in use."""
        if sort == "Int" or sort in self._signature.orders:
            number = Fraction(z3.Z3_get_numeral_string(value.ctx.ref(), value.ast))
            return int(number) if number.denominator == 1 else number, value
        name = value.decl().name()
        return name == "true" if sort == "Bool" else f"|{name}|", value

    def _learn(self) -> None:
        """Add the waiting terms that can be arguments: applications, and arithmetic."""
        signature, applied = self._signature, list[Expr]()
        for term, age in self._waiting.items():
            head, *arguments = (term,) if isinstance(term, str) else term
            if head in signature.functions and head not in signature.orders.values():
                sorts, result = signature.functions[str(head)]
                for argument, sort in zip(arguments, sorts, strict=True):
                    if argument not in self._terms and sort != "Bool":
                        self._terms[argument] = age, sort, self._joins.evaluator(argument), None
                self._terms[term] = age, result, [*map(self._joins.evaluator, arguments)], None
                applied.append(term)
        self._waiting.clear()
        # Z3's parser is much faster than building terms through its binding.
        parsed = self._parser.from_string(
            "".join(f"(assert (= {text} {text}))" for text in map(smtlib.text, applied))
        )
        for term, equation in zip(applied, parsed, strict=True):
            self._terms[term] = (*self._terms[term][:3], equation.arg(0))

    def _add(self, commands: str) -> None:
        for formula in self._parser.from_string(commands):
            z3.Z3_solver_assert(formula.ctx.ref(), self._solver.solver, formula.ast)

    def _refine(self, work: int) -> bool:
        """Add some violated instances; return whether there were any."""
        terms, sorts = self._joins.tables.terms, self._clauses.sorts
        found: list[tuple[int, int, Expr, Instance]] = []
        for clause in self._rules:
            own = []
            for values, new in islice(self._joins.violations(clause), _SEEN):
                best = {v: terms[sorts[v]][value] for v, value in values.items()}
                ages = [age for age, _ in best.values()]
                turn = new * (1 + max(ages) + self._delays[clause])
                own.append((turn, sum(ages), max(ages), best))
            own.sort(key=lambda one: one[:2])
            room = _TAKEN * _NEW
            for turn, _, age, best in own:
                chosen = {variable: term for variable, (_, term) in best.items()}
                formula = smtlib.replaced(smtlib.joined("or", clause.literals), chosen)
                if formula not in self._made:
                    found.append((turn, age, formula, (clause, chosen)))
                    if (room := room - (_TAKEN if turn else _NEW)) <= 0:
                        break
            if self._joins.tables.steps > work:
                return False
        first = max(1, min((one[0] for one in found), default=0))
        for turn, age, formula, instance in found:
            if turn <= first and formula not in self._made:
                label = f"i{len(self._made)}"
                self._made[formula] = instance
                text = f"(declare-const {label} Bool)(assert (=> {label} {smtlib.text(formula)}))"
                self._add(text)
                self._labels.append(z3.Bool(label, self._solver.ctx))
                self._notice(formula, age + 1)
        return bool(found)
