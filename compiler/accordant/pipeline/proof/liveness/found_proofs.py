"""A trial of the proof checker on a liveness proof that nobody wrote.

A user cannot repair such a proof. So if a recheck is to follow, the proof counts only if the
checker can decide it, and otherwise the claim is model checked. The trial confirms nothing: the
recheck checks the proof again, against the spec as written.
"""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from accordant.certify.drafts import Draft, cores_of
from accordant.certify.evidence import Finder
from accordant.deadline import OutOfTime, limited, time_left
from accordant.model.system import Model
from accordant.proofcheck import subjects
from accordant.proofcheck.certificate import Evidence, Refused
from accordant.proofcheck.check import NoEvidence, Options, Source, Task, check
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.obligations import Obligation
from accordant.prove import VerifyOptions
from accordant.verdict import LivenessProof

_SHARE = 1 / 3
"""Of the time that is left. The recheck takes as long again, or else model checking needs it."""


@dataclass
class _UntilFailure:
    """Offers the evidence of a `source`, but none after an obligation that it has not confirmed."""

    source: Source
    has_failed: bool = False

    def __call__(
        self, obligation: Obligation, encoder: Encoder, until: float
    ) -> Iterator[Evidence]:
        if self.has_failed:
            raise NoEvidence
        self.has_failed = True
        try:
            yield from self.source(obligation, encoder, until)
        except GeneratorExit:  # the checker is content
            self.has_failed = False
            raise


def checker_decides(model: Model, name: str, proof: LivenessProof, given: VerifyOptions) -> bool:
    """Whether the checker confirms or rejects a found proof. The recheck reports a rejection."""
    try:
        subject, omitted = subjects.of_liveness(model, name, (), (), found=proof.found)
    except Refused:
        return True
    seconds = _SHARE * time_left()
    memory = given.cache.confirmed if given.cache else None
    options = Options(time.monotonic() + seconds, given.jobs, memory)
    draft = Draft(cores_of(proof.obligations), omitted)
    finder = Finder(subject.model, draft, given.cache, options.solver[0])
    task = Task(subject, omitted, (), _UntilFailure(finder), options)
    try:
        statuses = {verdict.status for verdict in limited(seconds, partial(check, task))}
    except OutOfTime:
        return False
    return "rejected" in statuses or "undecided" not in statuses
