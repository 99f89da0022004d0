"""`audit`: whether the rows of some services satisfy the invariant of a spec's proof."""

import asyncio
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

from accordant_common.errors import without_passwords
from accordant_runtime.codec import CodecError
from accordant_runtime.contract import Module
from accordant_runtime.groups import by_label, grouped_services, service_of, wrong_label
from accordant_runtime.host.config import ConfigError, read_constants
from accordant_runtime.load import LoadError, load
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.sql.database_urls import as_url
from accordant_runtime.shared import decode_shared, encode_constants

from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.verdicts import Judge, Verdict, worst
from accordant.deadline import OutOfTime, budget, time_left
from accordant.describe.audit import Findings, audit_document
from accordant.document.audit import Audit
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_spec_of, compile_within
from accordant.model.term import Symbol
from accordant.options.kinds import sizes_of
from accordant.options.settings import AuditSettings, VerifySettings
from accordant.pipeline.audit.service_rows import ServiceRows
from accordant.pipeline.audit.start_state import conditions, start_of, surviving
from accordant.pipeline.audit.whole_invariant import whole_invariant
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import emitted


def audit(
    given: tuple[Path | ModuleType, Mapping[str, object]], settings: AuditSettings, call: Call
) -> Audit:
    """Prove a spec, read its services at some places, and evaluate the proof's invariant."""
    source, named = given
    began = time.monotonic()
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        raise UsageError("the audit runs its own event loop; call it through `asyncio.to_thread`")
    with budget(settings.timeout), ExitStack() as files:
        one, module = _spec_and_module(source, files)
        call.begin(one.model.name)
        places = _places(module, named)
        constants = _constants(module, settings)
        proof = VerifySettings(timeout=time_left() / 2, jobs=settings.jobs, cache=settings.cache)
        invariant = whole_invariant(one, proof, call.advance)
        findings = Findings(invariant.model, invariant.status, invariant.lemmas)
        try:
            _evaluate(findings, one, module, places, constants, call, pauses=settings.pauses)
        except (ConfigError, ServiceError) as error:
            raise UsageError(without_passwords(str(error))) from None
        except Unknown as error:
            findings.unreadable = without_passwords(str(error))
        except OutOfTime:
            findings.unreadable = "the time limit was reached; raise --timeout"
    document = audit_document(one.source.path, findings, time.monotonic() - began)
    call.report(document, Extras(one.source))
    return document


def _evaluate(
    findings: Findings,
    spec: Compiled,
    module: Module,
    places: Mapping[str, Any],
    given: Constants,
    call: Call,
    *,
    pauses: bool,
) -> None:
    model = findings.model
    rows = ServiceRows(model, module, places, call.advance)
    findings.rows = rows.counts
    kept = surviving(spec.protocol, model, pauses=pauses)
    findings.paused = kept - surviving(spec.protocol, model, pauses=False)
    start = start_of(rows, kept, given, time.time_ns() // 1_000_000)
    findings.conditions = [*conditions(start, pauses=pauses), *rows.assumptions]
    judge = Judge(start)
    clauses: dict[str, list[Verdict]] = {}
    for done, claim in enumerate(model.properties):
        call.advance(done, len(model.properties), f"evaluating {claim.name}")
        clauses[claim.name] = judge.verdicts(claim.formula)
    if any(_spans_snapshots(rows, one) for found in clauses.values() for one in found):
        again = ServiceRows(model, module, places, call.advance)
        for name, found in clauses.items():
            clauses[name] = [_confirmed(verdict, rows, again) for verdict in found]
    findings.verdicts = {name: worst(found) for name, found in clauses.items()}
    for label, record in rows.record_audits.items() if findings.cover_rows else ():
        try:
            record({**given.parameters, **encode_constants(module, given.shared)})
        except ServiceError as error:
            findings.unrecorded = without_passwords(f"{label} cannot start yet, since {error}")


def _spans_snapshots(rows: ServiceRows, verdict: Verdict) -> bool:
    """Whether a verdict is about several services or groups, or about rows and outputs."""
    snapshots = set()
    for symbol in verdict.reads:
        labels = (label for label in rows.counts if service_of(label) == _service(symbol))
        snapshots |= {(label, symbol.is_history) for label in labels}
    return len(snapshots) > 1


def _service(symbol: Symbol) -> str:
    return symbol.arguments[0].name


def _confirmed(verdict: Verdict, first: ServiceRows, second: ServiceRows) -> Verdict:
    """Keep a verdict about several snapshots only if their rows were the same when read again.

    They then had those rows together between the two readings, unless a change was undone.
    """
    if not _spans_snapshots(first, verdict):
        return verdict
    changed = [s for s in verdict.reads if first.tables.content(s) != second.tables.content(s)]
    if not changed:
        return verdict
    service = min(map(_service, changed))
    reason = f"relates several snapshots, and {service} changed meanwhile; stop its writers"
    return replace(verdict, status="unknown", reason=reason, offences=())


def _spec_and_module(source: Path | ModuleType, files: ExitStack) -> tuple[Compiled, Module]:
    """A mapping reads the module's source, so `files` keeps that."""
    if isinstance(source, Path) and source.suffix != ".py":
        one = compile_within(source, None)
        return one, load(files.enter_context(emitted(one.protocol)))
    try:
        module = load(source, prefer_imported=True)
    except LoadError as error:
        raise UsageError(without_passwords(str(error))) from None
    path = source if isinstance(source, Path) else Path(source.__file__ or "")
    if not (path.parent / module.SPEC).exists():
        raise UsageError(f"the spec of {path} is not at {module.SPEC}; give the spec instead")
    return compile_spec_of(module, path, None, "give the spec that its nodes run"), module


def _places(module: Module, named: Mapping[str, object]) -> dict[str, object]:
    if not isinstance(named, Mapping) or not named:
        raise UsageError('services: give the place of each service, as in {"Store": URL}')
    try:
        places = by_label(named, grouped_services(module))
    except ValueError as error:
        raise UsageError(str(error)) from None
    if problem := wrong_label(module, places):
        raise UsageError(problem)
    if missing := [label for label, place in places.items() if place is None]:
        raise UsageError(f"{missing[0]} needs a URL or an adapter, not None")
    return {label: as_url(place) for label, place in places.items()}


def _constants(module: Module, settings: AuditSettings) -> Constants:
    parameters = sizes_of("--parameters", settings.parameters)
    declared = [name for name in module.CLUSTER_FIELDS if name not in module.ROLES]
    if wrong := [name for name in parameters if name not in declared]:
        known = ", ".join(declared) or "none"
        raise UsageError(f"--parameters: there is no parameter `{wrong[0]}`; there are: {known}")
    if settings.constants is None:
        return Constants(parameters)
    try:
        shared = read_constants(settings.constants).get("constants", {})
        return Constants(parameters, decode_shared(module, shared, complete=False))
    except (CodecError, ConfigError) as error:
        raise UsageError(f"--constants: {error}") from None
