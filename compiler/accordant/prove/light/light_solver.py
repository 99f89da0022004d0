"""Z3 on the texts of the light encoding.

Each query has a budget that counts Z3's steps. Unlike in `engines`, the queries of one model share
a context, so that each text is parsed once. They also share a solver, since setting one up takes as
long as a usual proof. A query asserts all of its formulas in a scope of its own, so none of them
outlasts it.

Whether a proof is found may depend on the queries before it. The same run still gives the same
answers, and a failure here only passes an obligation on to the other engines.
"""

from collections.abc import Sequence
from typing import Any, Final, Literal, NamedTuple

import z3

from accordant.deadline import spend
from accordant.prove.light.allocator import keep_memory

_QUERY_WORK: Final = 0.002
_STEP_WORK: Final = 1e-6
"""The work of a query, and of each of Z3's steps in it."""

_LONGEST: Final = 1e6
"""The seconds for a query that has no time limit."""


class Answer(NamedTuple):
    """Only `unsat` is a proof. Its `core` has the positions of the hypotheses that it uses.

    `saturated`: E-matching has made all instances that it can, and has found no contradiction.
    """

    status: Literal["unsat", "sat", "saturated", "unknown"]
    core: tuple[int, ...] = ()
    steps: int = 0


class LightSolver:
    """Answers queries over a growing list of declarations."""

    def __init__(self, declarations: Sequence[str], seed: int = 0) -> None:
        keep_memory()
        self._seed = seed
        self._declarations = declarations
        self._declared = 0
        self._context = z3.Context()
        self._parser = z3.ParserContext(self._context)
        self._formulas: dict[str, Any] = {}
        self._switched: dict[str, tuple[Any, Any]] = {}
        self._steps = 0
        self._idle: Any = None
        """The solver of the last query, without assertions; None if it is not to be used again."""

    def check(
        self,
        facts: Sequence[str],
        hypotheses: Sequence[str],
        steps: int,
        seconds: float,
        *,
        model_based: bool,
    ) -> Answer:
        """Decide whether some formulas are satisfiable, by E-matching or also `model_based`."""
        # Model-based instantiation keeps state of its own, and takes long anyway.
        solver = None if model_based else self._idle
        if solver is None:
            solver = z3.SimpleSolver(ctx=self._context)
            solver.set("random_seed", self._seed)
        milliseconds = max(1, int(1000 * min(seconds, _LONGEST)))
        solver.set("rlimit", steps, "timeout", milliseconds, "mbqi", model_based)
        if model_based:
            return self._answer(solver, facts, hypotheses, steps)
        self._idle = None  # an exception would leave the scope open
        solver.push()
        answer = self._answer(solver, facts, hypotheses, steps)
        if answer.status != "unknown":  # we do not rely on a solver that was interrupted
            solver.pop()
            self._idle = solver
        return answer

    def _answer(
        self, solver: Any, facts: Sequence[str], hypotheses: Sequence[str], steps: int
    ) -> Answer:
        context = self._context.ref()
        switched = [self._with_switch(text) for text in hypotheses]
        for formula in (*map(self._formula, facts), *(implied for _, implied in switched)):
            z3.Z3_solver_assert(context, solver.solver, formula.as_ast())
        switches = (z3.Ast * len(switched))(*(switch.as_ast() for switch, _ in switched))
        answer = z3.Z3_solver_check_assumptions(context, solver.solver, len(switched), switches)
        count = solver.statistics().get_key_value("rlimit count")  # that of the whole context
        taken, self._steps = min(steps, abs(count - self._steps)), count
        spend(_QUERY_WORK + _STEP_WORK * taken)
        if answer == z3.Z3_L_FALSE and not switched:
            return Answer("unsat", (), taken)
        if answer == z3.Z3_L_FALSE:
            core = {switch.get_id() for switch in solver.unsat_core()}
            used = (n for n, (switch, _) in enumerate(switched) if switch.get_id() in core)
            return Answer("unsat", tuple(used), taken)
        if answer == z3.Z3_L_TRUE:
            return Answer("sat")
        return Answer("saturated" if "incomplete" in solver.reason_unknown() else "unknown")

    def _formula(self, text: str) -> Any:
        if text not in self._formulas:
            commands = [*self._declarations[self._declared :], f"(assert {text})"]
            self._declared = len(self._declarations)
            (self._formulas[text],) = self._parser.from_string("\n".join(commands))
        return self._formulas[text]

    def _with_switch(self, text: str) -> tuple[Any, Any]:
        """Return a constant that stands for a hypothesis in cores, and that it implies it."""
        if text not in self._switched:
            switch = z3.Bool(f"switch {len(self._switched)}", self._context)
            self._switched[text] = switch, z3.Implies(switch, self._formula(text))
        return self._switched[text]
