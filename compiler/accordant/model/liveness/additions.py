"""Steps that are added to a written proof, so that it need not speak of answers under way.

A call runs, and later its answer resumes the task. A written step says where tasks wait and what
their locals are. The added steps say what follows for the states in between.

Nothing here is trusted. `extended` changes only the `proof` of a claim, and the rule in
`liveness_rule.py` is sound for any steps without stray variables. So a wrong step makes an
obligation fail, like a written one. `pipeline/proof/liveness/` chooses the additions.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from accordant.model.added_steps import Addition
from accordant.model.fairness import Fairness
from accordant.model.formulas.forms import numbered, rename
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.liveness.proof import wrong_form
from accordant.model.liveness.rules import alternatives
from accordant.model.liveness.step import Step, contents_of
from accordant.model.system import Eventuality, Model, ProofStep
from accordant.model.term import (
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
)


class Extended(NamedTuple):
    """A `claim` with a longer proof. Each step has an origin.

    That is its number in the written proof, or an addition, or None for a lemma.
    """

    claim: Eventuality
    origins: tuple[int | Addition | None, ...]


def extended(
    model: Model, claim: Eventuality, additions: Sequence[Addition], lemmas: Sequence[Term] = ()
) -> Extended:
    """Return a claim with added steps, and an `inductive` for each lemma.

    Raises `LookupError` if an addition does not fit the proof, and `SpecError` for a wrong form.
    """
    steps: list[tuple[int | Addition | None, ProofStep]] = []
    builder = _Builder(model, claim)
    added = [(one, builder.step(one)) for one in additions]
    for number, written in enumerate(claim.proof, 1):
        own = [pair for pair in added if _position(claim, pair[0]) == number]
        steps += (pair for pair in own if pair[0].kind == "dead end")
        steps += (pair for pair in own if pair[0].kind not in ("dead end", "last set"))
        steps.append((number, written))
        steps += (pair for pair in own if pair[0].kind == "last set")
    steps += ((None, ProofStep("inductive", (), lemma, claim.proof[0].span)) for lemma in lemmas)
    proof = tuple(step for _, step in steps)
    _check_variables(claim, proof)
    return Extended(replace(claim, proof=proof), tuple(origin for origin, _ in steps))


def _position(claim: Eventuality, addition: Addition) -> int:
    """Return the number of the written step next to which an addition stands.

    Consecutive `always` or `every` steps belong together, so no other kind may come between them.
    """
    number = addition.step
    kind = claim.proof[number - 1].kind
    stays_outside = kind == "every" or (kind == "always" and addition.kind == "dead end")
    if stays_outside and addition.kind not in ("earlier set", "last set"):
        while number > 1 and claim.proof[number - 2].kind == kind:
            number -= 1
    return number


def _check_variables(claim: Eventuality, proof: Sequence[ProofStep]) -> None:
    """Raise `SpecError` unless each variable of a step is bound, as in any written proof."""
    bound = set(claim.variables)
    for step in proof:
        if not free_variables(step.formula) <= bound.union(step.variables):
            raise wrong_form(step, "an added step has an unbound variable", "remove the addition")
        if step.kind == "choose":
            bound.update(step.variables)


def contradictions(claim: Eventuality, number: int) -> list[int]:
    """Return the earlier steps that no action of the tail can break, and 0 for the goal."""
    earlier = enumerate(claim.proof[: number - 1], 1)
    found = [one for one, step in earlier if step.kind in ("never", "shrinks")]
    return found if claim.always else [0, *found]


class _Builder:
    """Makes the added steps. Meanwhile all variables have names that no action's parameter has."""

    def __init__(self, model: Model, claim: Eventuality) -> None:
        self._claim = claim
        self._fairness = Fairness(model, claim, ())
        self._new = numbered("added ")
        chosen = (v for step in claim.proof if step.kind == "choose" for v in step.variables)
        self._names = {variable: self._new(variable) for variable in (*claim.variables, *chosen)}

    def step(self, addition: Addition) -> ProofStep:
        """Return the step for an addition."""
        if not (1 <= addition.step <= len(self._claim.proof) and addition.answers):
            raise LookupError(f"step {addition.step}")
        written = self._claim.proof[addition.step - 1]
        if addition.kind == "dead end":
            made = self._dead_end(written, addition)
        elif addition.kind in ("earlier set", "last set"):
            made = self._continuing(written, addition)
        else:
            made = self._precondition(written, addition)
        names = {new: old for old, new in self._names.items()}
        return replace(made, formula=rename(made.formula, numbered("part "), names))

    def _answer(self, name: str, *, in_tail: bool) -> Step:
        steps = self._fairness.tail if in_tail else self._fairness.steps
        return {step.action.name: step for step in steps}[name]

    def _possible(self, answer: Step, *conditions: Term) -> Term:
        """Return that an answer is under way, whose delivery would meet some conditions."""
        action = answer.action
        parts = action.guard, *contents_of(action), *conditions
        return rename(exists_conjunction(action.parameters, parts), self._new, {})

    def _precondition(self, written: ProofStep, addition: Addition) -> ProofStep:
        kind = written.kind if written.kind in ("inductive", "meanwhile") else "always"
        excused = []
        if addition.kind == "invariant":
            kind = "inductive"
            excused = contradictions(self._claim, addition.step)
        elif kind == "meanwhile" and not self._claim.always:
            excused = [0]
        first, *others = (self._answer(one, in_tail=kind == "always") for one in addition.answers)
        allowed = (negation(broken) for one in excused for broken in self._broken(first, one))
        formula = negation(self._possible(first, self._breaks(first, written), *allowed))
        for other in others:
            formula = negation(self._possible(other, negation(other.after(formula))))
        return ProofStep(kind, (), formula, written.span)

    def _dead_end(self, written: ProofStep, addition: Addition) -> ProofStep:
        answer = self._answer(addition.answers[0], in_tail=True)
        broken = disjunction(self._broken(answer, addition.breaks))
        return ProofStep("never", (), self._possible(answer, broken), written.span)

    def _continuing(self, written: ProofStep, addition: Addition) -> ProofStep:
        answer = self._answer(addition.answers[0], in_tail=True)
        (call,) = self._fairness.events.calls.taken_by(answer.action)
        task = call.arguments
        row = tuple(self._new(Var("", column.sort)) for column in task)
        causes = disjunction(when for _, when in self._fairness.time.caused_by(answer.action))
        formula = self._possible(answer, *map(equal, task, row), causes)
        return ProofStep("every", row, formula, written.span, written.name)

    def _renamed(self, written: ProofStep) -> tuple[tuple[Var, ...], Term]:
        row = tuple(map(self._new, written.variables))
        names = self._names | dict(zip(written.variables, row, strict=True))
        return row, rename(written.formula, self._new, names)

    def _breaks(self, answer: Step, written: ProofStep) -> Term:
        """Return that an answer makes an obligation of a written step fail."""
        row, formula = self._renamed(written)
        if written.kind in ("shrinks", "every"):
            return exists(row, conjunction((answer.after(formula), negation(formula))))
        if written.kind != "never":
            return negation(answer.after(formula))
        events = self._fairness.events
        cases = []
        for row, parts in alternatives(formula, events.calls.event_of):
            waiting = conjunction(parts)
            calls = [call for call in map(events.calls.event_of, parts) if call is not None]
            ends = disjunction((*map(answer.takes, calls), negation(answer.after(waiting))))
            cases.append(exists(row, conjunction((waiting, *map(events.awaited, calls), ends))))
        return disjunction(cases)

    def _broken(self, answer: Step, number: int) -> Iterator[Term]:
        """Yield that an answer breaks one of the `contradictions`, if it can."""
        if number == 0:
            goal = rename(self._claim.after, self._new, self._names)
            if answer.changes(goal):
                yield answer.after(goal)
            return
        written = self._claim.proof[number - 1]
        row, formula = self._renamed(written)
        if answer.changes(formula):
            after = answer.after(formula)
            is_set = written.kind == "shrinks"
            yield exists(row, conjunction((formula, negation(after)))) if is_set else after
