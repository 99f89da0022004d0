"""`verify --from`: prove each version, then each mode of the upgrade."""

import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from msgspec import structs
lazy from accordant_common.workers.pool import WorkerPool

from accordant.cache.hints import NO_HINTS
from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.describe.counterexamples.upgrade import labels, upgrade_execution
from accordant.describe.proofs.verify import verification
from accordant.diagnostics import Source, SpecError
from accordant.document.proofs import Upgrade, UpgradeMode, Verification, Version
from accordant.document.status import EXIT_CODES
from accordant.frontend import Compiled, compile_source
from accordant.interrupts import interruptible
from accordant.model.assumptions import of_model
from accordant.options.settings import Mode, VerifySettings
from accordant.pipeline.context import SpecRun, checked_sizes
from accordant.pipeline.proof import (
    infer_seconds,
    options_of,
)
from accordant.pipeline.proof.lemmas import with_those_that_compile
from accordant.pipeline.proof.stages import attempt
from accordant.pipeline.upgrades.plan import Plan, version_section
from accordant.pipeline.upgrades.verdicts import Checked, notes_on
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration
from accordant.prove.obligations import Observer
from accordant.stopwatch import timed
from accordant.upgrade import Incompatible, check_compatible, compose
from accordant.upgrade.deployment import limits, migrates_services, shared_services
from accordant.upgrade.review import changes
from accordant.verdict import Reachable, Report

Stages = Callable[[Compiled, VerifyOptions, Observer, float], Report]

_ROLLING_SHARE = 0.7
"""How much of the time goes into rolling, when a full stop may have to be checked afterwards."""


def check_upgrade(
    run: SpecRun[VerifySettings],
    plan: Plan,
    first: Callable[[VerifySettings, WorkerPool | None], Report],
    stages: Stages,
) -> Checked:
    """Verify an upgrade. `first` verifies the new version by itself, and `stages` each old one."""
    start = time.monotonic()
    settings = run.settings
    with _with_cache(settings) as cached, interruptible(give_up=None), budget(settings.timeout):
        with suppress(OutOfTime):  # the proofs report it
            limited(None, partial(check_compatible, plan.old, plan.new, plan.mode or "stop"))
        new = first(cached, run.pool)
        checked = Checked(
            plan, new if cached is settings else structs.replace(new, keeps_proofs=False)
        )
        status, sizes = checked.new.status, checked_sizes(plan.new.model, settings)
        if status == "nothing claimed" or not EXIT_CODES[status] or checked.new.open_claims:
            options = replace(
                options_of(cached, run.pool),
                instances=False,
                sizes=sizes,
                needs_texts=True,
                hints=run.hints,
            )
            _check(replace(run, settings=cached), checked, options, stages)
    checked.seconds = time.monotonic() - start
    return checked


@contextmanager
def _with_cache(settings: VerifySettings) -> Iterator[VerifySettings]:
    """Let the proofs of one run share their obligations, even if nothing is to be kept."""
    if settings.cache is not False:
        yield settings
        return
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        yield replace(settings, cache=Path(directory))


def _check(
    run: SpecRun[VerifySettings], checked: Checked, options: VerifyOptions, stages: Stages
) -> None:
    plan = checked.plan
    call = run.call
    seconds = infer_seconds(run.settings)
    for index, one in enumerate(plan.old):
        marked = any(claim.marks for claim in one.model.linearizabilities)  # lemmas may need them
        # It may violate a claim that the new version has dropped, and its lemmas are still needed.
        alone = replace(options, objects=marked, vacuity=False, sizes=(), stops_at_bugs=False)
        alone = replace(alone, hints=options.hints.within(version_section(one)))
        with timed("old versions"):
            checked.old.append(stages(one, alone, Observer(call.advance), seconds))
        if (execution := _forbidden(checked.old[-1], checked.new)) is not None:
            checked.unsafe = index, execution
            return
    old = [_with_inferred(one, report) for one, report in zip(plan.old, checked.old, strict=True)]
    new = _with_inferred(plan.new, checked.new)
    if options.is_quick:
        seconds = 0.0

    def rolls(index: int) -> bool:
        """Whether an earlier upgrade can have been rolled, which nodes allow only with a proof."""
        try:
            pair = limited(None, partial(compose, [old[index]], old[index + 1], "rolling"))
        except Incompatible:
            return False
        earlier = replace(options, objects=False, hints=NO_HINTS)
        return attempt(pair, earlier, seconds, call.advance).execution is None

    def earlier(mode: Mode) -> Iterator[Mode]:
        for index, declared in enumerate(plan.earlier):
            stop = declared == "stop" or (mode == "stop" and not declared and not rolls(index))
            stop = stop or migrates_services(old[index], old[index + 1])
            if stop:
                note = f"the upgrade to {plan.old[index + 1].source.path} counts as a full stop"
                checked.history.setdefault(mode, []).append(note)
            yield "stop" if stop else "rolling"

    def check(mode: Mode, seconds: float) -> None:
        def progress(done: int, total: int, text: str) -> None:
            call.advance(done, total, f"{mode}: {text}")

        try:
            with timed("composing the versions"):
                composed = limited(None, partial(compose, old, new, mode, tuple(earlier(mode))))
        except Incompatible as error:
            if mode == (plan.mode or "stop"):
                raise
            first = error.diagnostics[0]
            checked.reasons[mode] = "not possible", f"{first.message} ({first.span})"
        except OutOfTime:
            checked.reasons[mode] = "unknown", "the time limit was reached; raise it with --timeout"
        else:
            checked.warnings |= dict.fromkeys(composed.warnings)
            with timed(f"upgrade, {mode}"):
                checked.attempts[mode] = attempt(composed, options, seconds, progress)

    if plan.mode is not None:
        check(plan.mode, seconds)
        return
    with budget(_ROLLING_SHARE * time_left()):
        check("rolling", seconds)
    if checked.proves("rolling"):
        check("rollback", min(seconds, options.search_seconds))
    else:
        check("stop", seconds)
        checked.reasons["rollback"] = "not checked", "it needs a rolling upgrade"


def _forbidden(old: Report, new: Report) -> Reachable | None:
    """Return a counterexample to an assertion of the old version, or to a claim that both make.

    An outline is an assertion of the model too, but only a lemma about its version.
    """
    claims = {p.formula for p in new.model.properties if p.kind == "safety"}
    outlines = {outline.span for outline in old.model.outlines}
    for result in old.properties:
        claim = result.property
        shared = claim.kind == "safety" and claim.formula in claims
        asserted = claim.kind == "assertion" and claim.span not in outlines
        if isinstance(result.execution, Reachable) and (shared or asserted):
            return result.execution
    return None


def _with_inferred(one: Compiled, report: Report) -> Compiled:
    if not report.inferred.text:
        return one
    text = f"{one.source.text.rstrip()}\n\n{report.inferred.text}"
    try:
        return compile_source(Source(one.source.path, text), one.protocol.imports)
    except SpecError:  # the prover had lemmas as terms, so nothing has compiled their texts yet
        texts = (pair for pair in report.inferred.lemmas if pair[1] in report.inferred.text)
        return with_those_that_compile(one, [Declaration(*pair) for pair in texts])[0]


def upgrade_document(checked: Checked, declared: bool = False) -> Verification:
    """Return the verdicts. A spec with a `declared` upgrade that is safe keeps its status."""
    plan, warnings = checked.plan, checked.all_warnings
    own = verification(checked.new, plan.new.source.path, warnings)
    if not checked.old:
        return structs.replace(own, upgrade_skipped=not declared)
    names = labels(len(plan.old) + 1)
    files = [one.source.path for one in (*plan.old, plan.new)]
    statuses = [report.status for report in checked.old] + ["not checked"] * len(plan.old)

    def verdict(mode: Mode) -> UpgradeMode:
        found, execution = checked.attempts.get(mode), None
        if found is not None and found.execution is not None:
            execution = upgrade_execution(found.composed.model, found.execution, found.composed)
        elif checked.unsafe is not None and mode == (plan.mode or "stop"):
            index, alone = checked.unsafe
            execution = upgrade_execution(checked.old[index].model, alone, names[index])
        return UpgradeMode(*checked.verdict(mode), execution, [*notes_on(found)] if found else [])

    composed = [found.composed for found in checked.attempts.values()]
    best = [found.composed for found in checked.attempts.values() if found.proved] or composed
    notes = [*changes(plan.old[-1], plan.new)]
    notes += (note for one in best for note in (*one.notes, *limits(one)))
    notes += (bound for found in checked.attempts.values() for bound in found.bounds)
    notes += (note for one in best for note in checked.history.get(one.steps[-1].mode, ()))
    assumed = (
        f"{entry.span.source.path}:{entry.span.line}: {entry.statement}"
        for one in best
        for entry in of_model(one.model)
    )
    upgrade = Upgrade(
        status=checked.status,
        versions=list(map(Version, names, files, (*statuses[: len(plan.old)], own.status))),
        mode=plan.mode,
        arguments=plan.arguments,
        declared=declared,
        unsafe=None if checked.unsafe is None else files[checked.unsafe[0]],
        stop=verdict("stop"),
        rolling=verdict("rolling"),
        rollback=verdict("rollback"),
        notes=list(dict.fromkeys(notes)),
        assumptions=list(dict.fromkeys(assumed)),
        spec_seconds=own.seconds,
        services=shared_services(plan.old[-1], plan.new),
    )
    status = own.status if declared and checked.safe else checked.status
    return structs.replace(own, status=status, seconds=round(checked.seconds, 3), upgrade=upgrade)
