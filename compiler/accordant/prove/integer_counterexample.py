"""The questions of `counterexample` for a model with integers, which Z3 answers.

The other sorts are small, as there. Integers are unbounded and sums exact, so an answer is a real
counterexample to induction, which a model of the prover's abstraction of sums need not be.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from accordant.deadline import Deadline, OutOfTime
from accordant.model.system import Property
from accordant.model.term import Term
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic_clocks import round_clocks
from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling
from accordant.modelcheck.replay import ReplayError, take
from accordant.verdict import Counterexample, Obligation


class IntegerQuestion:
    """One obligation in one unrolling, which is from the initial state if the obligation is."""

    def __init__(
        self,
        unrolling: SymbolicUnrolling,
        obligation: Obligation,
        goal: Term,
        hypotheses: Iterable[Property],
    ) -> None:
        self._unrolling, self._obligation = unrolling, obligation
        first = unrolling.first
        if obligation.action is None:
            self._assumptions = [-first.closed(goal)]
            return
        layer = unrolling.layer(0)
        self._assumptions = [
            *(first.closed(hypothesis.formula) for hypothesis in hypotheses),
            layer.fires[obligation.action.name],
            -layer.after.closed(goal)
            if obligation.kind == "preserved"
            else layer.fails(obligation.name),
        ]

    def solve(self, further: Sequence[Literal], deadline: Deadline) -> bool:
        """Return whether there is a counterexample in which `further` literals hold too."""
        return self._unrolling.circuit.solve([*self._assumptions, *further], deadline)

    def minimised(self, deadline: Deadline) -> Counterexample:
        """Return a counterexample that is near the initial state and has small integers."""
        unrolling, kept = self._unrolling, list(self._assumptions)
        circuit, first = unrolling.circuit, unrolling.first
        if self._obligation.action is None:
            with suppress(OutOfTime):
                round_clocks(unrolling, (), kept, deadline)
                circuit.shrink(kept, first.unknowns, deadline)
            return Counterexample(first.solution(), None, None)
        layer, unrolling.deadline = unrolling.layer(0), deadline
        with suppress(OutOfTime):
            initial = unrolling.rigid.initial()
            wishes = [
                first.same(symbol.result, cell, initial.cell(symbol, row))
                for symbol in first.model.symbols
                if symbol.mutable
                for row, cell in first.free_cells(symbol).items()
            ]
            circuit.prefer(kept, wishes, deadline)
            round_clocks(unrolling, (layer,), kept, deadline)
            circuit.shrink(kept, (*layer.unknowns(), *first.unknowns), deadline)
        before, proposed = first.solution(), layer.step()
        taken = None if proposed is None else take(first.model, before, proposed)
        if taken is None:
            raise ReplayError(f"{self._obligation.action.name} is not enabled in the evaluator")
        step, after = taken
        return Counterexample(before, step, after if self._obligation.kind == "preserved" else None)
