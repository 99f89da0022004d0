"""The report on one spec: its proof with inference and searches, then what the options add."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from accordant.cache import Cache, default_directory
from accordant.deadline import ACTIVITY, OutOfTime, budget, limited, time_left
from accordant.frontend import Compiled
from accordant.interrupts import interruptible
from accordant.model.claims import selected, selects_all
from accordant.options.settings import VerifySettings
from accordant.pipeline.calls import Call, processes
from accordant.pipeline.claims import Progress, VerifyOptions
from accordant.pipeline.delays import with_delays
from accordant.pipeline.lemmas import verify_with_found
from accordant.pipeline.sizes import checked_sizes
from accordant.pipeline.time_limit import out_of_time
from accordant.verdict import Report, Result

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

_PROFILE_SECONDS = 20.0
"""How long proving the slowest obligations again may take, however little time is left."""


def prove(
    one: Compiled,
    settings: VerifySettings,
    pool: WorkerPool | None,
    call: Call,
    on_verdict: Callable[[Result], None] = lambda result: None,
    reached: Callable[[Result], None] = lambda result: None,
    *,
    search: bool = True,
) -> Report:
    """Verify one spec. Without `search`, no counterexamples are looked for.

    `reached` also gets the verdicts that `on_verdict` has to wait for.
    """
    only = selected(one.model, settings.only)
    options = options_of(settings, pool, only, search)
    options = dataclasses.replace(options, sizes=checked_sizes(one.model, settings))
    phases = ["preparing"]
    with interruptible(give_up=None):
        with budget(settings.timeout) as deadline, _progress(call, phases) as advance:
            seconds = infer_seconds(settings)
            report = verify_with_found(
                one, options, advance, seconds, on_verdict, call.warn, reached
            )
            if not options.only or report.rests_on:
                call.advance(1, 1, "checking the delays against the assumptions")
                report = with_delays(report, one, options.cache)
        late = report.status == "unknown" and deadline.remaining <= 0
        if late and all(finding.kind != "out_of_time" for finding in report.findings):
            report = out_of_time(report, phases[-1])
        partial_ = not selects_all(one.model, options.only)
        if partial_ and settings.infer and report.status == "not inductive":
            note = "Invariants are not inferred with --only; verify the whole spec to infer them."
            report = replace(report, inferred=replace(report.inferred, notes=(note,)))
        return _with_more(report, settings, partial(call.advance, 0, 1))


@contextmanager
def _progress(call: Call, in_time: list[str]) -> Iterator[Progress]:
    """Yield a callback for phases. What a search is `working_on` is added to the latest phase.

    The last phase that begins before the time limit is left in `in_time`.
    """
    phase = ""

    def advance(done: int, total: int, text: str) -> None:
        nonlocal phase
        phase = text
        if time_left() > 0:
            in_time[:] = [text]
        call.advance(done, total, text)

    token = ACTIVITY.set(lambda text: call.advance(0, 1, f"{phase}: {text}"))
    try:
        yield advance
    finally:
        ACTIVITY.reset(token)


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
    )


def _with_more(report: Report, options: VerifySettings, progress: Callable[[str], None]) -> Report:
    """Return the report with a profile and further counterexamples, if they are asked for."""
    if options.profile:
        from accordant.prove.profile import profile

        progress("profiling the slowest obligations")
        left = max(_PROFILE_SECONDS, options.timeout - report.seconds)
        with suppress(OutOfTime):
            again = partial(profile, report.model, report.obligations, left, options.seed)
            report = replace(report, profile=limited(left, again))
    if options.counterexamples > 1:
        from accordant.pipeline.alternatives import with_others

        left = max(0.0, options.timeout - report.seconds)
        work = _search_seconds(options)
        try:
            others = partial(with_others, report, options.counterexamples, work, progress)
            report = limited(left, others)
        except OutOfTime:
            report = out_of_time(report, "looking for further counterexamples")
    return report


def _search_seconds(settings: VerifySettings) -> float:
    return settings.search or VerifyOptions().search_seconds


def infer_seconds(settings: VerifySettings) -> float:
    """Return how long inference may take."""
    if not settings.infer:
        return 0.0
    return settings.infer_time or settings.timeout
