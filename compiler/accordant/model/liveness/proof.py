"""The state of a proof between two of its steps, and the obligations that it has collected.

Each obligation is a *probe*: an action that changes nothing, whose guard has all that is known, and
which asserts the goal. For `shrinks v: Voter where v not in c.votes`, each handler that changes
`votes` gets a probe with its own guard. That asserts that a voter who is missing after the step was
missing before. The prover treats a probe like any action with an `assert`, so it can use the spec's
invariants there.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from msgspec import structs

from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.model.fairness import Fairness
from accordant.model.formulas.forms import rename
from accordant.model.liveness.finite_sets import FiniteSets
from accordant.model.liveness.step import Step, contents_of
from accordant.model.liveness.symbols import Rows
from accordant.model.system import Action, Assertion, Eventuality, Forged, Model, ProofStep
from accordant.model.term import BOOL, Apply, Symbol, Term, Var, conjunction, equivalence, forall

EVENT = ", event"
"""Marks the actions that show of a `never` that its event is neither taken nor postponed.

Of an `every`, they show that its set loses an element."""

HELD_UP = ", no message is held up"
"""Marks the obligation by which the first step that needs time to pass shows `unblocked`."""


@dataclass(frozen=True)
class Proof:
    """What is known of the tail if the `obligations` hold. Each rule returns a new state."""

    model: Model
    claim: Eventuality
    fairness: Fairness
    finite_sets: FiniteSets
    new_variable: Callable[[Var], Var]
    """Returns a variable whose name has not been used."""
    uses_recurs: bool
    """Whether the steps of the tail use `Messages.recurs`, and so depend on `settled`."""

    constants: Mapping[Var, Apply]
    """The constants that stand for the variables of the claim and of each `choose`."""
    tail: Sequence[Step]
    """Every step of the tail is one of these."""
    first: tuple[Term, ...]
    """These hold in the first state of the tail."""
    restart: Term
    """This holds again and again, so a shorter tail can begin with it."""
    holds: tuple[Term, ...] = ()
    """These hold in every state of the tail."""
    holds_after: tuple[Term, ...] = ()
    """Those of `holds` that are worth stating of the state after a step too."""
    settled: tuple[Rows, ...] = ()
    """Finite sets that no step of the tail changes."""
    ended: frozenset[str] = frozenset()
    """Causes that bring about nothing late in an endless instant."""
    drained: tuple[Rows, ...] = ()
    """Sets that are constant late in an endless instant."""
    obligations: tuple[Action, ...] = ()
    """Actions that change nothing, and assert what has to be shown."""

    def closed(self, formula: Term) -> Term:
        """Put in the constants, and name bound variables so that they capture no parameter."""
        return rename(formula, self.new_variable, self.constants)

    def knowing(self, *formulas: Term) -> Proof:
        """Return the proof in which formulas hold throughout the tail."""
        return replace(self, holds=(*self.holds, *formulas))

    def knowing_also_after(self, *formulas: Term) -> Proof:
        """Return the same, and state the formulas of the state after each step too."""
        return replace(self.knowing(*formulas), holds_after=(*self.holds_after, *formulas))

    def shortened(self) -> Proof:
        """Return the proof for a tail that begins later, so that `first` no longer holds."""
        return replace(self, first=(self.restart,))

    def show_in_state(self, name: str, given: Iterable[Term], goal: Term, case: str = "") -> Proof:
        """Add the obligation that a goal holds in each state of the tail in which `given` do."""
        obligation = Action(
            name=f"one state ({name}{case})",
            role="",
            handler="",
            node=Var("self", BOOL),
            trigger=Forged("", BOOL, None, ()),
            choices=(),
            contents=(),
            parameters=(),
            guard=conjunction((*self.holds, *given)),
            updates=(),
            assertions=(Assertion(name, goal),),
            is_probe=True,
        )
        return replace(self, obligations=(*self.obligations, obligation))

    def show_in_step(
        self, name: str, step: Step, goal: Term, case: str = "", constant: Sequence[Rows] = ()
    ) -> Proof:
        """Add the obligation that a goal holds wherever the tail takes a step.

        The step is known to keep the `settled` sets, and the `constant` ones.
        """
        action = step.action
        after = (step.after(formula) for formula in self.holds_after if step.changes(formula))
        unchanged = (
            forall(row, equivalence(step.after(formula), formula))
            for row, formula in (*self.settled, *constant)
            if step.changes(formula)
        )
        guard = conjunction((action.guard, *contents_of(action), *self.holds, *after, *unchanged))
        obligation = structs.replace(
            action,
            name=f"{action.name} ({name}{case})",
            contents=(),
            guard=guard,
            updates=(),
            assertions=(Assertion(name, goal),),
            is_probe=True,
        )
        return replace(self, obligations=(*self.obligations, obligation))


def constants_for(variables: Iterable[Var]) -> dict[Var, Apply]:
    """Return a new constant for each variable."""
    return {v: Apply(Symbol(f"the {v.name}", (), v.sort, mutable=False), ()) for v in variables}


def wrong_form(step: ProofStep, message: str, help_: str) -> SpecError:
    """Return the error for a step to which its rule does not apply."""
    return SpecError((Diagnostic(Code.BAD_PROOF, message, step.span, help_),))
