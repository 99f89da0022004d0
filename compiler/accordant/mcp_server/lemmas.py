"""Trying candidate lemmas on a spec without changing its file."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from accordant.api.calls import Callback, calling
from accordant.deadline import Deadline
from accordant.describe.proofs.verify import verification
from accordant.diagnostics import Severity, Source, SpecError
from accordant.document.proofs import Property, Verification
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_source, compile_within
from accordant.mcp_server.reach import assumed
from accordant.mcp_server.tools import Answer, TryLemmas
from accordant.options.settings import VerifySettings
from accordant.pipeline.verify import report_on
from accordant.prove.observer import Observer
from accordant.report.text.counterexample import short_lines
from accordant.report.text.obligations import violation

_SEARCH = 3.0
"""The work of the search for an execution that violates one lemma."""

_REACH = (
    "A lemma that is `proved` holds for any size that the spec allows, and one that is `refuted` "
    "is false. The step that breaks another one may start in an unreachable state. The file is "
    "unchanged, and this is no verdict on the spec's own claims."
)


class _Verdict(NamedTuple):
    status: str
    lines: tuple[str, ...] = ()


def try_lemmas(spec: Path, job: TryLemmas, jobs: int | None, progress: Callback) -> Answer:
    """Return a verdict on each lemma. The status is `proved` only if all of them are."""
    deadline = Deadline(job.timeout)
    one = compile_within(spec, job.timeout)
    verdicts = dict(_errors(one, job.lemmas))
    candidates = {name: text for name, text in job.lemmas.items() if name not in verdicts}
    reach = [_REACH]
    # A false lemma is a hypothesis of the others' steps, so they are tried again without it.
    while candidates and deadline.remaining > 0:
        whole = _with(one, candidates)
        settings = VerifySettings(
            only=tuple(candidates),
            infer=False,
            search=_SEARCH,
            timeout=deadline.remaining,
            jobs=jobs,
        )
        with calling(progress, jobs=jobs) as call:
            document = verification(
                report_on(whole, settings, None, Observer(call.advance)), str(spec)
            )
        reach = [_REACH, *assumed(document)]
        verdicts |= {name: _verdict(document, name) for name in candidates}
        statuses = {verdicts[name].status for name in candidates}
        if "refuted" not in statuses or statuses <= {"refuted", "proved"}:
            break
        candidates = {n: text for n, text in candidates.items() if verdicts[n].status != "refuted"}
    lines: list[str] = []
    for name in job.lemmas:
        verdict = verdicts.setdefault(name, _Verdict("unknown", ("the time limit was reached",)))
        lines += (f"{name}: {verdict.status}", *(f"  {line}" for line in verdict.lines))
    worst_first = ("does not compile", "refuted", "not inductive", "unknown", "proved")
    status = min((verdict.status for verdict in verdicts.values()), key=worst_first.index)
    status = "error" if status == "does not compile" else status
    return Answer(status, " ".join(reach), "\n".join(lines) + "\n")


def _errors(one: Compiled, lemmas: Mapping[str, str]) -> Iterator[tuple[str, _Verdict]]:
    """Yield the lemmas that do not compile with the spec. Raises `UsageError` for a bad name."""
    for name, formula in lemmas.items():
        if not re.fullmatch(r"[a-z][A-Za-z0-9_]*", name):
            raise UsageError(f"`{name:.100}` is no name for a lemma; use one like `votes_are_sent`")
        try:
            _with(one, {name: formula})
        except SpecError as error:
            errors = (found for found in error.diagnostics if found.severity is Severity.ERROR)
            texts = (f"{found.code.value}: {found.message}" for found in errors)
            yield name, _Verdict("does not compile", tuple(texts))


def _with(one: Compiled, lemmas: Mapping[str, str]) -> Compiled:
    """Return a spec with lemmas. Every line of a formula is indented, so it declares nothing."""
    lines = [one.source.text.rstrip()]
    for name, formula in lemmas.items():
        lines += ("", f"invariant {name}:", *(f"    {line}" for line in formula.splitlines()))
    return compile_source(Source(one.source.path, "\n".join(lines) + "\n"), one.protocol.imports)


def _verdict(document: Verification, name: str) -> _Verdict:
    claim = next((one for one in document.properties if one.name == name), None)
    if claim is None:
        return _Verdict("unknown", ("the time limit was reached",))
    if claim.execution is not None:
        return _Verdict("refuted", (*short_lines(claim.execution, document.file, [claim.witness]),))
    if claim.status == "proved":
        doubts = [one.message for one in document.findings if one.severity == "error"]
        return _Verdict("unknown" if document.has_no_execution else "proved", tuple(doubts))
    return _unproved(document, claim)


def _unproved(document: Verification, claim: Property) -> _Verdict:
    own = [one for one in document.obligations if one.name == claim.name]
    for one in own:
        if one.counterexample is not None:
            step = one.counterexample.text.splitlines()
            return _Verdict("not inductive", (f"{violation(one)}:", *step))
    if reasons := [one.reason for one in own if one.reason is not None]:
        return _Verdict("unknown", (reasons[0],))
    proved = {one.name for one in document.properties if one.status == "proved"}
    unproved = ", ".join(name for name in claim.depends_on if name not in proved)
    return _Verdict("unknown", (f"its proof needs claims that are not proved: {unproved}",))
