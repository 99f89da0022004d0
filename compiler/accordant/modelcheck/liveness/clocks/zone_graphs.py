"""The graphs in which an `eventually` that depends on clocks is searched, in turn.

At first these are ever finer ones, each of which has all executions; see `timed`. Only they can
show that the claim holds. If they leave it unknown, a counterexample may still be found in a graph
with fewer executions, and so fewer cycles that are not real.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import TypeAlias

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import OutOfTime
from accordant.finite.domains.clock_taint import arbitrary_inputs
from accordant.model.system import (
    Eventuality,
    Model,
    Requested,
)
from accordant.modelcheck.liveness.clocks import timed
from accordant.modelcheck.liveness.clocks.input_limits import with_limits
from accordant.modelcheck.liveness.clocks.refusals import refusal
from accordant.modelcheck.liveness.clocks.timed import INSTANTS, SPURIOUS, Precision
from accordant.modelcheck.liveness.clocks.timed_calls import with_named_fields
from accordant.modelcheck.liveness.clocks.timed_inputs import (
    free_parameters,
    with_constants_as_variables,
    with_marks,
)
from accordant.modelcheck.liveness.instances import Survey, Verdict
from accordant.modelcheck.liveness.reductions import (
    Omission,
    concluded,
)
from accordant.native.zones import Unsupported
from accordant.verdict import Cause, Possible, Reachable, Unknown

Surveying: TypeAlias = Callable[[Model, Eventuality, Model], Survey]
"""Makes the check of a claim in a model, given the exact one in which lassos need times."""

_FORCED = Omission(
    "it holds, but perhaps only since a delay, `timers late` or `messages within` restricts a step "
    "that `without` excuses; take the name out of `without`, or end the claim with a `proof:`",
    cause=Cause.UNSUPPORTED,
)

_FAIR_INPUT = Unknown(
    f"{SPURIOUS.reason}; a `fair` request counts as made with any one duration, so if the claim "
    "needs certain ones, require them in the guard of the request's only handler",
    cause=Cause.UNCONFIRMED,
)
_NEEDS_LIMIT = Unknown(
    f"{SPURIOUS.reason}; if the claim needs a limit on a duration from outside, check the limit "
    "in the step that adds the duration to `now`, and store the sum in an `int` variable",
    cause=Cause.UNCONFIRMED,
)


def with_zones(
    model: Model,
    claim: Eventuality,
    sizes: Mapping[str, int],
    survey: Surveying,
    cache: Cache | None,
) -> Verdict:
    """Return the verdict on a claim. Raises `Unsupported` if no graph can be built."""
    model = with_named_fields(model)
    try:
        marked = with_marks(model, claim, sizes)
        verdict = _Graphs(marked, claim, survey).verdict(cache)
    except Unsupported as error:
        marked = None
        verdict = refusal(error)
    if not isinstance(verdict, Unknown):
        return verdict
    if marked is not None and _has_unread_stamps(marked, claim):
        with suppress(Unsupported):
            found = _Graphs(marked, claim, survey, fair_loss=False).verdict(cache)
            if isinstance(found, Possible):
                return found
    simpler = [] if marked == model else [model]  # with a few values for each input
    if marked is not None and verdict is SPURIOUS and _has_several_clocks(model):
        simpler.insert(0, marked)
    for one in simpler:
        with suppress(Unsupported):
            if (lasso := _Graphs(one, claim, survey).counterexample()) is not None:
                return lasso
    if marked is not None and verdict is SPURIOUS and (names := sorted(free_parameters(marked))):
        values = ",".join(f"{name}=N" for name in names)
        return Unknown(
            f"{SPURIOUS.reason}; `--size {values}` checks one value of a parameter",
            cause=Cause.UNCONFIRMED,
        )
    if marked is not None and marked != model and verdict is SPURIOUS:
        return _FAIR_INPUT if _has_fair_input(marked, claim) else _NEEDS_LIMIT
    return verdict


def _has_unread_stamps(model: Model, claim: Eventuality) -> bool:
    """Whether lossy messages carry readings that matter only to fair loss.

    The graph without these readings is much smaller. It has all executions if nothing is owed to a
    message for being repeated, so a claim that does not need fair loss can hold in it.
    """
    return timed.prepared(model, claim, fair_loss=False) != timed.prepared(model, claim)


def _has_fair_input(model: Model, claim: Eventuality) -> bool:
    return any(
        isinstance(action.trigger, Requested) and action.trigger.request in claim.fair
        for action in model.actions
        if arbitrary_inputs(action)
    )


def _has_several_clocks(model: Model) -> bool:
    assert model.clocks is not None
    first, *others = model.clocks.clocks
    return bool(others) or first.arguments[0] not in model.singles


class _Graphs:
    """The graphs of one model. Raises `Unsupported`."""

    def __init__(
        self, model: Model, claim: Eventuality, survey: Surveying, *, fair_loss: bool = True
    ) -> None:
        self._survey = survey
        self._fair_loss = fair_loss
        prepared = partial(timed.prepared, claim=claim, fair_loss=fair_loss)
        self._exact, self._claim = prepared(model)
        vague = timed.without_collections(model, claim)
        fine = self._exact if vague is model else prepared(vague)[0]
        self._has_marks = any(symbol.kind == "arbitrary" for symbol in model.symbols)
        self._coarsest = timed.without_deadlines(with_constants_as_variables(fine))
        self._fine = with_constants_as_variables(with_limits(fine))
        self._coarse = timed.without_deadlines(self._fine)
        self._models = [self._coarse] if self._coarse is self._fine else [self._coarse, self._fine]

    def verdict(self, cache: Cache | None) -> Verdict:
        """Return the verdict of the graphs that have all executions."""
        graphs = [(model, Precision(INSTANTS)) for model in self._models]
        if not self._claim.stable or self._has_marks:  # a stable network mostly needs times
            graphs.insert(0, (self._coarsest, Precision(0)))
        for model, precision in graphs:
            survey = self._graph(model, precision)
            if model is not self._fine or not precision.instants:
                survey.finest = lambda: self._graph(*graphs[-1])
            verdict = survey.cached(cache, self._claim)
            is_forced = model is self._fine and self._restricts_excused_steps()
            if isinstance(verdict, Possible):
                return concluded(verdict, [_FORCED] if is_forced else [])
            if isinstance(verdict, Unknown) and is_forced and verdict.held is not None:
                verdict = replace(verdict, held=None)
            if isinstance(verdict, Unknown) and verdict.out_of_time:
                break
            if isinstance(verdict, Reachable) or (precision.instants and verdict is not SPURIOUS):
                break
            is_coarse = precision.instants and model is not self._fine
            if self._claim.stable and is_coarse and (found := self._early(survey)):
                return found
        return verdict

    def _early(self, failed: Survey) -> Reachable | None:
        """Return a lasso with exact delays in the instance in which a survey has found a cycle.

        Most states of that graph are from before the network is stable, so it is stable at once.
        """
        passed = {*failed.explored, *failed.skipped}
        scope = next((scope for _, scope in failed.plan() if scope not in passed), None)
        if scope is None:
            return None
        survey = self._graph(self._fine, Precision(INSTANTS, aligned=True, at_once=True))
        with suppress(OutOfTime):  # the next graph reports that
            if isinstance(found := survey.scope(scope, needed=False), Reachable):
                return found
        return None

    def counterexample(self) -> Reachable | None:
        """Return a lasso in which clocks neither drift nor are rounded, if one is found.

        Needed by tests/modelcheck/times/fair_impossible.accord.
        """
        for model in self._models:
            verdict = self._graph(model, Precision(INSTANTS, aligned=True)).verdict()
            if verdict is not SPURIOUS:
                return verdict if isinstance(verdict, Reachable) else None
        return None

    def _graph(self, model: Model, precision: Precision) -> Survey:
        survey = self._survey(model, self._claim, self._exact)
        survey.precision = precision._replace(fair_loss=self._fair_loss)
        return survey

    def _restricts_excused_steps(self) -> bool:
        claim = self._claim
        clocks = self._exact.clocks
        assert clocks is not None
        is_early = claim.stable and any(t.name in claim.without for t in self._exact.timers)
        return is_early or (bool(claim.without) and clocks.bounded)
