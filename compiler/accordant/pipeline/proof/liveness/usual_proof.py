"""The proof of an `eventually` that has no written one, by the usual argument about a queue.

The search in `inference/liveness/usual/` only proposes steps. They are proved like written ones.

Needed by `ROWS` in tests/features/liveness_proofs/test_usual_argument.py.
"""

from collections.abc import Collection, Sequence
from functools import cached_property

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, time_left
from accordant.diagnostics import SpecError
from accordant.inference.liveness.usual import Queue, Tables, keyed_variables
from accordant.model.added_steps import FoundStep
from accordant.model.claims import assertions_of_code
from accordant.model.liveness.found_steps import with_found_steps
from accordant.model.liveness_rule import step_name
from accordant.model.system import Axiom, Eventuality, Model
from accordant.model.term import conjunction
from accordant.pipeline.proof.liveness.liveness_proof import Tools, prove_as_it_is
from accordant.prove.hypotheses import work_of
from accordant.verdict import Gap, LivenessProof, OutlineStep, Proved
lazy from accordant.inference.liveness.usual import (
    Argument,
    Failure,
    ProofStepSearch,
    StepPrinter,
    found_step,
    gap_of,
)

_KEY = ("steps",)

_SEARCH_SHARE = 0.5
"""Of the time that is left, so much may go into the search."""


class UsualProof:
    """The attempt at one claim. All properties of the model must be proved."""

    def __init__(
        self, model: Model, claim: Eventuality, facts: Sequence[Axiom], work: float
    ) -> None:
        self._model = model
        self._claim = claim
        self._facts = facts
        self._work = work
        self._argument: Argument | None = None
        self._is_tried = False

    @property
    def model(self) -> Model:
        """The model that the proof is about."""
        return self._model

    @cached_property
    def _tables(self) -> Tables:
        return Tables(self._model)

    @cached_property
    def _queue(self) -> Queue | None:
        """What the services do with the item that the claim is about, if it is about one."""
        model = self._model
        claim = self._claim
        has_bounds = model.clocks is not None and model.clocks.bounded
        if claim.always or has_bounds or not model.timers:
            return None
        formula = conjunction((claim.before, claim.after))
        queues = (Queue(model, self._tables, v) for v in keyed_variables(model, claim, formula))
        return next((queue for queue in queues if queue.sets), None)

    @property
    def is_promising(self) -> bool:
        """Whether items take turns, and have deadlines or counters, which slow model checking."""
        queue = self._queue
        return queue is not None and bool(queue.orders and (queue.deadlines or queue.counts))

    def search(self) -> Argument | None:
        """Return the steps of a proof or of an outline, unless the claim is about no queue."""
        if self._argument is None and self._queue is not None:
            deadline = Deadline(_SEARCH_SHARE * time_left()).after_work(self._work)
            search = ProofStepSearch(
                self._model, self._claim, self._facts, self._tables, self._queue, deadline
            )
            try:
                self._argument = search.run()
            except OutOfTime:
                self._argument = search.outline()
        return self._argument

    def proof(
        self, tools: Tools, unproved: Collection[str], *, is_safe: bool
    ) -> LivenessProof | None:
        """Return a proof, if this first attempt finds one. For `unproved`, see `prove`.

        Unless the model `is_safe`, its assertions have yet to be proved.
        """
        if self._is_tried or self._queue is None:
            return None
        self._is_tried = True
        if not (is_safe or self._never_raises(tools, unproved)):
            return None
        for steps in tools.hints.recall(_KEY, tuple[FoundStep, ...]):
            if steps and (proof := self._checked(steps, tools, unproved)).obligations:
                return proof
        argument = self.search()
        if argument is None or not argument.is_complete:
            return None
        try:
            steps = tuple(found_step(guess, self._tables) for guess in argument.steps)
            with_found_steps(self._model, self._claim, steps)
        except ValueError:  # a step has a sum or a quotient, which only a written proof can have
            return None
        proof = self._checked(steps, tools, unproved)
        if not proof.obligations:
            self._note_failure(argument, proof)
            return None
        return proof

    def _never_raises(self, tools: Tools, unproved: Collection[str]) -> bool:
        model = replace(self._model.without_instances, linearizabilities=())
        work = work_of(model, self._facts, only={*assertions_of_code(model), *unproved})
        return all(isinstance(one.outcome, Proved) for one in tools.solve(work, "normal"))

    def _checked(
        self, steps: tuple[FoundStep, ...], tools: Tools, unproved: Collection[str]
    ) -> LivenessProof:
        try:
            claim = with_found_steps(self._model, self._claim, steps)
        except ValueError as error:  # they were found for another version of the spec
            return LivenessProof(reason=str(error))
        try:
            proof = prove_as_it_is(self._model, claim, self._facts, tools, unproved)
        except SpecError as error:
            return LivenessProof(reason=error.diagnostics[0].message)
        if proof.obligations:
            tools.hints.remember(_KEY, steps)
        return replace(proof, found=steps)

    def _note_failure(self, argument: Argument, proof: LivenessProof) -> None:
        """Mark the step that the prover does not confirm."""
        self._argument = argument._replace(is_complete=False)
        failed = None if proof.reason else proof.failed  # the time limit refutes no step
        for number, guess in enumerate(argument.steps, 1):
            if failed and failed.obligation.name == step_name(self._claim, number):
                failure = Failure(failed.obligation.action)
                self._argument = self._argument._replace(open={guess: failure})

    @property
    def outline(self) -> tuple[OutlineStep, ...]:
        """The steps that a user would write, as far as the search has come."""
        if (argument := self._argument) is None:
            return ()
        printer = StepPrinter(self._model, self._claim, self._tables)
        steps = []
        for guess in argument.steps:
            is_derived = guess.kind == "inductive" and guess.is_implicit
            if not is_derived and (text := printer.step(guess)) is not None:
                failure = argument.open.get(guess)
                broken_by = failure.action if failure else None
                steps.append(OutlineStep(text, guess not in argument.open, broken_by))
        return tuple(steps)

    @property
    def gap(self) -> Gap | None:
        """Where the outline shows no progress, unless the search was stopped."""
        if self._argument is None or self._argument.case is None or self._queue is None:
            return None
        return gap_of(self._model, self._claim, self._tables, self._queue, self._argument.case)
