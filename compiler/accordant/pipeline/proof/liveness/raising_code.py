"""The assertions that a liveness claim relies on, if `--only` has left them out.

In the model a step goes on past an assertion that fails, whereas generated code raises there. So a
claim may hold in the model, although the running node never gets to its goal. Any handler that
raises stops its node. So a claim passes only if the assertions are proved in all roles that can
affect it.
"""

from collections.abc import Callable, Set
from functools import cached_property

from msgspec.structs import replace

from accordant.model.claims import assertions_of, assertions_of_code
from accordant.model.liveness.found_steps import without_outlines
from accordant.model.system import Eventuality, Possibility, Property
from accordant.modelcheck.bugs import EARLY_STEPS, work_of_steps
from accordant.modelcheck.executions import confirmed
from accordant.modelcheck.exercise import influence_on
from accordant.pipeline.proof.obligations import Induction
from accordant.prove.hypotheses import work_of
from accordant.report.text.instances import a_few
from accordant.verdict import Cause, Finding, Possible, PropertyResult, Proved, Report, Unknown


class LeftOut:
    """The assertions of code that are not `covered`. Nothing is tried until it is asked for.

    `was_needed`: whether a claim has held that relies on them.
    """

    def __init__(
        self, induction: Induction, covered: Set[str], verify: Callable[[Set[str]], Report]
    ) -> None:
        """`verify` proves some assertions with their dependencies."""
        self._verify = verify
        self._induction = induction
        self._model = induction.model
        self._covered = covered
        self.was_needed = False

    def checked(self, claim: Eventuality | Possibility, held: Possible) -> Possible | Unknown:
        """Return the verdict on a claim that has `held` in the model."""
        self.was_needed = True
        mattering = influence_on(self._model, claim).actions
        roles = {action.role for action in self._model.actions if action.name in mattering}
        actions = (action for action in self._model.actions if action.role in roles)
        asserted = dict.fromkeys(one.name for action in actions for one in action.assertions)
        if not (names := [name for name in asserted if name in self._unproved]):
            return held
        reason = f"its code raises unless {a_few([f'`{name}`' for name in names])} "
        reason += f"{'hold' if names[1:] else 'holds'}, which is not proved"
        options = tuple(word for name in (claim.name, *names) for word in ("--only", name))
        return Unknown(reason, options, held=held, cause=Cause.MAY_RAISE)

    @cached_property
    def refuted(self) -> tuple[PropertyResult, ...]:
        """The assertions that a brief search violates."""
        if not self._unproved:
            return ()
        search = self._induction.search
        found = search.find([*self._unproved], work_of_steps(EARLY_STEPS), EARLY_STEPS)
        if found is None:
            return ()
        shown = confirmed(self._model, search.shown(found))
        return (PropertyResult(self._unproved[shown.name], "refuted", shown),)

    @property
    def notes(self) -> tuple[Finding, ...]:
        """A note on each assertion that is neither proved nor refuted."""
        refuted = {result.property.name for result in self.refuted}
        return tuple(
            Finding("note", "assumed_assertion", name, _assumed(name), one.span)
            for name, one in self._unproved.items()
            if name not in refuted
        )

    @cached_property
    def _unproved(self) -> dict[str, Property]:
        """The assertions that are proved neither by themselves, nor with the spec's invariants."""
        induction, model = self._induction, self._model
        if not (names := assertions_of_code(model) - self._covered):
            return {}
        induction.progress(0, 1, "checking that no step raises")
        bare = without_outlines(model.without_instances, {one.name for one in assertions_of(model)})
        bare = replace(bare, properties=(), linearizabilities=())
        answers = induction.solve(work_of(bare, induction.axioms, only=names))
        names &= {one.obligation.name for one in answers if not isinstance(one.outcome, Proved)}
        if names and model.properties:
            results = self._verify(names).properties
            names -= {result.property.name for result in results if result.status == "proved"}
        return {one.name: one for one in assertions_of(model) if one.name in names}


def _assumed(name: str) -> str:
    return f"liveness was checked as if `{name}` never failed; verify the whole spec to prove that"
