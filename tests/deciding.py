"""Verifies a model as it is written: no lemma is derived or inferred."""

from dataclasses import replace
from types import SimpleNamespace

from accordant.deadline import Deadline, budget
from accordant.options.stages import Stage
from accordant.pipeline.proof import claims
from accordant.pipeline.proof.linearizable import with_objects
from accordant.pipeline.proof.stages.last_run import LastRun
from accordant.pipeline.proof.stages.of_spec import ENGINES, report_with_answers
from accordant.pipeline.proof.stages.scheduler import run
from accordant.pipeline.proof.stages.state import SpecState, Verdicts
from accordant.prove.findings import Findings
from accordant.prove.observer import NOBODY
from accordant.prove.options import VerifyOptions

SEARCHES = [one for one in ENGINES if one.stage in (Stage.SEARCH, Stage.PAST_INVARIANTS)]


def decide_claims(model, options=None, observer=NOBODY, findings=None):
    """Prove first, so that the report has all failing steps, and search afterwards."""

    def decide(model, options, observer):
        end = Deadline(options.timeout)
        state = SpecState(
            options=options,
            observer=observer,
            findings=findings or Findings(),
            one=SimpleNamespace(model=model),
            verdicts=Verdicts(observer, waits=False),
            last=LastRun(),
        )
        written = replace(options, objects=False)
        state.conclude(claims.decide_claims(model, written, state.reporting, state.findings))
        with budget(max(0.0, end.remaining)):
            run(SEARCHES, state)
        report = report_with_answers(state)
        state.verdicts.finish(report)
        return report

    return with_objects(model, options or VerifyOptions(), observer, decide)
