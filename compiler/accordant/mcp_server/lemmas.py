"""The tool `try_lemmas`. Unlike the command, it goes on if a lemma does not compile."""

import re
from pathlib import Path

from accordant.api.calls import Callback, calling
from accordant.deadline import Deadline
from accordant.describe.tried_lemmas import worst
from accordant.diagnostics import SpecError
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.mcp_server.reach import assumed
from accordant.mcp_server.tools import Answer, TryLemmas
from accordant.options.settings import LemmaSettings
from accordant.pipeline.try_lemmas import of_argument, try_lemmas, with_candidates
from accordant.report.text.tried_lemmas import verdict_lines

_REACH = (
    "A lemma that is `proved` holds for any size that the spec allows, and one that is `refuted` "
    "is false. The step that breaks another one may start in an unreachable state. The file is "
    "unchanged, and this is no verdict on the spec's own claims."
)


def answer(spec: Path, job: TryLemmas, jobs: int | None, progress: Callback) -> Answer:
    """Return a verdict on each lemma. The status is `proved` only if all of them are."""
    deadline = Deadline(job.timeout)
    one = compile_within(spec, job.timeout)
    candidates, lines = [], {}
    for number, (name, formula) in enumerate(job.lemmas.items(), 1):
        if not re.fullmatch(r"[a-z][A-Za-z0-9_]*", name):
            raise UsageError(f"`{name:.100}` is no name for a lemma; use one like `votes_are_sent`")
        candidate = of_argument(f"{name}:{formula}", number)
        try:
            with_candidates(one, [candidate])
            candidates.append(candidate)
        except SpecError as error:
            texts = (f"  {found.code.value}: {found.message}" for found in error.diagnostics)
            lines[name] = [f"{name}: does not compile", *texts]
    status, reach = "error", [_REACH]
    if candidates:
        settings = LemmaSettings(quick=False, timeout=deadline.remaining, jobs=jobs)
        with calling(progress, jobs=jobs) as call:
            verdicts, report = try_lemmas(one, candidates, settings, call, with_claims=False)
        status = "error" if lines else worst(verdict.status for verdict in verdicts)
        lines |= {verdict.name: [*verdict_lines([verdict])] for verdict in verdicts}
        reach += assumed(report)
        reach += (f"{found.message}." for found in report.findings if found.severity == "error")
    text = "".join(f"{line}\n" for name in job.lemmas for line in lines[name])
    return Answer(status, " ".join(reach), text)
