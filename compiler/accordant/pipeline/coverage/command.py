"""`coverage`: prove a spec, and then judge each small edit of its code; see `mutants.py`."""

import tempfile
import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from itertools import chain, zip_longest
from pathlib import Path

from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece

from accordant.cache import Cache, default_directory, key_of
from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.describe import common
from accordant.describe.coverage import coverage_of
from accordant.describe.proofs.news import in_words
from accordant.diagnostics import Diagnostics
from accordant.document.coverage import Coverage
from accordant.document.status import EXIT_CODES
from accordant.errors import InternalError, UsageError
from accordant.frontend import Compiled, compile_within
from accordant.mutation.edits import Edit, units
from accordant.mutation.marks import marks_of, without_comments
from accordant.mutation.outputs import unclaimed_outputs
from accordant.options.settings import CoverageSettings, VerifySettings
from accordant.pipeline import report_on
from accordant.pipeline.context import Call, Extras, SpecRun, Warnings, processes
from accordant.pipeline.coverage.mutant_versions import Proof
from accordant.pipeline.coverage.mutants import begin
from accordant.pipeline.proof.lemmas import claim_names, lemmas_of
from accordant.pipeline.proof.obligations import unproved_in
from accordant.prove.obligations import Observer
from accordant.syntax import parse
from accordant.verdict import EditResult, Report

_FEW = 6
"""So many edits are not worth starting processes for."""


def coverage(path: Path, settings: CoverageSettings, call: Call) -> Coverage:
    """List the edits of a proved spec after which every claim is still proved."""
    start = time.monotonic()
    with budget(settings.timeout), _directory(settings) as directory:
        one = compile_within(path, None)
        warnings = Warnings.of(one.warnings)
        call.begin(one.model.name, warnings)
        written = parse(one.source, Diagnostics())
        assert written is not None
        marks = marks_of(one.source)
        for mark in (mark for mark in marks if not mark.reason):
            raise UsageError(f"{mark.span}: this mark needs a reason; write `# unclaimed: REASON`")
        outputs = unclaimed_outputs(one.protocol)
        ignored = frozenset(output.name for output in outputs)
        parts = units(written, one.protocol, ignored)
        # The units take turns, so that a run that ends early has looked at all of them.
        turns = zip_longest(*(unit.edits for unit in parts))
        edits = [edit for turn in turns for edit in turn if edit is not None]
        report = _passed(SpecRun(one, settings, call), directory)
        proof = _proof(one, report, ignored, directory, settings.search)
        results = _results(proof, edits, processes(settings.jobs), call)
    seconds = time.monotonic() - start
    lemmas = claim_names(proof.lemmas)
    document = coverage_of(one, parts, results, outputs, marks, lemmas, settings.strict, seconds)
    findings = (
        (edit.span.line, edit.words, result.outcome, edit.applied().text)
        for edit in (edit for unit in parts for edit in unit.edits)
        if (result := results.get(edit)) and result.outcome in ("unclaimed", "lemma only")
        if not any(mark.accepts(*edit.spans) for mark in marks)
    )
    call.report(document, Extras(one.source, warnings, objects={"edits": [*findings]}))
    return document


@contextmanager
def _directory(settings: CoverageSettings) -> Iterator[Path]:
    """Yield the cache. Mutants reuse the spec's own proofs, even if nothing is to be kept."""
    if settings.cache is False:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
            yield Path(directory)
    else:
        yield default_directory() if settings.cache is True else settings.cache


def _passed(run: SpecRun[CoverageSettings], cache: Path) -> Report:
    """Return the report of `verify`, without upgrades. Raises `UsageError` unless it passes."""
    seconds = VerifySettings.timeout if run.settings.timeout is None else time_left()
    chosen = VerifySettings(timeout=seconds, jobs=run.settings.jobs, cache=cache)
    report = report_on(
        run.spec, chosen, None, Observer(run.call.advance, announce=in_words(run.call.warn))
    )
    path = run.spec.source.path
    if report.status == "nothing claimed":
        raise UsageError(f"{path} has no claims, so any edit would pass; add a `safety` property")
    is_late = time_left() <= 0 or report.inferred.is_late
    is_late = is_late or any(finding.kind == "out_of_time" for finding in report.findings)
    if is_late and report.status == "unknown":
        raise OutOfTime(f"time ran out before {path} was proved; raise --timeout")
    if EXIT_CODES[report.status]:
        raise UsageError(
            f"{path} is not proved ({report.status}), and coverage starts from a proof; "
            f"run `{common.command('verify', path)}` to see why"
        )
    return report


def _proof(
    one: Compiled, report: Report, ignored: frozenset[str], cache: Path, search: float
) -> Proof:
    checked = {r.claim.name for r in report.linearizabilities if r.status != "proved"}
    unproved = checked | unproved_in(report.obligations)
    liveness = {r.eventuality.name: r.proof for r in report.eventualities if r.proof}
    of_liveness = (proof.obligations for proof in liveness.values())
    return Proof(
        source=one.source,
        imports=one.protocol.imports,
        lemmas=tuple(lemmas_of(report.inferred, report.inferred.lemmas)),
        proved=frozenset(one.name for one in report.model.properties) - unproved,
        corollaries=frozenset(r.obligation.name for r in report.obligations if r.corollary),
        additions={name: proof.additions for name, proof in liveness.items()},
        uses={r.obligation.key: r.uses for r in chain(report.obligations, *of_liveness)},
        is_abstracted=report.abstracted,
        abstracted_liveness=frozenset(name for name, proof in liveness.items() if proof.abstracted),
        unclaimed_outputs=ignored,
        cache=cache,
        search=search,
    )


def _results(proof: Proof, edits: Sequence[Edit], jobs: int, call: Call) -> dict[Edit, EditResult]:
    """Return the result of each edit that the time limit allows. A new mark repeats no work."""
    cache = Cache(proof.cache)
    texts = [without_comments(proof.source), *(source.text for source in proof.imports)]
    spec = key_of("coverage", texts, [lemma.text for lemma in proof.lemmas], str(proof.search))
    keys = {edit: key_of(spec, edit.place, edit.replacement) for edit in edits}
    results = {edit: known for edit in edits if (known := cache.get(keys[edit], EditResult))}
    left = [edit for edit in edits if edit not in results]
    call.advance(len(results), len(edits), "trying edits")
    with closing(_judged(proof, left, jobs)) as judged:
        for edit, result in judged:
            if time_left() <= 0:  # the limit may have ended a search early
                break
            results[edit] = result
            cache.put(keys[edit], result)
            call.advance(len(results), len(edits), "trying edits")
    return results


def _judged(proof: Proof, edits: Sequence[Edit], jobs: int) -> Generator[tuple[Edit, EditResult]]:
    """Yield edits with their results in any order, until the time limit."""
    if not edits:
        return
    if jobs == 1 or len(edits) <= _FEW:
        with suppress(OutOfTime):
            judge = limited(None, partial(begin, proof))
            for edit in edits:
                yield edit, limited(None, partial(judge, edit))
        return
    pool = Processes(min(jobs, len(edits)))
    pieces = (Piece(edit) for edit in edits if time_left() > 0)
    deadline = time.monotonic() + time_left()
    with closing(pool.share(Job(begin, proof), pieces, deadline=deadline)) as answers:
        for piece, result in answers:
            if not isinstance(result, Lost):
                yield piece.content, result
            elif time_left() > 0:
                edit = piece.content
                reason = result.reason or "its process ended"
                raise InternalError(f"{edit.span}: cannot judge the edit ({edit.words}): {reason}")
