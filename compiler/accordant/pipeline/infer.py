"""`accordant.infer`: the inductive invariants that a spec's proof needs."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Literal

from msgspec import structs

from accordant import library
from accordant.api.result import Result, Views, Warnings
from accordant.cache import Cache, default_directory
from accordant.deadline import budget
from accordant.diagnostics import Source
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_source, compile_within
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.inference.find import Found, Options
from accordant.inference.portfolio import find_with_rivals
from accordant.interrupts import interruptible
from accordant.pipeline import calls
from accordant.pipeline.calls import Callback, PathLike
from accordant.pipeline.claims import VerifyOptions, verify
from accordant.pipeline.lemmas import attempt_with, extended, keep, remembered, unfinished
from accordant.pipeline.spec_file import replace_text
from accordant.report.ci.outcome import Outcome
from accordant.report.json.infer import inference_data
from accordant.report.text.infer import inference_text, notes
from accordant.verdict import FactProved, Report

_REPORT_SECONDS = 10.0
"""Seconds that the search leaves for verifying its result."""


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class InferResult(Result):
    """The result of `infer`: declarations by name, and the `reason` if they do not suffice.

    `definitions` are the histories and definitions that the `invariants` call.
    """

    command = "infer"

    status: Literal["proved", "unknown"]
    invariants: Mapping[str, str]
    reason: str
    definitions: Mapping[str, str] = dataclasses.field(default_factory=dict)


def infer(
    spec: PathLike,
    *,
    write: bool = False,
    time: float = 300.0,
    seed: int = 0,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> InferResult:
    """Infer invariants that prove a spec's safety properties; with `write`, add them to its file.

    The status is `proved` only after the ordinary verifier has proved the spec with them.
    """
    calls.check_flags(write=write)
    calls.check_amounts(time=time)
    calls.check_integers(None, seed=seed)
    jobs, path = calls.processes(jobs), calls.path_of("spec", spec, library.spec)
    if write and path != Path(spec):
        raise UsageError(f"`{spec}` is bundled; copy it first: accordant library --copy {spec}")
    with calls.calling(progress, cache) as call:
        one = compile_within(path, time)
        one = dataclasses.replace(one, model=one.model.with_marks)
        call.begin(one.model.name)
        proofs = None if cache is False else Cache(default_directory())
        with budget(time), interruptible(give_up=None):
            found = Found(remembered(one, proofs), True)
            if not found.invariants:
                searching = time - min(_REPORT_SECONDS, time / 20)
                options = Options(searching, seed, jobs, proofs, name=os.path.abspath(path))
                found = find_with_rivals(one.model, options, jobs - 1, partial(call.advance, 0, 1))
            again = VerifyOptions(
                time, jobs, cache=proofs, search=False, instances=False, objects=False
            )
            if found.complete and (why := _objection(extended(one, found.invariants), again)):
                found = Found(found.invariants, False, why)
            if found.complete:
                keep(one.model, found.invariants, proofs)
            failed = None if found.complete else _failed(one, found, again, call)
        result = call.report(_result(one, found, failed))
        if write and found.invariants:
            after = _placed(one, found.invariants)
            compile_source(Source(one.source.path, after))  # never write what does not compile
            replace_text(one.source, after)
        return result


def _failed(one: Compiled, found: Found, options: VerifyOptions, call: calls.Call) -> Report:
    """Return the report on a spec with invariants that do not suffice."""
    attempt = attempt_with(one, found, options, call.advance)
    properties = tuple(
        structs.replace(result, status="proved") if result.property.name in found.proved else result
        for result in attempt.properties
    )
    return structs.replace(attempt, properties=properties, inferred=unfinished(one, found, attempt))


def _result(one: Compiled, found: Found, failed: Report | None) -> InferResult:
    def outcomes() -> list[Outcome]:
        from accordant.report.ci.runs import of_inference

        lines = () if found.complete else tuple(notes(one, found))
        return [of_inference(one.source.path, one.model, found, lines)]

    return InferResult(
        protocol=one.model.name,
        file=Path(one.source.path),
        status="proved" if found.complete else "unknown",
        warnings=Warnings.of(one.warnings),
        invariants={d.name: d.text for d in claims(found.invariants)},
        definitions={d.name: d.text for d in found.invariants if d.is_auxiliary},
        reason=found.reason,
        _views=Views(
            partial(inference_text, one, found, failed),
            partial(inference_data, one, found, failed),
            outcomes,
        ),
    )


def _objection(one: Compiled, options: VerifyOptions) -> str | None:
    """Return why the ordinary verifier does not prove a spec; None if it does."""
    report = verify(one.model, options)
    if any(result.status != "proved" for result in report.properties):
        return "the inferred invariants could not be proved again"
    faults = [
        f"{f.name} is not proved" for f in report.facts if not isinstance(f.verdict, FactProved)
    ]
    faults += [f.message for f in report.findings if f.severity == "error" or f.undecided]
    return f"{faults[0]} (run `accordant verify` for details)" if faults else None


def _placed(one: Compiled, invariants: Sequence[Declaration]) -> str:
    """Return the spec's text with invariants behind the last of its properties."""
    lines = one.source.text.rstrip("\n").split("\n")
    last = max((p.span.end_line for p in one.model.properties if p.span is not None), default=0)
    at = last or len(lines)
    while at < len(lines) and (not lines[at].strip() or lines[at][0].isspace()):
        at += 1
    head = "\n".join(lines[:at]).rstrip("\n")
    rest = "\n".join(lines[at:])
    title = "# Inductive invariants, inferred by `accordant infer`."
    text = f"{head}\n\n\n{title}\n\n{text_of(invariants)}"
    return f"{text}\n\n{rest}\n" if rest else text
