"""`verify`: compile, prove, search, infer, check.

`verify_specs` is the command. `report_on` proves one spec, for `build` and `coverage` too, and
`run_stages` is its loop. `upgrades/modes.py` does the same for an upgrade.
"""

import dataclasses
import time
from collections.abc import Callable, Iterator, Sequence
from difflib import get_close_matches
from functools import partial
from pathlib import Path
from textwrap import fill

from msgspec.structs import replace
lazy from accordant_common.workers.pool import WorkerPool

from accordant.cache.hints import Hints
from accordant.deadline import Account, OutOfTime, budget, limited, phase
from accordant.describe.proofs.news import in_words
from accordant.describe.proofs.verify import verification
from accordant.document.proofs import Verification
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_within, demanding
from accordant.heuristics import announcing_failures, failed_searches, heuristic
from accordant.interrupts import interruptible, on_interrupt
from accordant.model.claims import names_of, outline_claims, selected, supporting_claims
from accordant.model.system import Model
from accordant.mutation.outputs import unaccepted_outputs
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import (
    Call,
    Extras,
    SpecRun,
    Warnings,
    checked_sizes,
    sized_for,
    worker_pool,
)
from accordant.pipeline.partial_report import Stream
from accordant.pipeline.proof import (
    finished,
    hints_of,
    infer_seconds,
    options_of,
    with_more,
)
from accordant.pipeline.proof.liveness import with_objects
from accordant.pipeline.proof.obligations import EarlyLiveness, TimeLimit, out_of_time
from accordant.pipeline.proof.obligations import run as run_all
from accordant.pipeline.proof.stages import (
    ENGINES,
    final_report,
    first_state,
    report_so_far,
)
from accordant.pipeline.saving import save_executions, save_outlines
from accordant.pipeline.upgrades import Plan, plan_of
from accordant.prove import VerifyOptions
from accordant.prove.obligations import NOBODY, Observer
from accordant.stopwatch import Times, recording, timed
from accordant.verdict import (
    Cause,
    Finding,
    NotReached,
    Reachable,
    Report,
    Unknown,
)
lazy from accordant.describe.proofs.infer import explained
lazy from accordant.describe.proofs.profile import with_stages
lazy from accordant.pipeline.checks import check_writable, with_checks
lazy from accordant.pipeline.saving import proof_file
lazy from accordant.pipeline.upgrades import Checked, check_upgrade, upgrade_document

Keep = Callable[[Verification, Extras], None]
"""Takes a result that more time would not change, as the next run would give it."""


def verify_specs(
    paths: Sequence[Path], settings: VerifySettings, call: Call, keep: Keep
) -> list[Verification]:
    """Verify specs. With `only`, those that have none of the names are left out."""
    if settings.certificate is not None:
        if settings.only or len(paths) > 1:
            raise UsageError("--certificate is for one whole spec: name one, without --only")
        check_writable(settings.certificate)

    call.advance(0, 1, "compiling")
    # Compile all specs before any is proved, so that errors show at once.
    accounts = [Account(settings.timeout) for _ in paths]
    compiled = []
    stopwatches = [Times() for _ in paths]
    for path, account, times in zip(paths, accounts, stopwatches, strict=True):
        with account.running(), recording(times), timed("compiling"):
            one = compile_within(path, None)
            compiled.append(phase(f"compiling {path}", partial(demanding, one, settings.only)))
    _check_selection(settings, compiled)
    plans = []
    for one, account, times in zip(compiled, accounts, stopwatches, strict=True):
        with account.running(), recording(times), timed("compiling"):
            plans.append(None if settings.only else plan_of(one, settings))

    documents, models = [], [one.model for one in compiled]
    with worker_pool(settings.workers) as pool:
        for one, plan, account, times in zip(compiled, plans, accounts, stopwatches, strict=True):
            warnings = Warnings.of(() if settings.previous else one.warnings)
            call.begin(one.model.name, warnings)
            if not settings.only or selected(one.model, settings.only):
                own = sized_for(one.model, settings, models)
                run = SpecRun(one, own, call, pool, times, hints_of(one, settings))
                stream = Stream(run)
                stop = partial(stream.stop, upgrade=plan is not None)
                with account.running(), on_interrupt(stop), recording(times):
                    documents.append(_document(run, plan, stream, keep))
    return documents


def _document(
    run: SpecRun[VerifySettings], plan: Plan | None, stream: Stream, keep: Keep
) -> Verification:
    one = run.spec
    settings = run.settings
    call = run.call

    # Prove; for what remains open, search for counterexamples and infer invariants.
    upgrade, warnings = None, one.warnings

    proved = partial(report_on, one, hints=run.hints, is_upgrade=plan is not None)

    def alone(settings: VerifySettings, pool: WorkerPool | None) -> Report:
        report = proved(settings, pool, stream.observer)
        call.preview(None)
        return report

    if plan is None:
        report = alone(settings, run.pool)
        document = verification(report, one.source.path, warnings)
    else:
        declared = not settings.previous  # `--from` omits the verdicts on the spec by itself
        unheard = Observer(call.advance, announce=in_words(call.warn))
        first = alone if declared else partial(proved, observer=unheard)
        with announcing_failures(call.warn):
            upgrade = check_upgrade(run, plan, first, run_stages)
        report, warnings = upgrade.new, upgrade.all_warnings
        document = upgrade_document(upgrade, declared)
        if settings.quick and upgrade.old and not upgrade.is_settled:
            not_tried = [*document.not_tried, "inference and the long search for the upgrade"]
            document = replace(document, not_tried=not_tried)
        call.warn(Warnings.of([w for w in warnings if not declared or w not in one.warnings]))
    document = stream.in_order(document)
    if report.status == "proved" and not settings.only:
        with announcing_failures(call.warn), heuristic("the list of unclaimed outputs"):
            document = replace(document, unclaimed_outputs=unaccepted_outputs(one.protocol))

    is_saved = settings.save_proof and proof_file.is_complete(report, upgrade)
    if is_saved:
        report = proof_file.recorded(run, report, upgrade)
    elif settings.save_proof:
        call.warn("note: the proof file is not written, since the proof is not complete")

    # Check the verdicts independently.
    if settings.rechecks:
        with timed("rechecking"):
            document = with_checks(run, document, report, upgrade)
    if is_saved:
        proof_file.write(run)
    if settings.profile:
        with announcing_failures(call.warn), heuristic("the profile"):
            document = replace(document, profile=with_stages(document.profile, run.times))

    extras = Extras(one.source, Warnings.of(warnings), stream.details)
    stream.ended = True
    call.report(document, extras)
    is_whole = not document.not_tried and all(f.kind != "failed_search" for f in document.findings)
    if _is_settled(report) and (upgrade is None or upgrade.is_settled) and is_whole:
        cached = [replace(o, by="cache") if o.by == "solver" else o for o in document.obligations]
        with announcing_failures(call.warn), heuristic("caching the report"):
            keep(replace(document, obligations=cached, cached=True), extras)
    _save(run, report, upgrade)
    if settings.save_outlines is not None:
        save_outlines(settings.save_outlines, document, call.warn)
    return document


def report_on(
    one: Compiled,
    settings: VerifySettings,
    pool: WorkerPool | None,
    observer: Observer,
    *,
    search: bool = True,
    is_upgrade: bool = False,
    stops_at_bugs: bool = True,
    hints: Hints | None = None,
) -> Report:
    """Verify one spec. Without `search`, a bug is looked for only before a search for lemmas.

    `is_upgrade`: its lemmas go into the proof of an upgrade afterwards. Unless it `stops_at_bugs`,
    each claim gets a verdict.
    """
    options = options_of(settings, pool, selected(one.model, settings.only), search)
    options = dataclasses.replace(
        options,
        sizes=checked_sizes(one.model, settings),
        hints=hints or hints_of(one, settings),
        needs_texts=is_upgrade,
        stops_at_bugs=stops_at_bugs,
        searches_if_unproved=not search,
    )
    liveness = EarlyLiveness(observer)
    limit = TimeLimit(liveness.observer)
    with interruptible(give_up=None), failed_searches() as failed:
        with budget(settings.timeout) as deadline, limit.enclosing() as advance:
            inner = dataclasses.replace(limit.observer, progress=advance)
            report = run_stages(one, options, inner, infer_seconds(settings))
            eventualities = tuple(map(liveness.restored, report.eventualities))
            report = replace(report, eventualities=eventualities)
            report = finished(report, one, settings, options, advance)
        is_late = report.status == "unknown" and deadline.remaining <= 0
        if is_late and all(finding.kind != "out_of_time" for finding in report.findings):
            report = out_of_time(report, limit.phase)
        report = with_more(report, settings, options, partial(observer.progress, 0, 1))
        observer.progress(1, 1, "writing the report")
    for note in () if search else failed.values():  # `build` prints no report
        observer.announce(f"note: {note}")
    notes = (Finding("note", "failed_search", name, note, None) for name, note in failed.items())
    return replace(report, findings=(*report.findings, *notes))


def run_stages(
    one: Compiled, options: VerifyOptions, observer: Observer = NOBODY, inference: float = 0.0
) -> Report:
    """Take a spec through the stages of a proof. `inference` may take so many seconds."""

    def decide(model: Model, options: VerifyOptions, observer: Observer) -> Report:
        start = time.monotonic()
        limit = TimeLimit(observer)
        state = first_state(
            dataclasses.replace(one, model=model), options, limit.observer, inference
        )
        try:
            limited(options.timeout, partial(run_all, ENGINES, state))
        except OutOfTime:
            report = limit.interrupted(model, options.only, report_so_far(state))
        else:
            report = final_report(state)
        if report.inferred.attempt is not None:
            report = explained(one, report)
        deep = state.search and state.search.bound
        return replace(report, seconds=time.monotonic() - start, deep=deep)

    # Claims of linearizability enter the stages as safety claims about their marks.
    return with_objects(one.model, options, observer, decide)


def _check_selection(settings: VerifySettings, compiled: list[Compiled]) -> None:
    """Raise `UsageError` unless the names of `--only` exist, and suit the other options."""
    each = ((*names_of(one.model), *outline_claims(one.model)) for one in compiled)
    known = list(dict.fromkeys(name for names in each for name in names))
    for name in settings.only:
        if name not in known:
            close = get_close_matches(name, known, 1)
            if close:
                raise UsageError(f"--only: unknown name `{name}`; did you mean `{close[0]}`?")
            listed = fill(", ".join(known), 98, initial_indent="  ", subsequent_indent="  ")
            raise UsageError(f"--only: unknown name `{name}`; the names are\n{listed}")
    handlers = {action.name for one in compiled for action in one.model.actions}
    if settings.check and (chosen := sorted(handlers.intersection(settings.only))):
        raise UsageError(
            f"--recheck needs whole proofs, but --only selects the handler `{chosen[0]}`; "
            "select claims instead"
        )


def _is_settled(report: Report) -> bool:
    """Whether more time would change nothing: all is proved, or refuted by an execution."""
    if any(finding.kind == "unseen_action" for finding in report.findings):
        return False  # another run may show that the action is unreachable
    if any(result.cause is Cause.NOT_CHECKED for result in report.properties):
        # After a false invariant, a longer search may still refute a safety claim.
        return not supporting_claims(report.model).issuperset(one.name for one in report.executions)
    if any(isinstance(result.with_loss, Unknown) for result in report.possibilities):
        return False
    return report.status == "proved" or (
        report.status == "refuted"
        and not any(finding.undecided for finding in report.findings)
        and all(result.status != "unknown" for result in report.properties)
        and all(result.status != "unknown" for result in report.linearizabilities)
        and all(result.status != "unknown" for result in report.possibilities)
        and not any(result.is_open for result in report.eventualities)
        and all(result.status != "unknown" for result in report.scenarios)
        and not any(isinstance(result.execution, NotReached) for result in report.properties)
    )


def _save(run: SpecRun[VerifySettings], report: Report, upgrade: Checked | None) -> None:
    """Write each execution that was found, in the formats that the settings ask for."""
    save_executions(run.settings, run.spec, _executions(report), run.call.warn)
    if upgrade is None:
        return
    if upgrade.unsafe is not None:
        index, alone = upgrade.unsafe
        save_executions(run.settings, upgrade.plan.old[index], [(alone.name, alone)], run.call.warn)
    for mode, found in upgrade.attempts.items():
        if found.execution is not None:
            named = [(f"{mode}-{found.execution.name}", found.execution)]
            save_executions(run.settings, found.composed, named, run.call.warn)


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
