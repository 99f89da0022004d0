"""The pipeline of `verify`: prove, infer invariants, check the delays, and report."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from difflib import get_close_matches
from functools import cache, partial
from pathlib import Path
from textwrap import fill
from typing import TYPE_CHECKING

from msgspec.structs import replace

from accordant.api.result import UNFINISHED, Views, Warnings
from accordant.api.result_cache import ResultCache
from accordant.api.verdicts import Settings, VerifyResult
from accordant.cache import Cache, default_directory
from accordant.deadline import OutOfTime, budget, limited
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_within
from accordant.interrupts import interruptible
from accordant.pipeline.calls import Call, processes, worker_pool
from accordant.pipeline.claims import VerifyOptions, names_of
from accordant.pipeline.delays import with_delays
from accordant.pipeline.lemmas import INFER_SECONDS, verify_with_found
from accordant.pipeline.saved_executions import save_executions
from accordant.pipeline.sizes import checked_sizes, sized_for
from accordant.prove.unfinished import out_of_time
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.verify import of_diagnostics, of_report
from accordant.report.html.document import Part
from accordant.report.json.verify import report_data
from accordant.report.text.verify import Verdicts, text_report
from accordant.verdict import NotReached, Proved, Reachable, Report, Result, Unknown, report_so_far

if TYPE_CHECKING:
    from accordant_common.workers.pool import Crew

_PROFILE_SECONDS = 20.0
"""How long proving the slowest obligations again may take, however little time is left."""


def prove_all(
    paths: Sequence[Path], settings: Settings, stored: ResultCache, call: Call
) -> list[VerifyResult]:
    """Verify specs. With `only`, those that have none of the names are left out."""
    compiled = [compile_within(path, settings.timeout) for path in paths]
    _check_names(settings.only, compiled)
    handlers = {action.name for one in compiled for action in one.model.actions}
    if settings.check and (chosen := sorted(handlers.intersection(settings.only))):
        raise UsageError(
            f"--check needs whole proofs, but --only selects the handler `{chosen[0]}`; "
            "select claims instead"
        )
    results, models = [], [one.model for one in compiled]
    with worker_pool(settings.workers) as pool:
        for one in compiled:
            call.begin(one.model.name, Warnings.of(one.warnings))
            if settings.only and not {*settings.only} & {*names_of(one.model)}:
                continue
            report, text = _streamed(one, sized_for(one.model, settings, models), pool, call)
            result = result_of(one, report, text)
            if settings.rechecks:
                from accordant.pipeline.independent_checks import with_checks

                result = with_checks(result, one, report, None, settings, call)
            results.append(call.report(result))
            if _is_settled(report):
                stored.store(result_of(one, _as_cached(report)))
            if settings.save_executions is not None:
                save_executions(settings.save_executions, one, _executions(report), call.warn)
    return results


def prove(
    one: Compiled,
    settings: Settings,
    pool: Crew | None,
    call: Call,
    tell: Callable[[Result], None] = lambda result: None,
    *,
    search: bool = True,
) -> Report:
    """Verify one spec. Without `search`, no counterexamples are looked for."""
    only = tuple(name for name in settings.only if name in names_of(one.model))
    options = options_of(settings, pool, only, search)
    options = dataclasses.replace(options, sizes=checked_sizes(one.model, settings))
    with interruptible(give_up=None):
        with budget(settings.timeout) as deadline:
            seconds = infer_seconds(settings, settings.timeout)
            report = verify_with_found(one, options, call.advance, seconds, tell)
            if not options.only or report.rests_on:
                call.advance(1, 1, "checking the delays against the assumptions")
                report = with_delays(report, one, options.cache)
        late = report.status == "unknown" and deadline.remaining <= 0
        if late and all(finding.kind != "out_of_time" for finding in report.findings):
            report = out_of_time(report, "raise it with --timeout")
        if options.only and settings.infer and report.status == "not inductive":
            note = "Invariants are not inferred with --only; verify the whole spec to infer them."
            report = replace(report, inferred=replace(report.inferred, notes=(note,)))
        return _with_more(report, settings, partial(call.advance, 0, 1))


def options_of(
    settings: Settings, pool: Crew | None, only: tuple[str, ...] = (), search: bool = True
) -> VerifyOptions:
    """Return the prover's options."""
    cached = settings.cache is not False and not settings.profile
    directory = default_directory() if isinstance(settings.cache, bool) else Path(settings.cache)
    return VerifyOptions(
        timeout=settings.timeout,
        jobs=processes(settings.jobs),
        seed=settings.seed,
        only=only,
        cache=Cache(directory) if cached else None,
        search=search,
        search_seconds=_search_seconds(settings),
        endless=settings.search is None,
        crew=pool,
        liveness_states=settings.liveness_states,
    )


def _streamed(
    one: Compiled, settings: Settings, pool: Crew | None, call: Call
) -> tuple[Report, str]:
    """Verify a spec, and report each verdict as it comes. Each text extends the one before."""
    details = settings.details or settings.profile
    verdicts, text = Verdicts(one.model, one.source.path, details), ""
    known: list[Result] = []

    def tell(result: Result) -> None:
        nonlocal text
        text += verdicts.tell(result)
        known.append(result)
        call.report(_so_far(one, tuple(known), text))

    try:
        report = prove(one, settings, pool, call, tell)
    except KeyboardInterrupt:
        if held := verdicts.release():
            call.report(_so_far(one, tuple(known), text + held))
        raise
    return report, text + verdicts.rest(report)


def _so_far(one: Compiled, known: Sequence[Result], text: str) -> VerifyResult:
    report, path = cache(partial(report_so_far, one.model, known)), one.source.path

    def part() -> Part:
        from accordant.report.html.verify import part_so_far

        return part_so_far(one.model, one.source, known)

    views = Views(
        lambda: text,
        lambda: {**report_data(report(), path), "status": UNFINISHED},
        lambda: of_report(report(), path),
        part,
    )
    return VerifyResult(protocol=one.model.name, file=Path(path), status=UNFINISHED, _views=views)


def result_of(
    one: Compiled, report: Report, text: str | None = None, *, building: bool = False
) -> VerifyResult:
    """Return a report as a result; `text` is its text, if that has been written already."""
    path = one.source.path

    def outcomes() -> Iterator[Outcome]:
        yield from of_diagnostics(one.warnings)
        yield from of_report(report, path)
        if report.status == "nothing claimed" and not building:  # such a spec may be built
            message = f"{one.model.name} has no claims to check"
            yield Outcome(path, "claims", one.model.name, "unknown", message)

    def part() -> Part:
        from accordant.report.html.verify import verify_part

        whole = text_report(report, path, details=True)
        return verify_part(report_data(report, path), whole, one.source.text)

    data = partial(report_data, report, path)
    return VerifyResult(
        protocol=one.model.name,
        file=Path(path),
        status=report.status,
        warnings=Warnings.of(one.warnings),
        _views=Views(lambda: text or text_report(report, path), data, outcomes, part),
    )


def _as_cached(report: Report) -> Report:
    """Return the report of the next run, which finds the proofs in the cache."""
    known = tuple(
        replace(result, verdict=Proved("cache")) if result.verdict == Proved("solver") else result
        for result in report.obligations
    )
    return replace(report, obligations=known)


def _is_settled(report: Report) -> bool:
    """Whether more time would change nothing: all is proved, or refuted by an execution."""
    if any(finding.kind == "unseen_action" for finding in report.findings):
        return False  # with more time it may be shown to be unreachable
    if any(isinstance(result.with_loss, Unknown) for result in report.possibilities):
        return False
    return report.status == "proved" or (
        report.status == "refuted"
        and not any(finding.undecided for finding in report.findings)
        and all(result.status != "unknown" for result in report.properties)
        and all(result.status != "unknown" for result in report.linearizabilities)
        and all(result.status != "unknown" for result in report.in_instances)
        and all(result.status != "unknown" for result in report.scenarios)
        and not any(isinstance(result.execution, NotReached) for result in report.properties)
    )


def _with_more(report: Report, options: Settings, progress: Callable[[str], None]) -> Report:
    """Return the report with what is only found out for those who ask."""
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
        seconds = min(_search_seconds(options), left)
        try:
            others = partial(with_others, report, options.counterexamples, seconds, progress)
            report = limited(left, others)
        except OutOfTime:
            report = out_of_time(report, "looking for further counterexamples")
    return report


def _search_seconds(settings: Settings) -> float:
    return settings.search or VerifyOptions().search_seconds


def infer_seconds(options: Settings, unlimited: float = INFER_SECONDS) -> float:
    """Return how long inference may take; `unlimited` if no option limits it."""
    if not options.infer:
        return 0.0
    if options.infer_time is not None or options.search is None:
        return options.infer_time or unlimited
    hurried = options.search < VerifyOptions().search_seconds
    return options.search if hurried else max(options.search, INFER_SECONDS)


def _check_names(only: Sequence[str], compiled: list[Compiled]) -> None:
    known = list(dict.fromkeys(name for one in compiled for name in names_of(one.model)))
    for name in only:
        if name not in known:
            close = get_close_matches(name, known, 1)
            if close:
                raise UsageError(f"--only: unknown name `{name}`; did you mean `{close[0]}`?")
            listed = fill(", ".join(known), 98, initial_indent="  ", subsequent_indent="  ")
            raise UsageError(f"--only: unknown name `{name}`; the names are\n{listed}")


def _executions(report: Report) -> Iterator[tuple[str, Reachable]]:
    """Yield the executions that were found, each with a name for its file."""
    yield from ((execution.name, execution) for execution in report.executions)
    for found in report.properties:
        for number, other in enumerate(found.others, 2):
            yield f"{other.name}-{number}", other
    for checked in report.linearizabilities:
        if checked.misplaced is not None:
            yield f"{checked.claim.name}-marks", checked.misplaced
    for result in report.scenarios:
        if isinstance(result.verdict, Reachable):
            yield result.scenario.name, result.verdict
