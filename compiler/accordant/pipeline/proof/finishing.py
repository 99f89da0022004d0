"""The report on one spec: its proof with inference and searches, then what the options add."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from accordant.cache import Cache, default_directory
from accordant.deadline import OutOfTime, budget, limited, reporting, time_left
from accordant.describe.graph import results_of
from accordant.frontend import Compiled
from accordant.interrupts import interruptible
from accordant.model.claims import selected, selects_all
from accordant.model.system import Model
from accordant.options.settings import VerifySettings
from accordant.pipeline.calls import Call, processes
from accordant.pipeline.proof.claims import VerifyOptions
from accordant.pipeline.proof.delays import with_delays
from accordant.pipeline.proof.stages.of_spec import verify_with_found, with_plausible_step
from accordant.pipeline.proof.time_limit import EarlyLiveness, first_phase, out_of_time
from accordant.pipeline.sizes import checked_sizes
from accordant.stopwatch import proof_seconds
from accordant.verdict import EventualityResult, ObligationResult, Possible, Report, Result, Unknown

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

_PROFILE_SECONDS = 20.0
"""How long proving the slowest obligations again may take, however little time is left."""

_QUICK_SEARCH = 3.0
"""The work for each search with `quick`, unless `search` is given."""


def prove(
    one: Compiled,
    settings: VerifySettings,
    pool: WorkerPool | None,
    call: Call,
    on_verdict: Callable[[Result], None] = lambda result: None,
    reached: Callable[[Result], None] = lambda result: None,
    *,
    search: bool = True,
    on_step: Callable[[Model, ObligationResult], None] | None = None,
) -> Report:
    """Verify one spec. Without `search`, no counterexamples are looked for.

    `reached` also gets the verdicts that `on_verdict` has to wait for. For `on_step`, see
    `VerifyOptions`.
    """
    only = selected(one.model, settings.only)
    options = options_of(settings, pool, only, search)
    sizes = checked_sizes(one.model, settings)
    failed = EarlyLiveness()

    def early(result: Result) -> None:
        failed.note(result)
        reached(result)

    def tell(result: Result) -> None:
        on_verdict(failed.restored(result) if isinstance(result, EventualityResult) else result)

    options = dataclasses.replace(options, sizes=sizes, on_step=on_step, on_early=early)
    last_in_time = first_phase()

    def show(done: int, total: int, text: str) -> None:
        nonlocal last_in_time
        if time_left() > 0:
            last_in_time = text
        call.advance(done, total, text)

    with interruptible(give_up=None):
        with budget(settings.timeout) as deadline, reporting(show) as advance:
            seconds = infer_seconds(settings)
            report = verify_with_found(one, options, advance, seconds, tell, call.warn, reached)
            eventualities = tuple(map(failed.restored, report.eventualities))
            report = replace(report, eventualities=eventualities)
            if not options.quick:  # a quick round does so itself, if it has work to spare
                report = with_plausible_step(report, options, advance)
            if not options.only or report.rests_on:
                report = with_delays(report, one, options.cache)
        late = report.status == "unknown" and deadline.remaining <= 0
        if late and all(finding.kind != "out_of_time" for finding in report.findings):
            report = out_of_time(report, last_in_time)
        partial_ = not selects_all(one.model, options.only)
        if partial_ and settings.infer and report.status == "not inductive":
            note = "Invariants are not inferred with --only; verify the whole spec to infer them."
            report = replace(report, inferred=replace(report.inferred, notes=(note,)))
        if settings.quick:
            can_infer = settings.infer and not partial_
            report = replace(report, not_tried=tuple(_not_tried(report, settings, can_infer)))
        report = _with_more(report, settings, partial(call.advance, 0, 1))
        call.advance(1, 1, "writing the report")
        return replace(report, keeps_proofs=options.cache is not None)


def _not_tried(report: Report, settings: VerifySettings, can_infer: bool) -> Iterator[str]:
    """Yield the work that `quick` has left out, and that could change the report."""
    is_open = any(result.status == "unknown" for result in results_of(report))
    is_open = is_open and report.status not in ("refuted", "vacuous")
    if is_open and any(isinstance(one.verdict, Unknown) for one in report.obligations):
        yield "the solver's long attempts"
    if is_open and can_infer:
        yield "inference"
    if is_open or (settings.counterexamples > 1 and report.executions):
        yield "the long search for a counterexample"
    checks = (*report.linearizabilities, *report.in_instances, *report.scenarios)
    # A written proof of liveness also needs a search, for an execution in which its goal is due.
    if any(result.is_open for result in report.eventualities) or any(
        check.status == "unknown" or (isinstance(check.verdict, Possible) and check.verdict.skipped)
        for check in checks
    ):
        yield "longer model checks"


def options_of(
    settings: VerifySettings,
    pool: WorkerPool | None,
    only: tuple[str, ...] = (),
    search: bool = True,
) -> VerifyOptions:
    """Return the prover's options."""
    cached = settings.cache is not False and not settings.profile
    directory = default_directory() if isinstance(settings.cache, bool) else settings.cache
    return VerifyOptions(
        timeout=settings.timeout,
        jobs=processes(settings.jobs),
        seed=settings.seed,
        only=only,
        cache=Cache(directory) if cached else None,
        search=search,
        search_seconds=_search_seconds(settings),
        endless=settings.search is None,
        pool=pool,
        liveness_states=settings.liveness_states,
        quick=settings.quick,
        skipped=frozenset(settings.skip),
    )


def _with_more(report: Report, options: VerifySettings, progress: Callable[[str], None]) -> Report:
    """Return the report with a profile and further counterexamples, if they are asked for."""
    if options.profile:
        from accordant.prove.profile import profile

        progress("profiling the slowest obligations")
        results = (
            replace(one, seconds=max(one.seconds, proof_seconds(one.obligation.key)))
            for one in report.obligations
        )
        report = replace(report, obligations=tuple(results))
        left = max(_PROFILE_SECONDS, options.timeout - report.seconds)
        with suppress(OutOfTime):
            again = partial(
                profile, report.model, report.obligations, left, options.seed, quick=options.quick
            )
            report = replace(report, profile=limited(left, again))
    if options.counterexamples > 1:
        from accordant.pipeline.proof.alternatives import with_others

        left = max(0.0, options.timeout - report.seconds)
        work = _search_seconds(options)
        try:
            others = partial(with_others, report, options.counterexamples, work, progress)
            report = limited(left, others)
        except OutOfTime:
            report = out_of_time(report, "looking for further counterexamples")
    return report


def _search_seconds(settings: VerifySettings) -> float:
    return settings.search or (_QUICK_SEARCH if settings.quick else VerifyOptions().search_seconds)


def infer_seconds(settings: VerifySettings) -> float:
    """Return how long inference may take."""
    if not settings.infer:
        return 0.0
    return settings.infer_time or settings.timeout
