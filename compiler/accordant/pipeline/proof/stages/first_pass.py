"""The first pass of the search, for which the selection of derived lemmas gives way.

No lemma helps a spec that is wrong, and on such a spec the selection takes longest. But most right
specs need derived lemmas too, and have them sooner than one instance is compiled. So the selection
has a head start (see `Budget.head_start`). After that it waits for the stages of the pass. With
several jobs it continues, while another process runs the compiled searches.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from accordant.deadline import Deadline, budget, meter, uncounted
from accordant.heuristics import heuristic
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.portfolio import Engine
from accordant.options.stages import Stage
from accordant.pipeline.proof.stages import searches
from accordant.pipeline.proof.stages.state import SpecState
from accordant.stopwatch import timed
from accordant.verdict import NotReached, Reachable

if TYPE_CHECKING:
    from accordant.modelcheck.background import Beside


@contextmanager
def beside_selection(state: SpecState) -> Iterator[FirstPass]:
    """Yield the pass for a body that selects lemmas. A violation ends the body."""
    with ExitStack() as processes:
        first = FirstPass(state, processes)
        with searches.with_early_search(state):
            yield first
        first.finish()


class FirstPass:
    """Decides when the pass begins, and runs it here or in another process."""

    def __init__(self, state: SpecState, processes: ExitStack) -> None:
        self._state = state
        self._processes = processes
        self._start = meter().done
        self._has_failed = False
        # Most specs that are built are right, and the remaining lemmas may well prove this one.
        self._is_waiting = state.options.search and searches.may_compile(state)
        self._aside: Beside | None = None
        self._end = Deadline(None)

    def between_attempts(self, has_failed: bool, is_excluded: bool = False) -> None:
        """Give the search its turn if that is due. A claim `has_failed` with the lemmas so far.

        The written proof's failing step is no sign of a bug while it `is_excluded` by candidates.
        """
        state = self._state
        self._has_failed |= has_failed
        if self._is_waiting and self._is_due and (self._has_failed or not is_excluded):
            self._is_waiting = False
            with uncounted(), budget(state.budget.first_pass_seconds()) as self._end:
                self._begin()
        if state.findings.has_violation or (self._aside is not None and self._aside.has_found):
            raise searches.Refuted

    def finish(self) -> None:
        """Wait for the other process and take its answers, unless the lemmas suffice."""
        state = self._state
        if self._aside is None or not state.needs_lemmas:
            return
        state.progress(0, 1, "searching for a counterexample")
        self._aside.wait(self._end.remaining)
        answers = self._aside.answers
        if answers:  # otherwise the process has failed, and the stages run here
            found = (one for one in answers.values() if isinstance(one, Reachable))
            state.findings.executions = tuple(confirmed(state.one.model, one) for one in found)
            state.not_reached = {n: a for n, a in answers.items() if isinstance(a, NotReached)}
            state.searched |= {Stage.DEEP_SEARCH, Stage.SMALL_INSTANCES}
            state.budget = replace(state.budget, searched=sum(work for _, work in self._turns()))

    @property
    def _is_due(self) -> bool:
        state = self._state
        if state.failure is None and not self._has_failed:
            return False  # the written proof was only hard, or was not tried without its lemmas
        head_start = state.budget.head_start(state.one.model, has_failed=self._has_failed)
        return meter().done - self._start >= head_start

    def _begin(self) -> None:
        state = self._state
        self._run(Stage.SECOND_SEARCH)
        if state.options.jobs == 1:
            self._run(Stage.DEEP_SEARCH)
            self._run(Stage.SMALL_INSTANCES)
            # Inference costs even more than this selection, so a second turn precedes it.
            state.searched.discard(Stage.DEEP_SEARCH)
        elif names := searches.searched_claims(state):
            from accordant.modelcheck.background import Beside, Question

            question = Question(
                state.one.model,
                tuple(names),
                work=0.0,
                hints=searches.hints(state),
                seed=state.options.seed,
                jobs=state.options.jobs,
                first_pass=self._turns(),
            )
            self._aside = self._processes.enter_context(Beside(question))

    def _run(self, stage: Stage) -> None:
        """Run a stage ahead of its place. It runs again there if the time has cut it short."""
        state = self._state
        if stage not in state.options.skipped and state.needs_lemmas:
            with timed(stage), heuristic(f"the stage {stage}"):
                searches.take_turn(state, stage)
            if self._end.remaining > 0:
                state.searched.add(stage)

    def _turns(self) -> tuple[tuple[Engine, float], ...]:
        """Return the turns of the other process, which are those that one job would take."""
        state = self._state
        stages = (Stage.DEEP_SEARCH, Stage.SMALL_INSTANCES, Stage.DEEP_SEARCH)
        wanted = (stage for stage in stages if stage not in state.options.skipped)
        return tuple(searches.compiled_turn(state, stage) for stage in wanted)
