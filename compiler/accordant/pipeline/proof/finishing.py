"""The options for a spec's proof, and what is added to its report after the last stage."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec.structs import replace
lazy from accordant_common.workers.pool import WorkerPool

from accordant.cache import Cache, default_directory
from accordant.cache.hints import Hints
from accordant.deadline import OutOfTime, limited
from accordant.describe.proofs.graph import results_of
from accordant.frontend import Compiled
from accordant.heuristics import heuristic
from accordant.model.claims import selects_all
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import processes
from accordant.pipeline.proof.liveness import with_delays
from accordant.pipeline.proof.obligations import out_of_time
from accordant.pipeline.proof.stages import advice
from accordant.prove import VerifyOptions
from accordant.prove.obligations import Progress
from accordant.stopwatch import proof_seconds, timed
from accordant.verdict import NOT_CHECKED, Possible, Report, Unknown
lazy from accordant.pipeline.proof.alternatives import with_others
lazy from accordant.pipeline.proof.excluding_lemma import with_excluding_lemma
lazy from accordant.pipeline.proof.lemmas import with_likely_step
lazy from accordant.prove import profile

_QUICK_SEARCH = 3.0
"""The work for each search of a quick run, unless the user gives it."""

_PROFILE_SECONDS = 20.0
"""How long proving the slowest obligations again may take, however little time is left."""


def finished(
    report: Report,
    one: Compiled,
    settings: VerifySettings,
    options: VerifyOptions,
    progress: Progress,
) -> Report:
    """Return the report with a better failing step, and with notes on what was left out."""
    if report.status in ("not inductive", "unknown") and not options.is_quick:
        with timed("choosing a failing step"), heuristic("the search for a likelier failing step"):
            report = with_likely_step(report, options, progress)
    if report.status == "not inductive":
        with timed("choosing a failing step"), heuristic("the search for a lemma to suggest"):
            report = with_excluding_lemma(report, options.seed)
    if not options.only or report.rests_on:
        report = with_delays(report, one, options.cache)
    is_whole = selects_all(one.model, options.only)
    if settings.infer and not is_whole and report.status == "not inductive":
        note = "Invariants are not inferred with --only; verify the whole spec to infer them."
        report = replace(report, inferred=replace(report.inferred, notes=(note,)))
    if options.is_quick:
        not_tried = _not_tried(report, settings, can_infer=settings.infer and is_whole)
        report = replace(report, not_tried=tuple(not_tried))
    return replace(report, keeps_proofs=options.cache is not None)


def _not_tried(report: Report, settings: VerifySettings, *, can_infer: bool) -> Iterator[str]:
    """Yield the work that `quick` has left out, and that could change the report."""
    is_open = any(result.status == "unknown" for result in results_of(report))
    is_open = is_open and report.status not in ("refuted", "vacuous")
    if is_open and any(isinstance(one.verdict, Unknown) for one in report.obligations):
        yield "the solver's long attempts"
    if is_open and can_infer:
        yield "inference"
    if is_open or (settings.counterexamples > 1 and report.executions):
        yield "the long search for a counterexample"
    every = (*report.linearizabilities, *report.in_instances, *report.scenarios)
    checks = [check for check in every if check.verdict is not NOT_CHECKED]
    proofs = (one for one in report.eventualities if one.verdict is not NOT_CHECKED)
    # A written proof of liveness also needs a search, for an execution in which its goal is due.
    if any(result.is_open for result in proofs) or any(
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
    has_more_states = settings.liveness_states > VerifySettings.liveness_states
    return VerifyOptions(
        timeout=settings.timeout,
        jobs=processes(settings.jobs),
        seed=settings.seed,
        only=only,
        cache=_cache(settings),
        search=search,
        search_seconds=settings.search
        or (_QUICK_SEARCH if settings.quick else VerifyOptions().search_seconds),
        is_search_given=settings.search is not None,
        pool=pool,
        liveness_states=settings.liveness_states,
        is_quick=settings.quick,
        counterexample_seconds=_QUICK_SEARCH
        if settings.quick
        else VerifyOptions().counterexample_seconds,
        is_rechecked=settings.rechecks,
        left_open=settings.left_open,
        wants_outlines=settings.save_outlines is not None,
        # `build` has no `search`, and looks as long as ever: only a refutation withholds a module.
        hurries_after_proofs=search and not (settings.search or settings.size or has_more_states),
        shows_scenarios=bool(only) or not settings.is_only_printed,
        advisor=advice,
        skipped=frozenset(settings.skip),
    )


def hints_of(one: Compiled, settings: VerifySettings) -> Hints:
    """Read the proof file of a spec."""
    return Hints.of(Path(one.source.path), _cache(settings), is_saved=settings.save_proof)


def _cache(settings: VerifySettings) -> Cache | None:
    if settings.cache is False or settings.profile:
        return None
    return Cache(default_directory() if settings.cache is True else settings.cache)


def with_more(
    report: Report,
    settings: VerifySettings,
    options: VerifyOptions,
    progress: Callable[[str], None],
) -> Report:
    """Return the report with a profile and further counterexamples, if they are asked for."""
    if settings.profile:
        progress("profiling the slowest obligations")
        results = (
            replace(one, seconds=max(one.seconds, proof_seconds(one.obligation.key)))
            for one in report.obligations
        )
        report = replace(report, obligations=tuple(results))
        left = max(_PROFILE_SECONDS, options.timeout - report.seconds)
        with suppress(OutOfTime), heuristic("the profile"):
            again = partial(
                profile,
                report.model,
                report.obligations,
                left,
                options.seed,
                # After a refutation, what is not proved is mostly false, and takes longest.
                only_proved=options.is_quick or report.status == "refuted",
            )
            report = replace(report, profile=limited(left, again))
    if settings.counterexamples > 1:
        left = max(0.0, options.timeout - report.seconds)
        try:
            others = partial(
                with_others, report, settings.counterexamples, options.search_seconds, progress
            )
            with heuristic("the search for further counterexamples"):
                report = limited(left, others)
        except OutOfTime:
            report = out_of_time(report, "looking for further counterexamples")
    return report


def infer_seconds(settings: VerifySettings) -> float:
    """Return how long inference may take."""
    if not settings.infer:
        return 0.0
    return settings.infer_time or settings.timeout
