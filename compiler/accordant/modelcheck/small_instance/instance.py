"""One instance: its circuit, its constants, its initial state, and any state.

Every solution is a state of the model, in which each term has the value that `states` gives it. The
converse fails, since tables and lists are short. So that there is no solution proves nothing.
"""

from functools import cached_property

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, with_ranges
from accordant.finite.steps import initial_structure
from accordant.model.formulas.tags import padding_axioms, padding_invariants
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
)
from accordant.modelcheck.circuits import TRUE_LITERAL
from accordant.modelcheck.sizes import Scope
from accordant.modelcheck.small_instance.grounding import Grounding
from accordant.modelcheck.small_instance.states import Change, State, Updated
from accordant.modelcheck.small_instance.tables import AnyState, Constants


class Instance(Grounding):
    """A grounding with its `constants` and its `initial` state."""

    def __init__(self, model: Model, scope: Scope, rows: int, deadline: Deadline) -> None:
        super().__init__(model, scope, rows, deadline)
        self.constants = Constants(self)
        changes = (Change(TRUE_LITERAL, update, {}) for update in model.initial)
        self.initial: State = Updated(self.constants, changes)
        axioms = (
            self.constants.holds(one.formula) for one in (*model.axioms, *padding_axioms(model))
        )
        self.circuit.require([literal] for literal in (*axioms, *self.constants.constraints()))

    @cached_property
    def any_state(self) -> AnyState:
        """A state with unknown tables. It has the form that all reachable states have."""
        state = AnyState(self.constants, self.initial)
        formulas = [invariant.formula for invariant in padding_invariants(self.model)]
        formulas += (f for _, f in (self.model.clocks.invariants() if self.model.clocks else ()))
        # A model may have been cut down to some of the variables in its layouts.
        own = (one for one in formulas if self.parts_of(one)[1].issubset(self.model.symbols))
        self.circuit.require([[state.holds(formula)] for formula in own])
        return state

    def solution(self, state: State) -> Structure:
        """Return the `initial` state or `any_state`, as it is in the circuit's last solution."""
        named = with_ranges(
            self.model, {s: c for s, c in self.values.carriers.items() if s != BOOL}
        )
        constants = self.constants.solution(Structure(named, {}, self.constants.defaults()))
        initial = initial_structure(self.model, constants)
        return state.solution(initial) if isinstance(state, AnyState) else initial
