"""A quick attempt at an obligation for which a few sufficient hypotheses are probably known.

Inference has thousands of them, and most are easy. So all share one Z3 context and its translated
formulas, and Z3 instantiates the quantifiers itself, within a small count of its own steps.
Functions are functions again, as in `rules`; orders keep their axioms.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import z3

from accordant.deadline import spend
from accordant.model.term import FALSE, Term
from accordant.prove.allocator import keep_memory
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.rules import Signature
from accordant.prove.translate import Translator

_BUDGET = 20_000
"""Steps of the solver for one attempt."""


class Quick:
    """Tries tasks without integers, lists or maps."""

    def __init__(self, signature: Signature) -> None:
        keep_memory()
        self._signature, self._translator = signature, Translator(signature.members)
        self._formulas: dict[Term, Any] = {}
        self._hypotheses: dict[str, tuple[Any, Any]] = {}
        self._solver = self._new_solver()

    def _new_solver(self) -> Any:
        solver = z3.SimpleSolver(ctx=self._translator.context)
        solver.set("rlimit", _BUDGET, "auto_config", False)
        return solver

    def core(self, task: Task, hypotheses: Iterable[Hypothesis]) -> frozenset[str] | None:
        """Return the digests of hypotheses that prove a task; None if no proof is soon found."""
        if FALSE in task.formulas:
            return frozenset()
        solver, context = self._solver, self._translator.context.ref()
        given = [*map(self._hypothesis, hypotheses)]
        solver.push()
        try:
            for formula in (*map(self._formula, task.formulas), *(one for _, one in given)):
                z3.Z3_solver_assert(context, solver.solver, formula.as_ast())
            atoms = (z3.Ast * len(given))(*(atom.as_ast() for atom, _ in given))
            answer = z3.Z3_solver_check_assumptions(context, solver.solver, len(given), atoms)
            spend(0.01 if answer == z3.Z3_L_UNDEF else 3e-3)
            if answer == z3.Z3_L_UNDEF:  # a solver that was cut short can crash in a later check
                self._solver = self._new_solver()
            if answer != z3.Z3_L_FALSE:
                return None
            return frozenset(atom.decl().name() for atom in solver.unsat_core())
        finally:
            solver.pop()

    def _formula(self, formula: Term) -> Any:
        if formula not in self._formulas:
            self._formulas[formula] = self._translator.term(self._signature.rule(formula).body)
        return self._formulas[formula]

    def _hypothesis(self, hypothesis: Hypothesis) -> tuple[Any, Any]:
        """Return an atom that is named after a hypothesis, and that it implies the hypothesis."""
        if hypothesis.digest not in self._hypotheses:
            atom = z3.Bool(hypothesis.digest, self._translator.context)
            formula = z3.Implies(atom, self._formula(hypothesis.formula))
            self._hypotheses[hypothesis.digest] = atom, formula
        return self._hypotheses[hypothesis.digest]
