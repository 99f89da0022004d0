"""The pipeline of `verify --from`: prove each version, then each mode of the upgrade."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from accordant.api.result import EXIT_CODES, Views, Warnings
from accordant.api.result_cache import ResultCache
from accordant.api.verdicts import MODES, Mode, Settings, VerifyResult
from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.diagnostics import Source
from accordant.frontend import Compiled, compile_source, compile_within
from accordant.interrupts import interruptible
from accordant.pipeline.calls import Call, worker_pool
from accordant.pipeline.lemmas import verify_with_found
from accordant.pipeline.proof import (
    _as_cached,
    _is_settled,
    _streamed,
    infer_seconds,
    options_of,
    prove,
    prove_all,
    result_of,
)
from accordant.pipeline.saved_executions import save_executions
from accordant.pipeline.sizes import checked_sizes, sized_for
from accordant.pipeline.upgrade_plan import Plan, plan_of
from accordant.pipeline.upgrade_proof import attempt
from accordant.pipeline.upgrade_verdicts import Checked
from accordant.prove.options import VerifyOptions
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.upgrade import of_upgrade
from accordant.report.ci.verify import of_diagnostics, of_report
from accordant.report.html.document import Part
from accordant.report.json.upgrade import execution_data, labels
from accordant.report.json.verify import report_data
from accordant.report.text.upgrade import upgrade_text
from accordant.report.text.verify import text_report
from accordant.upgrade import Incompatible, compose
from accordant.upgrade.deployment import limits
from accordant.verdict import Reachable, Report

if TYPE_CHECKING:
    from accordant_common.workers.pool import Crew

_ROLLING_SHARE = 0.7
"""How much of the time goes into rolling, when a full stop may have to be checked afterwards."""


def verify_upgrades(
    paths: Sequence[Path], settings: Settings, stored: ResultCache, call: Call
) -> list[VerifyResult]:
    """Verify some specs, each with the upgrade that the options or the spec itself names."""
    compiled = [compile_within(path, settings.timeout) for path in paths]
    plans = [plan_of(one, settings) for one in compiled]
    results, models = [], [one.model for one in compiled]
    for path, plan, model in zip(paths, plans, models, strict=True):
        own = sized_for(model, settings, models)
        if plan is None:
            results += prove_all([path], own, stored, call)
        else:
            results.append(_verify(plan, own, stored, call))
    return results


def _verify(plan: Plan, settings: Settings, stored: ResultCache, call: Call) -> VerifyResult:
    own, path = None, plan.new.source.path  # the report on the spec alone, which `--from` omits
    warnings = () if settings.previous else plan.new.warnings
    call.begin(plan.new.model.name, Warnings.of(warnings))

    def streamed(cached: Settings, pool: Crew | None, call: Call) -> Report:
        nonlocal own
        report, own = _streamed(plan.new, cached, pool, call)
        return report

    with worker_pool(settings.workers) as pool:
        checked = check_upgrade(
            plan, settings, pool, call, first=None if settings.previous else streamed
        )
    result = upgrade_result(checked, settings.details, own)
    call.warn(Warnings.of([w for w in checked.all_warnings if w not in warnings]))
    if settings.rechecks:
        from accordant.pipeline.independent_checks import with_checks

        result = with_checks(result, plan.new, checked.new, checked, settings, call)
    call.report(result)
    decided = checked.old and all(checked.verdict(mode)[0] != "unknown" for mode in MODES)
    if decided and _is_settled(checked.new) and not plan.has_modules:
        own = own and text_report(_as_cached(checked.new), path, settings.details)
        stored.store(upgrade_result(checked, settings.details, own))
    if settings.save_executions is not None:
        _save(settings.save_executions, checked, call)
    return result


def _save(directory: Path, checked: Checked, call: Call) -> None:
    """Write each counterexample as a schedule for `simulate --replay`."""
    plan = checked.plan
    save_executions(directory, plan.new, ((e.name, e) for e in checked.new.executions), call.warn)
    if checked.unsafe is not None:
        index, alone = checked.unsafe
        save_executions(directory, plan.old[index], [(alone.name, alone)], call.warn)
    for mode, found in checked.attempts.items():
        if found.execution is not None:
            named = [(f"{mode}-{found.execution.name}", found.execution)]
            save_executions(directory, found.composed, named, call.warn)


def check_upgrade(
    plan: Plan,
    settings: Settings,
    pool: Crew | None,
    call: Call,
    *,
    search: bool = True,
    first: Callable[[Settings, Crew | None, Call], Report] | None = None,
) -> Checked:
    """Verify an upgrade. Without `search`, no counterexample to the new version is looked for.

    `first` verifies the new version by itself, in place of `prove`.
    """
    start, first = time.monotonic(), first or partial(prove, plan.new, search=search)
    with _with_cache(settings) as cached, interruptible(give_up=None), budget(settings.timeout):
        checked = Checked(plan, first(cached, pool, call))
        status, sizes = checked.new.status, checked_sizes(plan.new.model, settings)
        if status == "nothing claimed" or not EXIT_CODES[status] or checked.new.open_claims:
            options = replace(options_of(cached, pool), instances=False, sizes=sizes)
            _check(checked, cached, options, call)
    checked.seconds = time.monotonic() - start
    return checked


@contextmanager
def _with_cache(settings: Settings) -> Iterator[Settings]:
    """Let the proofs of one run share their obligations, even if nothing is to be kept."""
    if settings.cache is not False:
        yield settings
        return
    with tempfile.TemporaryDirectory() as directory:
        yield replace(settings, cache=directory)


def _check(checked: Checked, settings: Settings, options: VerifyOptions, call: Call) -> None:
    plan, seconds = checked.plan, infer_seconds(settings)
    for index, one in enumerate(plan.old):
        marked = any(claim.marks for claim in one.model.linearizabilities)  # lemmas may need them
        alone = replace(options, objects=marked, vacuity=False, sizes=())
        checked.old.append(verify_with_found(one, alone, call.advance, seconds))
        if (execution := _forbidden(checked.old[-1], checked.new)) is not None:
            checked.unsafe = index, execution
            return
    old = [_with_inferred(one, report) for one, report in zip(plan.old, checked.old, strict=True)]
    new = _with_inferred(plan.new, checked.new)

    def rolls(index: int) -> bool:
        """Whether an earlier upgrade can have been rolled, which nodes allow only with a proof."""
        try:
            pair = limited(None, partial(compose, [old[index]], old[index + 1], "rolling"))
        except Incompatible:
            return False
        return (
            attempt(pair, replace(options, objects=False), seconds, call.advance).execution is None
        )

    def earlier(mode: Mode) -> Iterator[Mode]:
        for index, declared in enumerate(plan.earlier):
            stop = declared == "stop" or (mode == "stop" and not declared and not rolls(index))
            if stop:
                note = f"the upgrade to {plan.old[index + 1].source.path} counts as a full stop"
                checked.history.setdefault(mode, []).append(note)
            yield "stop" if stop else "rolling"

    def check(mode: Mode, seconds: float) -> None:
        def progress(done: int, total: int, text: str) -> None:
            call.advance(done, total, f"{mode}: {text}")

        try:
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
    """Return a counterexample to an assertion of the old version, or to a claim that both make."""
    claims = {p.formula for p in new.model.properties if p.kind == "safety"}
    for result in old.properties:
        claim = result.property
        shared = claim.kind == "safety" and claim.formula in claims
        if isinstance(result.execution, Reachable) and (shared or claim.kind == "assertion"):
            return result.execution
    return None


def _with_inferred(one: Compiled, report: Report) -> Compiled:
    if not report.inferred.text:
        return one
    text = f"{one.source.text.rstrip()}\n\n{report.inferred.text}"
    return compile_source(Source(one.source.path, text), one.protocol.imports)


# --- the result ---------------------------------------------------------------------------------


def _data(checked: Checked, whole: str) -> dict[str, Any]:
    plan = checked.plan
    names = labels(len(plan.old) + 1)
    statuses = [report.status for report in checked.old] + ["not checked"] * len(plan.old)
    files = [one.source.path for one in (*plan.old, plan.new)]
    versions = zip(names, files, (*statuses[: len(plan.old)], checked.new.status), strict=True)
    modes: dict[str, Any] = {}
    for mode in MODES:
        (status, reason), found = checked.verdict(mode), checked.attempts.get(mode)
        execution = None
        if found is not None and found.execution is not None:
            execution = execution_data(found.composed.model, found.execution, found.composed)
        elif checked.unsafe is not None and mode == (plan.mode or "stop"):
            index, alone = checked.unsafe
            execution = execution_data(checked.old[index].model, alone, names[index])
        details = [] if found is None else list(found.notes)
        modes[mode] = {
            "status": status,
            "reason": reason,
            "execution": execution,
            "details": details,
        }
    composed = [found.composed for found in checked.attempts.values()]
    best = [found.composed for found in checked.attempts.values() if found.proved] or composed
    notes = [note for one in best for note in (*one.notes, *limits(one))]
    notes += (bound for found in checked.attempts.values() for bound in found.bounds)
    notes += (note for one in best for note in checked.history.get(one.steps[-1].mode, ()))
    upgrade = {
        "status": checked.status,
        "versions": [{"label": n, "file": file, "status": status} for n, file, status in versions],
        "mode": plan.mode,
        "arguments": plan.arguments,
        "unsafe": None if checked.unsafe is None else files[checked.unsafe[0]],
        **modes,
        "notes": list(dict.fromkeys(notes)),
        "assumptions": list(
            dict.fromkeys(
                f"{span.source.path}:{span.line}: {span.text}"
                for one in best
                for span in one.model.assumed
            )
        ),
    }
    more = {"status": whole, "seconds": round(checked.seconds, 3), "upgrade": upgrade}
    return report_data(checked.new, files[-1]) | more


def upgrade_result(checked: Checked, details: bool = False, own: str | None = None) -> VerifyResult:
    """Return the verdicts as a result.

    With `own`, the text of the report on the spec alone, the result extends that report, and keeps
    its status if the upgrade is safe.
    """
    new, path = checked.plan.new, checked.plan.new.source.path
    if not checked.old:
        text = own or f"{text_report(checked.new, path, details)}The upgrade was not checked.\n"
        return result_of(new, checked.new, text)
    status = checked.new.status if own and checked.safe else checked.status
    data, warnings = cache(partial(_data, checked, status)), checked.all_warnings

    def whole() -> str:
        return (f"{own}\n" if own else "") + upgrade_text(data())

    def outcomes() -> Iterator[Outcome]:
        yield from of_diagnostics(warnings)
        yield from of_report(checked.new, path)
        yield from of_upgrade(data())

    def part() -> Part:
        from accordant.report.html.verify import verify_part

        return verify_part(data(), whole(), new.source.text)

    return VerifyResult(
        protocol=new.model.name,
        file=Path(path),
        status=status,
        warnings=Warnings.of(warnings),
        _views=Views(whole, data, outcomes, part),
    )
