"""A claim about a model: the nodes that it relies on, its fixed values, and what may block."""

from collections.abc import Sequence

from accordant.model.answers import answers_in, may_decline
from accordant.model.formulas import forms
from accordant.model.liveness.fresh import always_met
from accordant.model.liveness.symbols import Rows
from accordant.model.system import Action, Crashed, Eventuality, Model, Received, Recovered, Started
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Sort,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    negation,
)


class Context:
    """What all kinds of event have in common. `constants` stand for the claim's variables."""

    def __init__(self, model: Model, claim: Eventuality, constants: Sequence[Term]) -> None:
        self.model = model
        self.claim = claim
        self.constants = constants
        self.actions = [action for action in model.actions if not action.raises]
        self.nodes_stay_down = model.lacks_recovery(claim)
        self.new_variable = forms.numbered("hidden ")

    # --- nodes ---

    def in_phase(self, node: Term, phase: str) -> Term:
        """Return that a node is in a phase. The nodes of a role without phases are always up."""
        for symbol in self.model.symbols:
            if symbol.kind == "phase" and symbol.arguments == (node.sort,):
                return equal(Apply(symbol, (node,)), Element(phase, symbol.result))
        return TRUE if phase == "Up" else FALSE

    def has_stopped(self, node: Term) -> Term:
        """Return that a node is down for good, in a tail.

        After `without recover` every node that is down in the tail counts as stopped. Finitely
        many crashes allow finitely many recoveries, so the tail still has none.
        """
        triggers = [action.trigger for action in self.actions if action.node.sort == node.sort]
        stays_down = self.nodes_stay_down and Recovered() in triggers
        if stays_down or Crashed(stops=True) in triggers:
            return self.in_phase(node, "Down")
        return FALSE

    def is_correct(self, node: Term) -> Term:
        """Return that fairness applies to a node, while it is up."""
        if node.sort.name in self.claim.without:
            return FALSE
        faulty = (one.faulty for one in self.model.byzantine if one.role == node.sort)
        return conjunction(negation(Apply(symbol, (node,))) for symbol in faulty)

    def runs(self, node: Term) -> Term:
        """Return that a node is correct and up."""
        return conjunction((self.is_correct(node), self.in_phase(node, "Up")))

    def is_gone(self, node: Term) -> Term:
        """Return that a node is correct and has stopped, so that it sends nothing any more."""
        return conjunction((self.is_correct(node), self.has_stopped(node)))

    def all_started(self) -> Term:
        """Return that each correct node is up or has stopped, unless its start may wait."""
        starts = [a for a in self.actions if isinstance(a.trigger, Started | Recovered)]
        found = []
        for role, _ in self.model.role_sorts():
            if any(action.node.sort == role and self.may_wait(action) for action in starts):
                continue
            node = Var("a node", role)
            started = disjunction((self.in_phase(node, "Up"), self.has_stopped(node)))
            found.append(forall((node,), implication(self.is_correct(node), started)))
        return conjunction(found)

    # --- values ---

    def is_finite(self, sort: Sort) -> bool:
        """Whether a sort has finitely many values in every cluster."""
        return sort == BOOL or sort in self.model.enums or sort in dict(self.model.role_sorts())

    def is_fixed(self, value: Term, settled: Sequence[Rows] = ()) -> Term:
        """Return that a value is in a finite set which is the same throughout the tail.

        These are the values of finite types, of the claim's variables, and in the `settled` sets.

        Fairness delivers a lossy message only if that same message is sent infinitely often. A node
        that sends `Ask(round)` with ever higher rounds may have each of them lost. But if
        infinitely many sends take their fields from a finite set, some message recurs.
        """
        if self.is_finite(value.sort):
            return TRUE
        cases = [equal(value, one) for one in self.constants if one.sort == value.sort]
        for row, formula in settled:
            for column in row:
                if column.sort == value.sort:
                    inside = exists([other for other in row if other != column], formula)
                    cases.append(forms.rename(inside, self.new_variable, {column: value}))
        return disjunction(cases)

    # --- handlers ---

    def has_assume(self, action: Action) -> bool:
        """Whether a handler assumes something that may be false. There always is a fresh value."""
        return action.assumption != always_met(self.model, action)

    def may_wait(self, action: Action) -> bool:
        """Whether an `assume` or an answer can keep a handler from taking its event."""
        return self.has_assume(action) or may_decline(action)

    def needs_answer(self, action: Action) -> bool:
        """Whether its guard or an `assume` depends on an answer, which may always be the same.

        The exception is the `assume` of a message on a stable network. The message takes no time,
        so it stays in flight only if the `assume` is false of every answer.
        """
        if may_decline(action):
            return True
        if self.claim.stable and isinstance(action.trigger, Received):
            return False
        return not answers_in(action, action.assumption).issubset(self.model.draws)

    def why_waits(self, action: Action) -> str:
        """Return in the words of the spec why a handler `may_wait`."""
        handler = f"the handler in line {action.span.line}" if action.span else action.name
        deciding = {name for taker in action.takers for name in answers_in(taker, taker.guard)}
        if deciding:
            return f"a condition of {handler} depends on {self._written(action, min(deciding))}"
        if self.needs_answer(action):
            name = min(answers_in(action, action.assumption) - set(self.model.draws))
            return f"an `assume` of {handler} depends on {self._written(action, name)}"
        return f"{handler} has an `assume`"

    def _written(self, action: Action, question: str) -> str:
        if question not in self.model.fresh_questions:
            return f"the answer to `ask {question}`"
        choice = next(one for one in action.choices if one.name == question)
        return f"the value of `fresh {choice.variables[0].sort}`"
