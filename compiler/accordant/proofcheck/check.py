"""Checking all obligations of one model.

Finding a proof is hard, and checking one is easier. So an untrusted `Source` offers evidence, such
as "`agreement` is kept by this handler because of these three invariants, at these ballots". This
module builds the query from the model itself, and takes only that selection from the evidence. Any
selection is a consequence of the hypotheses, so unsat confirms the obligation.

The list of obligations also comes from the model. One that a certificate forgets is rejected, and
one whose process dies is undecided.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, Literal, Protocol

from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece

from accordant.model.term import Term
from accordant.proofcheck import counting
from accordant.proofcheck.certificate import Evidence, Proof
from accordant.proofcheck.encoding import BadEvidence, Encoder
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.obligations import Obligation, Obligations, Subject
from accordant.proofcheck.solvers import Solver, installed

type Status = Literal["confirmed", "undecided", "rejected"]
type Cause = Literal["out_of_time", "unsupported", "solver_gave_up", "not_tried"]

OUT_OF_TIME: Final = "the time limit was reached"

_ALONE: Final = 1.0
"""Seconds of work in this process before others are started."""

_BATCH: Final = 20
"""Obligations that a process gets at a time."""


@dataclass(frozen=True)
class Verdict:
    """The result for one obligation, with the `evidence` and the `script` that it is about."""

    name: str
    status: Status
    reason: str = ""
    evidence: Evidence | None = None
    script: str | None = None
    cause: Cause | None = None  # if it is undecided


def _undecided(name: str, until: float, reason: str) -> Verdict:
    """Return the verdict where no proof was found, for lack of time or else for the `reason`."""
    if time.monotonic() >= until:
        return Verdict(name, "undecided", OUT_OF_TIME, cause="out_of_time")
    return Verdict(name, "undecided", reason, cause="solver_gave_up")


class NoEvidence(Exception):
    """A source has given up, so the failure of what it offered says nothing against the proof."""

    def __init__(self, reason: str = "no proof was found", last: Evidence | None = None) -> None:
        """`last` goes into the certificate, in place of what the source has offered."""
        super().__init__(reason)
        self.last = last


class Source(Protocol):
    """Offers evidence, until some of it confirms the obligation. It is not trusted."""

    def __call__(
        self, obligation: Obligation, encoder: Encoder, until: float
    ) -> Iterable[Evidence]:
        """`until` is the time limit, by `time.monotonic`."""


@dataclass(frozen=True)
class Listed:
    """The source that offers what a certificate lists."""

    proof: Proof

    def __call__(self, obligation: Obligation, encoder: Encoder, until: float) -> list[Evidence]:
        """Return the entry for the obligation, if there is one."""
        found = self.proof.obligations.get(obligation.name)
        return [] if found is None else [found]


@dataclass(frozen=True)
class Options:
    """`until` is the time limit, by `time.monotonic`. `memory` is a file for known answers."""

    until: float
    jobs: int = 1
    memory: Path | None = None
    scripts: bool = False
    solver: tuple[str, str] = field(default_factory=installed)


@dataclass(frozen=True)
class Task:
    """A model, the claims to omit and to derive, and where the evidence comes from."""

    subject: Subject
    omitted: tuple[str, ...]
    corollaries: tuple[str, ...]
    source: Source
    options: Options


def check(
    task: Task, progress: Callable[[int, int], None] = lambda done, total: None
) -> list[Verdict]:
    """Return the verdict on every obligation. Raises `Refused` for a wrong corollary."""
    checker, options = _Checker(task), task.options
    names, found = checker.names, dict[int, Verdict]()
    alone = time.monotonic() + _ALONE
    with closing(checker.solver):
        while len(found) < len(names) and (options.jobs == 1 or time.monotonic() < alone):
            found |= checker([len(found)])
            progress(len(found), len(names))
    rest = range(len(found), len(names))
    if rest:
        pieces = (Piece(rest[start : start + _BATCH]) for start in range(0, len(rest), _BATCH))
        job: Job[Task, range, dict[int, Verdict]] = Job(_Checker, task)
        with closing(Processes(options.jobs).share(job, pieces, deadline=options.until)) as answers:
            for _, answer in answers:
                found |= {} if isinstance(answer, Lost) else answer
                progress(len(found), len(names))
    reason = "the solver's process failed"
    return [found.get(i) or _undecided(name, options.until, reason) for i, name in enumerate(names)]


class _Checker:
    def __init__(self, task: Task) -> None:
        self._task, model = task, task.subject.model
        obligations = Obligations(task.subject, task.omitted, task.corollaries)
        self._facts = [c for c in counting.claims(model, model.facts) if c[0] not in task.omitted]
        self._steps = list(obligations)
        self.names = [*(name for name, _ in self._facts), *(one.name for one in self._steps)]
        self._encoder = Encoder(model)
        self.solver = Solver(*task.options.solver, task.options.memory)

    def __call__(self, numbers: Sequence[int]) -> dict[int, Verdict]:
        return {number: self._verdict(number) for number in numbers}

    def _verdict(self, number: int) -> Verdict:
        options, facts = self._task.options, len(self._facts)
        if time.monotonic() >= options.until:
            return Verdict(self.names[number], "undecided", OUT_OF_TIME, cause="out_of_time")
        if number < facts:
            verdict = self._fact(*self._facts[number])
        else:
            obligation = self._steps[number - facts]
            verdict = Verdict(obligation.name, "rejected", "the certificate has no entry for it")
            try:
                for evidence in self._task.source(obligation, self._encoder, options.until):
                    verdict = replace(self._step(obligation, evidence), evidence=evidence)
                    if verdict.status == "confirmed":
                        break
            except NoEvidence as end:
                open_ = _undecided(obligation.name, options.until, str(end))
                verdict = replace(
                    open_, evidence=end.last or verdict.evidence, script=verdict.script
                )
        return verdict if options.scripts else replace(verdict, script=None)

    def _fact(self, name: str, claim: Term) -> Verdict:
        try:
            script = counting.script(self._task.subject.model, claim)
        except counting.Unsupported as error:
            return Verdict(name, "undecided", str(error), cause="unsupported")
        return self._ask(name, script, "it is false for some numbers of nodes", decidable=True)

    def _step(self, obligation: Obligation, evidence: Evidence) -> Verdict:
        name, signature = obligation.name, self._encoder.signature
        try:
            query = self._encoder.query(obligation, evidence)
            if evidence.instances is None:
                wrong = "it does not follow from the hypotheses that it uses" * query.is_exact
                script = signature.script(query.formulas)
                return self._ask(
                    name,
                    script,
                    wrong,
                    decidable=False,
                    finite=evidence.finite,
                    columns=evidence.columns,
                )
            ground = Ground(signature, query.formulas)
            instances = map(ground.instance, evidence.instances)
            script = signature.script((*ground.facts, *instances), ground=True)
        except BadEvidence as error:
            return Verdict(name, "rejected", str(error))
        return self._ask(name, script, "it does not follow from its instances", decidable=True)

    def _ask(
        self,
        name: str,
        script: str,
        wrong: str,
        *,
        decidable: bool,
        finite: bool = False,
        columns: bool = False,
    ) -> Verdict:
        """`wrong` is what a model of the script shows; empty if it shows nothing."""
        until = self._task.options.until
        answer = self.solver.answer(
            script, until, decidable=decidable, finite=finite, columns=columns
        )
        if answer == "unsat":
            return Verdict(name, "confirmed", script=script)
        if answer == "sat" and wrong:
            return Verdict(name, "rejected", wrong, script=script)
        return replace(_undecided(name, until, f"{self.solver.name} found no proof"), script=script)
