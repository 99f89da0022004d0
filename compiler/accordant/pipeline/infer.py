"""`infer`: the inductive invariants that a spec's proof needs, and proofs of its liveness."""

import dataclasses
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from msgspec import structs

from accordant import library
from accordant.cache import Cache, default_directory
from accordant.deadline import Deadline, budget
from accordant.describe.proofs.infer import explained, inference
from accordant.diagnostics import Source
from accordant.document.proofs import Inference
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_source, compile_within
from accordant.inference import Found
from accordant.interrupts import interruptible
from accordant.options.kinds import PathLike, path_of
from accordant.options.settings import InferSettings
from accordant.pipeline.context import Call, Extras, Warnings, processes
from accordant.pipeline.files import replace_text
from accordant.pipeline.proof import infer_proofs, with_proofs
from accordant.pipeline.proof.lemmas import (
    VerifyOptions,
    attempt_with,
    keep,
    unfinished,
    with_likely_step,
)
from accordant.pipeline.proof.outlining import outlined, with_outlines
from accordant.pipeline.proof.stages import invariants_of, without_derived
from accordant.prove.lemmas import Declaration, text_of
from accordant.prove.obligations import Observer
from accordant.verdict import Report

_REPORT_SECONDS = 10.0
"""Seconds that the search leaves for verifying its result."""

_OUTLINE_SECONDS = 120.0
"""Seconds at most for restating inferred invariants as outlines."""


def run_infer(spec: PathLike, settings: InferSettings, call: Call) -> Inference:
    """Infer invariants and proofs. They count only once the verifier has accepted them."""
    time, jobs, path = settings.time, processes(settings.jobs), path_of("spec", spec, library.spec)
    if settings.write and path != Path(spec):
        raise UsageError(f"`{spec}` is bundled; copy it first: accordant library --copy {spec}")
    whole_command = Deadline(time)
    one = compile_within(path, time)
    one = dataclasses.replace(one, model=one.model.with_marks)
    call.begin(one.model.name)
    proofs = None if settings.cache is False else Cache(default_directory())
    with budget(whole_command.remaining), interruptible(give_up=None):
        end = Deadline(whole_command.remaining - min(_REPORT_SECONDS, time / 20))
        again = VerifyOptions(
            time, jobs, cache=proofs, search=False, instances=False, objects=False
        )
        found = invariants_of(one, again, settings.seed, end, call.advance)
        can_outline = bool(one.model.tasks or one.model.outlines)
        restated = None
        if found.complete:
            keep(one.model, found.invariants, proofs)
        if found.complete and found.invariants and can_outline:
            call.advance(0, 1, "restating the invariants as outlines")
            restated = outlined(one, found.invariants, again, min(_OUTLINE_SECONDS, end.remaining))
            if restated is None:
                found = without_derived(one, found, again)
        failed = None if found.complete else _failed(one, found, again, call)
        if failed is not None:  # what the search says of its own success is no verdict
            proved = {r.property.name for r in failed.properties if r.status == "proved"}
            safety = (p.name for p in one.model.properties if p.kind == "safety")
            found = dataclasses.replace(found, proved=tuple(n for n in safety if n in proved))
        advance = partial(call.advance, 0, 1)
        seeded = dataclasses.replace(again, seed=settings.seed)
        liveness = [*infer_proofs(one, found.invariants, seeded, advance)] if found.complete else []
    if any(proof.text for proof in liveness):  # it rests on the invariants as they were found
        restated = None
    document = structs.replace(inference(one, found, failed), proofs=liveness)
    if restated is not None:
        document = structs.replace(document, outlined=restated.described(one.source))
    call.report(document, Extras(warnings=Warnings.of(one.warnings)))
    if settings.write and (found.invariants or any(proof.text for proof in liveness)):
        whole = with_proofs(one, liveness) if liveness else one
        whole = whole if restated is None else with_outlines(one, restated.outlines)
        named = found.invariants if restated is None else restated.invariants
        after = _placed(whole, named) if named else whole.source.text
        compile_source(Source(one.source.path, after))  # never write what does not compile
        replace_text(one.source, after)
    return document


def _failed(one: Compiled, found: Found, options: VerifyOptions, call: Call) -> Report:
    """Return the report on a spec with invariants that do not suffice."""
    attempt = attempt_with(one, found, options, Observer(call.advance))
    inferred = unfinished(one, found, attempt, options, call.advance)
    report = explained(one, structs.replace(attempt, inferred=inferred))
    return with_likely_step(report, options, call.advance)


def _placed(one: Compiled, invariants: Sequence[Declaration]) -> str:
    """Return the spec's text with invariants after the last of its properties."""
    lines = one.source.text.rstrip("\n").split("\n")
    spans = (p.span for p in one.model.properties if p.span is not None)
    last = max((span.end_line for span in spans if span.source.path == one.source.path), default=0)
    at = last or len(lines)
    while at < len(lines) and (not lines[at].strip() or lines[at][0].isspace()):
        at += 1
    head = "\n".join(lines[:at]).rstrip("\n")
    rest = "\n".join(lines[at:])
    title = "# Inductive invariants, inferred by `accordant infer`."
    text = f"{head}\n\n\n{title}\n\n{text_of(invariants)}"
    return f"{text}\n\n{rest}\n" if rest else text
