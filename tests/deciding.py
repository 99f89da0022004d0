"""Verifies a model as it is written: no lemma is derived or inferred."""

from dataclasses import replace

from accordant.deadline import Deadline, budget
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.pipeline.proof.lemmas import claims
from accordant.pipeline.proof.liveness.linearizable import with_objects
from accordant.pipeline.proof.stages.state import Verdicts, with_answers
from accordant.prove.obligations.observer import NOBODY
from accordant.prove.options import VerifyOptions

BRIEF = 1.0
"""The work for each further violation."""


def decide_claims(model, options=None, observer=NOBODY, findings=None):
    """Prove first, so that the report has all failing steps, and search afterwards."""

    def decide(model, options, observer):
        end, verdicts = Deadline(options.timeout), Verdicts(observer, waits=False)
        written = replace(options, objects=False)
        report = claims.decide_claims(model, written, replace(observer, verdict=verdicts), findings)
        if report.status != "vacuous":
            with budget(max(0.0, end.remaining)):
                report = with_answers(report, answers(report, options))
        verdicts.finish(report)
        return report

    return with_objects(model, options or VerifyOptions(), observer, decide)


def answers(report, options):
    search, found = ViolationSearch(report.model, SearchOptions(seed=options.seed)), {}
    asked = [r.property.name for r in report.properties if r.status == "unknown" and r.execution]
    invariants = search.novelty.invariants
    work = min(BRIEF, options.search_seconds) if report.executions else options.search_seconds
    for names in ({*asked} - invariants, {*asked} & invariants):
        while names:
            execution, work = search.violation(sorted(names), work), min(work, BRIEF)
            if execution is None:
                break
            found[execution.name] = execution
            names.remove(execution.name)
    return {name: found.get(name) or search.not_reached(name) for name in asked}
