"""`build`: a Python module for a proved spec."""

import os
import shlex
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from accordant.deadline import Account, OutOfTime, phase, time_left
from accordant.describe.common import on_demand, spec_header
from accordant.describe.proofs.verify import verification
from accordant.describe.validation import validation as described
from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.document.modules import Build, Growth, Renamed
from accordant.document.proofs import Checks, ModelChecked, Property, Verification
from accordant.emit import emit, module_name
from accordant.emit.indexing.scans import scans
from accordant.emit.interface.open_roles import anonymous_roles
from accordant.emit.interface.upgrades import Previous, summary
from accordant.emit.output import writing_modules
from accordant.emit.scopes import renamed
from accordant.errors import InternalError
from accordant.frontend import Compiled, compile_within
from accordant.heuristics import announcing_failures, optional
from accordant.model.assumptions import statements
from accordant.options.settings import BuildSettings, VerifySettings
from accordant.pipeline.checks import Validated, validated
from accordant.pipeline.context import (
    Call,
    Extras,
    SpecRun,
    Warnings,
    known_names,
    sized_for,
    worker_pool,
)
from accordant.pipeline.files import MODULE, may_write
from accordant.pipeline.left_open import check_names, flags, late_liveness, undecided_liveness
from accordant.pipeline.upgrades import Plan, plan_of, recorded
from accordant.report.text import independent_checks as rechecks
from accordant.report.text import validation as wording
from accordant.typecheck.warnings.growth import growing
from accordant.validation.result import Check
from accordant.verdict import Possible, Report, Status
lazy from accordant.describe.proofs.news import in_words
lazy from accordant.pipeline.checks import Contradicted, recheck
lazy from accordant.pipeline.proof import hints_of
lazy from accordant.pipeline.saving import proof_file
lazy from accordant.pipeline.upgrades import check_upgrade, upgrade_document
lazy from accordant.pipeline.verify import report_on, run_stages
lazy from accordant.prove.obligations import Observer
lazy from accordant.upgrade.deployment import limits

if TYPE_CHECKING:
    from accordant.pipeline.upgrades import Checked

BUILT: frozenset[Status] = frozenset(("proved", "as expected", "nothing claimed"))
"""What a spec may be found to be to be built: a module says itself if nothing was to be proved."""

_EMITTING = "generating the module"


def run_build(
    paths: Sequence[Path], given: BuildSettings, call: Call, pending: ExitStack
) -> list[Build]:
    """Build specs. No module is written unless all of them pass.

    The modules replace the old ones when the caller leaves `pending` without an error. It first
    writes its reports, so that there is no new module without them.
    """
    settings, output, unproved, check = given.proof, given.output, given.unproved, given.check
    accounts = [Account(settings.timeout) for _ in paths]
    compiled = []
    for path, account in zip(paths, accounts, strict=True):
        with account.running():
            compiled.append(compile_within(path, None))
    models = [one.model for one in compiled]
    check_names(given.leave_open, models)
    targets = _targets(paths, output, compiled)
    plans = {}
    for (target, one), account in zip(targets.items(), accounts, strict=True):
        with account.running():
            plans[target] = plan_of(one, settings)

    # Each spec is finished before the next begins, so that time runs out on the last ones only.
    proofs: dict[Path, _Proof] = {}
    modules: dict[Path, _Module] = {}
    refused: dict[Path, Diagnostic] = {}
    with worker_pool(None if unproved else settings.workers) as pool:
        for (target, one), account in zip(targets.items(), accounts, strict=True):
            try:
                with account.running():
                    if unproved:
                        modules[target] = _without_proof(one, target, plans[target])
                        continue
                    # With `check`, the interpreter runs too when the proof is rechecked.
                    own = sized_for(one.model, settings, models)
                    own = replace(own, check=True, save_proof=not check)
                    run = SpecRun(one, own, call, pool, hints=hints_of(one, own))
                    proof = proofs[target] = _proof(run, plans[target])
                    if proof.refusal is not None:
                        refused[target] = proof.refusal
                        continue
                    modules[target] = _checked(run, target, proof, compare=check)
            except OutOfTime as error:
                if error is call.raised:
                    raise
                refused[target] = _interrupted(one, error)
    wrong = [module.difference for module in modules.values() if module.difference]
    modules = {path: module for path, module in modules.items() if not module.difference}
    passes = not (wrong or refused) and all(module.passes for module in modules.values())
    if passes and not check:
        _check_targets(targets)
        pending.enter_context(writing_modules({path: one.text for path, one in modules.items()}))
    results = []
    for path, module in modules.items():
        status = _compared(path, module) if check else "written" if passes else "not written"
        run = SpecRun(targets[path], settings, call)
        results.append(_report(run, path, module, proofs.get(path), status))
    if wrong:
        # Their help offers a build without validation, which would write the wrong module too.
        call.warn(Warnings.of([replace(one, help=None) for one in refused.values()]))
        raise InternalError("\n".join(wrong))
    if refused:
        raise SpecError(tuple(refused.values()))
    return results


def _compared(path: Path, module: _Module) -> str:
    """Return whether the file at `path` is the module."""
    present, code = _read(path) or "", wording.without_statement
    if module.validation.out_of_time and code(present) == code(module.text):
        return "unknown"
    return "current" if present == module.text else "stale"


def _report(
    run: SpecRun[VerifySettings], path: Path, module: _Module, proof: _Proof | None, status: str
) -> Build:
    one = run.spec
    checks, late = module.validation.checks, module.validation.out_of_time
    undecided = () if proof is None else proof.undecided
    live = () if proof is None or proof.report is None else undecided_liveness(proof.report)
    known = known_names(one.model)
    sizes = ",".join(f"{name}={n}" for name, n in run.settings.size if name in known)
    verify, more = ("accordant", "verify", one.source.path), ("--size", sizes) * bool(sizes)
    with announcing_failures(run.call.warn):
        notes = _costs(one)
    document = Build(
        **spec_header(one, status),
        module=str(path),
        upgrades=[summary(entry) for entry in (proof.upgrades if proof else ())],
        limits=list(proof.limits if proof else ()),
        notes=notes,
        open=list(undecided),
        next=[shlex.join((*verify, "--only", name, *more)) for name in undecided],
        validation=None if proof is None else described(checks, late),
        check=module.check,
        renamed=[Renamed(*names) for names in renamed(one.protocol)],
        on_demand=[] if proof is None else on_demand(one.model, one.source.path),
        anonymous=anonymous_roles(one.protocol),
        out_of_time=late or _has_late_checker(module.check),
        model_checked=[] if proof is None or proof.report is None else [*proof.report.held_claims],
        open_liveness=[name for name in undecided if name in live],
        left_open=[] if proof is None else [*proof.left_open],
    )
    objects = {"source": module.text, "checks": checks}
    run.call.report(document, Extras(warnings=Warnings.of(one.warnings), objects=objects))
    return document


@optional("the advice on costs", list[Growth]())
def _costs(one: Compiled) -> list[Growth]:
    return [
        Growth("growth", g.role.type.name, g.variable.name, g.span.line, g.message)
        for g in growing(one.protocol)
    ] + [Growth("scan", n.service, n.variable, n.span.line, n.message) for n in scans(one.protocol)]


def _targets(paths: Sequence[Path], output: Path, compiled: list[Compiled]) -> dict[Path, Compiled]:
    targets: dict[Path, Compiled] = {}
    for path, one in zip(paths, compiled, strict=True):
        target = output / f"{module_name(str(path))}.py"
        if target in targets:
            other = targets[target].source.path
            raise SpecError(
                (
                    Diagnostic(
                        Code.CANNOT_WRITE,
                        f"{other} and {path} would both be built into {target}",
                        one.protocol.span,
                        "rename one of the files, or build them into different directories",
                    ),
                )
            )
        targets[target] = one
    return targets


def _check_targets(targets: Mapping[Path, Compiled]) -> None:
    """Raise `SpecError` if a module would replace a file that is not a generated module."""
    errors = tuple(
        Diagnostic(
            Code.CANNOT_WRITE,
            f"{target} exists and was not generated by accordant; nothing was written",
            one.protocol.span,
            "choose another directory with --output, or rename the spec or that file",
        )
        for target, one in targets.items()
        if not may_write(target, MODULE)
    )
    if errors:
        raise SpecError(errors)


def _relative(one: Compiled, target: Path) -> str:
    """Return the path of the spec as seen from the module, the same wherever this is run."""
    spec, folder = Path(one.source.path).resolve(), target.parent.resolve()
    up = 0
    while not spec.is_relative_to(folder):
        folder, up = folder.parent, up + 1
    return "/".join([".."] * up + list(spec.relative_to(folder).parts))


def _read(path: Path) -> str | None:
    try:
        return path.read_text(encoding="utf-8")
    except OSError, UnicodeDecodeError:
        return None


@dataclass(frozen=True, slots=True)
class _Proof:
    """What was found out about a spec; without a `report`, it was not verified."""

    report: Report | None
    upgrades: tuple[Previous, ...] = ()
    refusal: Diagnostic | None = None
    limits: tuple[str, ...] = ()
    upgrade: Checked | None = None
    left_open: tuple[str, ...] = ()

    @property
    def undecided(self) -> tuple[str, ...]:
        """The claims that keep the build from passing."""
        names = () if self.report is None else self.report.open_claims
        return tuple(name for name in names if name not in self.left_open)


@dataclass(frozen=True, slots=True)
class _Module:
    """The text of a module and its validation. With a `difference`, it must not be written.

    `check` has the results of the proof checker and the interpreter. It `passes` unless a claim
    is undecided or the time ran out.
    """

    text: str
    validation: Validated
    difference: str = ""
    check: Checks | None = None
    passes: bool = True


def _checked(
    run: SpecRun[VerifySettings], target: Path, proof: _Proof, *, compare: bool
) -> _Module:
    """Check a proof independently, and make its module.

    To `compare` is to get the same answer with any solver: the statement on the proof check is
    then taken from the existing module.
    """
    assert proof.report is not None
    if compare:
        return _validated(run, target, proof, rechecks.statement_in(_read(target) or ""))
    if proof.undecided:
        return _Module("", Validated(()), passes=False)
    report = proof_file.recorded(run, proof.report, proof.upgrade)
    try:
        found = recheck(run, report, proof.upgrade).checks
    except Contradicted as error:
        return _Module("", Validated(()), f"{error} {target} is not written.")
    except OutOfTime as error:
        if error is run.call.raised:
            raise
        late = Validated((Check("", "all parts", "undecided", str(error)),), out_of_time=True)
        return _Module("", late, passes=False)
    finally:
        proof_file.write(run)  # also if the recheck is late, so that the next run gets further
    if _has_late_checker(found):
        return _Module("", Validated(()), check=found, passes=False)
    return replace(_validated(run, target, proof, rechecks.statement(found.checker)), check=found)


def _has_late_checker(check: Checks | None) -> bool:
    """Whether the time limit has kept the proof checker from confirming an obligation."""
    if check is None:
        return False
    return any(one.cause == "out_of_time" for one in check.checker.undecided)


def _validated(run: SpecRun[VerifySettings], target: Path, proof: _Proof, stated: str) -> _Module:
    """Emit and validate a module. Only the header then changes, to say what was found.

    `stated` are the header's lines on the proof check.
    """
    one = run.spec
    has_cache = run.settings.cache is not False
    text = phase(_EMITTING, lambda: _text(one, target, proof, stated + wording.statement(())))
    try:
        found = validated(text, one, time_left(), has_cache, run.call, proof.upgrades)
    except Exception as error:  # a bug in the validator must not withhold a proved module
        if error is run.call.raised or os.environ.get("ACCORDANT_DEBUG"):
            raise
        reason = f"internal error in the validator: {InternalError.of(error)}"
        found = Validated((Check("", "all parts", "undecided", reason),))
    statement = wording.statement(described(found.checks).checks)
    if found.status == "validated" and statement == wording.statement(()):
        return _Module(text, found)
    if found.status == "differs":  # lines are those of the module that the user can get
        final = _text(one, target, _Proof(None, proof.upgrades), wording.UNPROVED)
    else:
        final = _text(one, target, proof, stated + statement)
    found = found.shifted(final.count("\n") - text.count("\n"))
    parts = described(found.checks).checks
    wrong = wording.miscompiled(parts, str(target)) if found.status == "differs" else ""
    return _Module(final, found, wrong, passes=not found.out_of_time)


def _text(one: Compiled, target: Path, proof: _Proof, validation: str) -> str:
    """Return the text of a module."""
    results = () if proof.report is None else proof.report.linearizabilities
    liveness = () if proof.report is None else proof.report.eventualities
    return emit(
        one.protocol,
        spec_path=_relative(one, target),
        proved=proof.report is not None,
        model_checked=tuple(result.claim.name for result in results if result.status != "proved"),
        upgrades=proof.upgrades,
        validation=validation,
        left_open=proof.left_open,
        budgets={
            one.eventuality.name: one.verdict.budget
            for one in liveness
            if isinstance(one.verdict, Possible) and one.verdict.budget and one.status == "holds"
        },
        assumed=_assumed(one, proof),
    )


def _assumed(one: Compiled, proof: _Proof) -> list[str]:
    """Return what the verdicts in a module's header assume."""
    if (report := proof.report) is None:
        return []
    proved = [r.eventuality for r in report.eventualities if r.status == "proved"]
    possible = [r.possibility for r in report.possibilities if r.status == "holds"]
    holding = [r.eventuality for r in report.eventualities if r.status == "holds"]
    attempts = () if proof.upgrade is None else proof.upgrade.attempts.values()
    upgrades = [attempt.composed.model for attempt in attempts if attempt.proved]
    return statements(one.model, proved, [*possible, *holding], upgrades)


def _without_proof(one: Compiled, target: Path, plan: Plan | None) -> _Module:
    def text() -> str:
        upgrades = () if plan is None else recorded(plan, None)
        return _text(one, target, _Proof(None, upgrades), wording.UNPROVED)

    return _Module(phase(_EMITTING, text), Validated(()))


def _proof(run: SpecRun[VerifySettings], plan: Plan | None) -> _Proof:
    """Verify a spec, and the upgrade to it if there is one."""
    one = run.spec
    named = run.settings.left_open
    run.call.begin(one.model.name)
    if plan is not None:
        return _leaving_open(_upgrade(run, plan), named)
    observer = Observer(run.call.advance, announce=in_words(run.call.warn))
    report = report_on(one, run.settings, run.pool, observer, search=False, hints=run.hints)
    document = verification(report, one.source.path, one.warnings)
    run.call.report(document, Extras(one.source, Warnings.of(one.warnings)))
    refusal = None if _may_build(report) else _refusal(one, report, document, named)
    return _leaving_open(_Proof(report, (), refusal), named)


def _leaving_open(proof: _Proof, named: tuple[str, ...]) -> _Proof:
    assert proof.report is not None
    left_open = tuple(name for name in undecided_liveness(proof.report) if name in named)
    return replace(proof, left_open=left_open)


def _may_build(report: Report) -> bool:
    return report.status in BUILT or bool(report.open_claims)


def _upgrade(run: SpecRun[VerifySettings], plan: Plan) -> _Proof:
    observer = Observer(run.call.advance, announce=in_words(run.call.warn))
    first = partial(
        report_on, plan.new, observer=observer, search=False, is_upgrade=True, hints=run.hints
    )
    checked = check_upgrade(run, plan, first, run_stages)
    run.call.warn(Warnings.of(tuple(checked.warnings)))
    document = upgrade_document(checked)
    run.call.report(document, Extras(plan.new.source, Warnings.of(checked.all_warnings)))
    if not _may_build(checked.new):
        return _Proof(
            checked.new, (), _refusal(plan.new, checked.new, document, run.settings.left_open)
        )
    if not checked.safe:
        message = (
            f"the upgrade from {plan.old[-1].source.path} is not proved, "
            f"so `{plan.new.protocol.name}` is not built: {checked.verdict(plan.mode or 'stop')[1]}"
        )
        advice = f"run `accordant verify {plan.arguments}` for details, or build it with --unproved"
        assert document.upgrade is not None
        found = document.upgrade.modes[plan.mode or "stop"].execution
        details = None if found is None else found.text
        refusal = Diagnostic(
            Code.UNPROVED, message, plan.new.protocol.span, advice, details=details
        )
        return _Proof(checked.new, (), refusal)
    rolling = checked.proves("rolling")
    entries = recorded(plan, "rolling" if rolling else "stop", rollback=checked.proves("rollback"))
    notes = (n for one in checked.attempts.values() if one.proved for n in limits(one.composed))
    return _Proof(checked.new, entries, limits=tuple(dict.fromkeys(notes)), upgrade=checked)


def _refusal(
    one: Compiled, report: Report, document: Verification, named: tuple[str, ...]
) -> Diagnostic:
    """Say that a spec is not proved, with a counterexample if one was found."""
    message = f"`{one.protocol.name}` is not proved, so it is not built"
    advice = f"run `accordant verify {one.source.path}` for details, or build it with --unproved"
    claims: tuple[Property | ModelChecked, ...] = (
        *document.properties,
        *document.linearizabilities,
        *document.liveness,
    )
    for claim in claims:
        if claim.status == "refuted" and claim.execution is not None:
            message += f": `{claim.name}` is refuted"
            details = claim.execution.text
            return Diagnostic(Code.UNPROVED, message, one.protocol.span, advice, details=details)
    late = [finding.message for finding in report.findings if finding.kind == "out_of_time"]
    if report.status == "unknown" and late:
        message += f": {late[0]}"
        advice = f"raise it with --timeout, or run `accordant verify {one.source.path}` for details"
        live = late_liveness(report, late[0])
        if not set(named).issuperset(live):
            advice += f". To build it with its liveness undecided, give {flags(live)}"
    if report.status == "vacuous" and report.vacuity is None:
        name = next(result.property.name for result in report.properties if result.is_vacuous)
        message += f": `{name}` is true of any code"
        advice = "correct that claim or delete it, or build the spec with --unproved"
    return Diagnostic(Code.UNPROVED, message, one.protocol.span, advice)


def _interrupted(one: Compiled, error: OutOfTime) -> Diagnostic:
    message = f"`{one.protocol.name}` is not built: {str(error) or 'the time limit was reached'}"
    return Diagnostic(Code.UNPROVED, message, one.protocol.span, "raise it with --timeout")
