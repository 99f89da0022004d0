"""`accordant.build`: a Python module for a proved spec."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

from accordant import library
from accordant.api.result import EXIT_CODES, Result, Views, Warnings
from accordant.api.verdicts import Mode, Settings, previous_of, size_of
from accordant.check.growth import growing
from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.emit import emit, module_name
from accordant.emit.output import write_modules
from accordant.emit.scopes import renamed
from accordant.emit.upgrades import Previous, summary
from accordant.errors import InternalError
from accordant.frontend import Compiled, compile_within
from accordant.modelcheck import LIVENESS_STATES
from accordant.pipeline import calls
from accordant.pipeline.calls import Call, Callback, PathLike
from accordant.pipeline.overwriting import MODULE, may_write
from accordant.pipeline.sizes import known_names, sized_for
from accordant.pipeline.upgrade_plan import Plan, plan_of
from accordant.pipeline.upgrade_records import recorded
from accordant.pipeline.validator_run import Validated, validated
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.rechecks import of_check
from accordant.report.ci.validation import of_build
from accordant.report.json.validation import validation_data
from accordant.report.text import rechecks
from accordant.report.text import validation as wording
from accordant.translation.result import Check
from accordant.verdict import Report, Status

if TYPE_CHECKING:
    from accordant_common.workers.pool import Crew

    from accordant.pipeline.upgrade_verdicts import Checked

_Status: TypeAlias = Literal["written", "current", "stale", "unknown"]

_STALE = "out of date: differs from the output of `accordant build`"
_RENAMED = "{}: note: the {kind} `{name}` is called `{python}` in the module\n"
_UNCHECKED = (
    "unknown: the code is up to date, but the time limit was reached before the header's "
    "statement on validation was checked; raise it with --timeout"
)

BUILT: frozenset[Status] = frozenset(("proved", "as expected", "nothing claimed"))
"""What a spec may be found to be to be built: a module says itself if nothing was to be proved."""


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class BuildResult(Result):
    """The result of `build`: the module's `path` and its `source`. It can be used as that path.

    `checks` are the verdicts of translation validation; an unproved module has none. `open` are the
    model-checked claims that are undecided: the module is written, but the result does not pass.
    """

    command = "build"

    status: _Status
    path: Path
    source: str
    proved: bool
    checks: tuple[Check, ...] = ()
    open: tuple[str, ...] = ()

    @property
    def exit_code(self) -> int:
        """The exit code of the same command on the command line."""
        return EXIT_CODES[self.status] or (EXIT_CODES["unknown"] if self.open else 0)

    @property
    def validated(self) -> bool:
        """Whether every part of the module was validated against the model."""
        return bool(self.checks) and all(check.status == "validated" for check in self.checks)

    def __fspath__(self) -> str:
        return str(self.path)


def build(
    spec: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    output: PathLike = "generated",
    unproved: bool = False,
    check: bool = False,
    timeout: float = 300.0,
    liveness_states: int = LIVENESS_STATES,
    size: Mapping[str, int] | str | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> BuildResult:
    """Prove a spec, and validate and write its module into `output`; with `check`, only compare.

    The upgrade from the `previous` versions, or from those that the spec names, is proved too, and
    recorded in the module.
    Raises `SpecError` if the spec has errors or is not proved, or if the module would replace a
    file that Accordant did not generate. Raises `InternalError` if the code differs from the
    model, or if the proof checker or the interpreter contradicts the proof.
    """
    calls.check_flags(unproved=unproved, check=check)
    settings = Settings(
        timeout=timeout,
        liveness_states=liveness_states,
        size=size_of(size),
        jobs=jobs,
        workers=workers,
        cache=cache,
        previous=previous_of(previous),
        mode=mode,
    )
    path, folder = calls.path_of("spec", spec, library.spec), calls.path_of("output", output)
    (result,) = build_all([path], folder, settings, progress, unproved=unproved, check=check)
    return result


def build_all(
    paths: Sequence[Path],
    output: Path,
    settings: Settings,
    progress: Callback | None,
    *,
    unproved: bool,
    check: bool,
) -> list[BuildResult]:
    """Build several specs. Those that are proved are built even if others are refused."""
    with calls.calling(progress, settings.cache) as call:
        compiled = [compile_within(path, settings.timeout) for path in paths]
        targets = _targets(paths, output, compiled)
        plans = {target: plan_of(one, settings) for target, one in targets.items()}
        proofs = {} if unproved else _proofs(targets, plans, settings, call)
        refused = {path: proof.refusal for path, proof in proofs.items() if proof.refusal}
        modules = {
            target: _checked(one, target, proofs[target], settings, call, compare=check)
            if target in proofs
            else _Module(
                _text(one, target, _unproved(plans[target]), wording.UNPROVED), Validated(())
            )
            for target, one in targets.items()
            if target not in refused
        }
        wrong = [module.difference for module in modules.values() if module.difference]
        modules = {path: module for path, module in modules.items() if not module.difference}
        if not check:
            _check_targets({path: targets[path] for path in modules})
            write_modules({path: module.text for path, module in modules.items()})
        results = [
            call.report(_result(targets[path], path, module, proofs.get(path), settings, check))
            for path, module in modules.items()
        ]
        if wrong:
            call.warn(Warnings.of(tuple(refused.values())))
            raise InternalError("\n".join(wrong))
        if refused:
            raise SpecError(tuple(refused.values()))
        return results


def _result(
    one: Compiled,
    path: Path,
    module: _Module,
    proof: _Proof | None,
    settings: Settings,
    check: bool,
) -> BuildResult:
    status: _Status
    spec, notes, proved = one.source.path, _notes(one), proof is not None
    checks, late = module.validation.checks, module.validation.out_of_time
    outcomes = of_build(checks, str(path))
    names = [{"kind": k, "name": n, "python": p} for k, n, p in renamed(one.protocol)]
    present = _read(path) if check else None
    if not check:
        status, text = "written", f"{path}: written{'' if proved else ', not proved'}\n"
        text += "".join(f"  {summary(entry)}\n" for entry in (proof.upgrades if proof else ()))
        text += "".join(f"  note: {limit}\n" for limit in (proof.limits if proof else ()))
        if module.check is not None:
            text += "".join(f"  {line}\n" for line in rechecks.lines(module.check))
            outcomes += of_check(module.check, spec, "warning")
        text += wording.of_build(checks, str(path), late) if proved else ""
        text += "".join(f"{spec}:{note['line']}: note: {note['message']}\n" for note in notes)
        text += "".join(_RENAMED.format(spec, **name) for name in names)
    elif late and wording.without_statement(present or "") == wording.without_statement(
        module.text
    ):
        status, text = "unknown", f"{path}: {_UNCHECKED}\n"
        outcomes.append(Outcome(spec, "module", str(path), "unknown", text.rstrip()))
    elif present == module.text:
        status, text = "current", ""
        outcomes.append(Outcome(spec, "module", str(path), "passed", "up to date"))
    else:
        status, text = "stale", f"{path}: {_STALE}\n"
        outcomes.append(Outcome(spec, "module", str(path), "failed", text.rstrip()))
    undecided = () if proof is None or proof.report is None else proof.report.open_claims
    sizes = ",".join(f"{name}={n}" for name, n in settings.size if name in known_names(one.model))
    for name in undecided:
        command = shlex.join(["verify", spec, "--only", name, *(("--size", sizes) * bool(sizes))])
        message = f"{name} is undecided; run `accordant {command}` for the reason"
        text += f"{path}: unknown: {message}\n"
        outcomes.append(Outcome(spec, "module", f"{path}: {name}", "unknown", message))
    data = {"file": spec, "protocol": one.model.name, "status": status, "module": str(path)}
    validation = validation_data(checks, late) if proved else None
    more = {
        "notes": notes,
        "open": list(undecided),
        "validation": validation,
        "check": module.check,
    }
    return BuildResult(
        protocol=one.model.name,
        file=Path(spec),
        status=status,
        warnings=Warnings.of(one.warnings),
        path=path,
        source=module.text,
        proved=proved,
        checks=checks,
        open=undecided,
        _views=Views(lambda: text, lambda: {**data, **more, "renamed": names}, lambda: outcomes),
    )


def _notes(one: Compiled) -> list[dict[str, str | int]]:
    return [
        {
            "kind": "growth",
            "role": growth.role.type.name,
            "variable": growth.variable.name,
            "line": growth.variable.span.line,
            "message": growth.message,
        }
        for growth in growing(one.protocol)
    ]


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
    except (OSError, UnicodeDecodeError):
        return None


@dataclass(frozen=True, slots=True)
class _Proof:
    """What was found out about a spec; without a `report`, it was not verified."""

    report: Report | None
    upgrades: tuple[Previous, ...] = ()
    refusal: Diagnostic | None = None
    limits: tuple[str, ...] = ()
    upgrade: Checked | None = None


@dataclass(frozen=True, slots=True)
class _Module:
    """The text of a module and its validation. With a `difference`, it must not be written.

    `check` has the results of the proof checker and the interpreter, as in the JSON report.
    """

    text: str
    validation: Validated
    difference: str = ""
    check: Mapping[str, Any] | None = None


def _checked(
    one: Compiled, target: Path, proof: _Proof, settings: Settings, call: Call, *, compare: bool
) -> _Module:
    """Check a proof independently, and make its module.

    To `compare` is to get the same answer with any solver: the statement on the proof check is
    then taken from the existing module.
    """
    call.begin(one.model.name)
    if compare:
        stated = rechecks.statement_in(_read(target) or "")
        return _validated(one, target, proof, settings, call, stated)
    from accordant.pipeline.independent_checks import Contradicted, recheck

    assert proof.report is not None
    try:
        found = recheck(one, proof.report, proof.upgrade, replace(settings, check=True), call).data
    except Contradicted as error:
        return _Module("", Validated(()), f"{error} {target} is not written.")
    module = _validated(one, target, proof, settings, call, rechecks.statement(found["checker"]))
    return replace(module, check=found)


def _validated(
    one: Compiled, target: Path, proof: _Proof, settings: Settings, call: Call, stated: str
) -> _Module:
    """Emit and validate a module. If a part is not validated, only the header then changes.

    `stated` are the header's lines on the proof check.
    """
    text = _text(one, target, proof, stated + wording.statement(()))
    try:
        found = validated(text, one, settings.timeout, settings.cache is not False, call)
    except Exception as error:  # a bug in the validator must not withhold a proved module
        if error is call.raised or os.environ.get("ACCORDANT_DEBUG"):
            raise
        reason = f"internal error in the validator: {InternalError.of(error)}"
        found = Validated((Check("", "all parts", "undecided", reason),))
    if found.status == "validated":
        return _Module(text, found)
    if found.status == "differs":  # lines are those of the module that the user can get
        final = _text(one, target, _Proof(None, proof.upgrades), wording.UNPROVED)
    else:
        statement = wording.statement(found.checks, found.out_of_time)
        final = _text(one, target, proof, stated + statement)
    found = found.shifted(final.count("\n") - text.count("\n"))
    wrong = wording.miscompiled(found.checks, str(target)) if found.status == "differs" else ""
    return _Module(final, found, wrong)


def _text(one: Compiled, target: Path, proof: _Proof, validation: str) -> str:
    """Return the text of a module."""
    results = () if proof.report is None else proof.report.linearizabilities
    return emit(
        one.protocol,
        spec_path=_relative(one, target),
        proved=proof.report is not None,
        model_checked=tuple(result.claim.name for result in results if result.status != "proved"),
        upgrades=proof.upgrades,
        validation=validation,
        undecided=() if proof.report is None else proof.report.open_claims,
    )


def _unproved(plan: Plan | None) -> _Proof:
    return _Proof(None, () if plan is None else (recorded(plan, None),))


def _proofs(
    targets: Mapping[Path, Compiled],
    plans: Mapping[Path, Plan | None],
    settings: Settings,
    call: Call,
) -> dict[Path, _Proof]:
    """Verify the spec of each module, and the upgrade to it if there is one."""
    from accordant.pipeline.proof import prove, result_of

    proofs, models = {}, [one.model for one in targets.values()]
    with calls.worker_pool(settings.workers) as pool:
        for target, one in targets.items():
            call.begin(one.model.name)
            own = sized_for(one.model, settings, models)
            if (plan := plans[target]) is not None:
                proofs[target] = _upgrade(plan, own, pool, call)
                continue
            report = prove(one, own, pool, call, search=False)
            call.report(result_of(one, report, building=True))
            proofs[target] = _Proof(report, (), None if _may_build(report) else _refusal(one))
    return proofs


def _may_build(report: Report) -> bool:
    return report.status in BUILT or bool(report.open_claims)


def _upgrade(plan: Plan, settings: Settings, pool: Crew | None, call: Call) -> _Proof:
    from accordant.pipeline.upgrade_modes import check_upgrade, upgrade_result
    from accordant.upgrade.deployment import limits

    checked = check_upgrade(plan, settings, pool, call, search=False)
    call.warn(Warnings.of(tuple(checked.warnings)))
    call.report(upgrade_result(checked))
    if not _may_build(checked.new):
        return _Proof(checked.new, (), _refusal(plan.new))
    if not checked.safe:
        message = (
            f"the upgrade from {plan.old[-1].source.path} is not proved, "
            f"so `{plan.new.protocol.name}` is not built: {checked.verdict(plan.mode or 'stop')[1]}"
        )
        advice = f"run `accordant verify {plan.arguments}` for details, or build it with --unproved"
        return _Proof(
            checked.new, (), Diagnostic(Code.UNPROVED, message, plan.new.protocol.span, advice)
        )
    rolling = checked.proves("rolling")
    entry = recorded(plan, "rolling" if rolling else "stop", rollback=checked.proves("rollback"))
    notes = (n for one in checked.attempts.values() if one.proved for n in limits(one.composed))
    return _Proof(checked.new, (entry,), limits=tuple(dict.fromkeys(notes)), upgrade=checked)


def _refusal(one: Compiled) -> Diagnostic:
    """Say that a spec is not proved. Why not is for `verify` to say: nothing was searched for."""
    return Diagnostic(
        Code.UNPROVED,
        f"`{one.protocol.name}` is not proved, so it is not built",
        one.protocol.span,
        f"run `accordant verify {one.source.path}` for details, or build it with --unproved",
    )
