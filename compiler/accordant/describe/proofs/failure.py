"""A failed proof, reduced to one failing step for each open claim, and the next command."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from accordant.describe import common
from accordant.describe.counterexamples.calls import part_of, title
from accordant.describe.counterexamples.variables import renamed_locals
from accordant.describe.proofs.graph import Node, needed_by, proof_graph, results_of
from accordant.describe.proofs.late_effects import late_effects
from accordant.describe.proofs.open_claims import failing_steps, stated_name
from accordant.describe.proofs.outline_advice import already_excluded, line_of, remedy
from accordant.model.system import Action, Model
from accordant.prove.obligations import uses_sums
from accordant.report.text.instances import deep_text
from accordant.report.text.outlines import is_of_late_call
from accordant.verdict import TIME_RAN_OUT, NotReached, ObligationResult, Refuted, Report, Unknown

_LONGER, _LEAST_SECONDS = 4, 300
"""After a timeout, the next run gets so many times the time, and at least the default."""

_AFTER_TIMEOUT = "`--only CLAIM` works on one claim at a time, and `--profile` shows where the time"
_AFTER_TIMEOUT += " goes."

_SEARCH_FIRST = "No instance of a useful size was searched completely, so first look for a bug with"
_SEARCH_FIRST += " the command below. If it finds none:"

_GUIDE = "docs/guide/service-proofs.md"
_BY_OUTLINES = "An outline, which is an `invariant` in a task's code, often helps more than"
_BY_OUTLINES += f" inference: see {_GUIDE}."


@dataclass(frozen=True, slots=True)
class Failure:
    """What to say about a failed proof.

    `obligation` is the one to work on, if any was attempted. `others` are failing steps, one for
    each further claim. `search` is the search for an execution that violates one of the claims in
    `searched`. `advice` ends with `command`.
    """

    report: Report
    nodes: Mapping[str, Node]
    obligation: ObligationResult | None
    others: tuple[ObligationResult, ...]
    search: NotReached | None
    searched: tuple[str, ...]
    advice: str
    command: str

    @property
    def model(self) -> Model:
        """The model that has the claim of `obligation`."""
        return self.report.model if self.obligation is None else self.model_of(self.obligation)

    def model_of(self, result: ObligationResult) -> Model:
        """Return the model that has the claim of an obligation, which may be an inferred one."""
        attempt = self.report.inferred.attempt
        inferred = self.nodes[result.obligation.name].inferred
        return (attempt if attempt is not None and inferred else self.report).model

    @property
    def provisional(self) -> bool:
        """Whether time ran out in the search for lemmas, which might exclude the failing steps."""
        return self.report.inferred.cut_short or self.report.inferred.reason == TIME_RAN_OUT

    @property
    def lemmas(self) -> list[Node]:
        """The proved lemmas that the spec does not state, the most instructive ones first."""

        def rank(node: Node) -> tuple[bool, bool, int]:
            is_derived = node.name in self.report.inferred.derived
            return is_bookkeeping(self.report.model, node.text), is_derived, len(node.text)

        proved = (node for node in self.nodes.values() if node.status == "proved")
        return sorted((n for n in proved if n.inferred and n.span is None and n.text), key=rank)


def failure_of(report: Report, path: str) -> Failure | None:
    """Return the failure; None unless the proof is incomplete and nothing is refuted."""
    if report.status not in ("not inductive", "unknown"):
        return None
    if all(result.status != "unknown" for result in results_of(report)):
        return None
    nodes = proof_graph(report)
    priority = _priority(report, nodes)
    chosen = max((one for node in nodes.values() for one in node.open), key=priority, default=None)
    steps = failing_steps(nodes)
    shown = None if chosen is None else stated_name(nodes[chosen.obligation.name])
    others = tuple(max(own, key=priority) for name, own in steps.items() if name != shown)
    advice, command, *options = _next(report, chosen, nodes)
    if report.inferred.spellings:
        advice = f"{' '.join(report.inferred.spellings)} Otherwise: {advice}"
    line = common.command(command, path, *options)
    search, searched = _search(report)
    if _is_late(report, chosen):
        advice = f"{_may_be_wrong(report, search)} {advice}"
    if search is not None and search.shallow and _advises_invariant(report, chosen):
        further = _further_search(report, path)
        then = f"{advice.removesuffix(':')}." if line == further else f"{advice} `{line}`."
        advice = f"{_SEARCH_FIRST} {then}"
        line = further
    if chosen is not None and not (_is_late(report, chosen) or report.inferred.facts):
        open_ = (chosen, *(result for node in nodes.values() for result in node.open))
        advice = f"{late_effects(report.model, open_)} {advice}".lstrip()
    return Failure(report, nodes, chosen, others, search, searched, advice, line)


def _is_late(report: Report, chosen: ObligationResult | None) -> bool:
    """Whether the time limit has ended the work on a proof that lacks more than a quorum fact."""
    if report.inferred.facts or (chosen is not None and lacks_fact(chosen)):
        return False
    if report.inferred.cut_short or report.inferred.reason == TIME_RAN_OUT:
        return True
    is_stopped = any(finding.kind == "out_of_time" for finding in report.findings)
    return is_stopped or chosen is None or chosen.verdict == Unknown("out of time")


def _may_be_wrong(report: Report, search: NotReached | None) -> str:
    """Say that an unfinished proof may hide a bug, and how deep the search for one has looked."""
    bounds = filter(None, (report.deep, None if search is None else search.deep))
    deep = common.deep(max(bounds, key=lambda bound: bound.steps, default=None))
    if deep is None:
        return "The design may be wrong: there was no search for deep bugs."
    return f"The design may be wrong: the search for a bug has only taken {deep_text(deep)}."


def _advises_invariant(report: Report, chosen: ObligationResult | None) -> bool:
    """Whether `_next` asks for an invariant, which cannot help if a claim is false."""
    if report.inferred.facts or report.inferred.cut_short:
        return False
    if report.inferred.nearly:
        return True
    if chosen is None or chosen.verdict == Unknown("out of time"):
        return False
    if not isinstance(chosen.verdict, Refuted):
        return "inference" not in report.not_tried  # after `--quick`, it asks for a full run
    return chosen.verdict.counterexample.real and chosen.obligation.kind != "initial"


def _further_search(report: Report, path: str) -> str:
    """Return a command that gives the search for a bug more than this run has."""
    if "inference" in report.not_tried:
        return common.command("verify", path)
    minutes = math.ceil(report.seconds / 60)
    return common.command("explore", path, *(("--time", str(60 * minutes)) if minutes > 1 else ()))


def _priority(
    report: Report, nodes: Mapping[str, Node]
) -> Callable[[ObligationResult], tuple[int, ...]]:
    """Return a key that prefers an obligation with a counterexample that holds up most claims.

    After inference it is one whose counterexample satisfies the inferred lemmas, if there is one.
    """
    attempt = report.inferred.attempt or report
    current = {id(result) for result in attempt.obligations}
    blocked = {name: needed_by(name, nodes) for name, node in nodes.items() if node.open}

    def priority(result: ObligationResult) -> tuple[int, ...]:
        name = result.obligation.name
        waiting = blocked[name]
        is_derived = name in report.inferred.derived
        return (
            isinstance(result.verdict, Refuted),
            bool(report.inferred.facts) and lacks_fact(result),
            id(result) in current,
            not (is_derived and is_of_late_call(name)),  # its outline fails there too
            is_derived,  # it is why an outline fails
            result.obligation.kind == "initial",
            not _is_late_effect(report.model, result.obligation.action),  # outlines cover those
            sum(nodes[name].kind != "invariant" for name in waiting),
            len(waiting),
        )

    return priority


def is_bookkeeping(model: Model, text: str) -> bool:
    """Whether a lemma names an answer under way, a late call or a local that has got a number.

    Users write an outline instead.
    """
    names = (name.removeprefix(f"{task.role}.") for task in model.tasks for name in task.mailbox)
    patterns = [rf"\.{re.escape(name)}\b" for name in names]
    patterns += (rf"\.{name}\b" for task in model.tasks for name in renamed_locals(model, task))
    if model.calls:
        patterns.append(r"\bdelayed\(")
    return any(re.search(pattern, text) for pattern in patterns)


def _is_late_effect(model: Model, action: Action | None) -> bool:
    part = None if action is None else part_of(model, action)
    return part is not None and part[1] == "lands"


def lacks_fact(result: ObligationResult) -> bool:
    """Whether an obligation fails only with quorums that do not meet their thresholds."""
    return isinstance(result.verdict, Refuted) and not result.verdict.counterexample.real


def _search(report: Report) -> tuple[NotReached | None, tuple[str, ...]]:
    """Return the search for the most important open claim, and all claims that it covers."""
    searches = {
        result.property.name: result.execution
        for result in sorted(results_of(report), key=lambda r: r.property.kind == "invariant")
        if isinstance(result.execution, NotReached)
    }
    if not searches:
        return None, ()
    first = max(searches.values(), key=lambda search: bool(search.complete))
    sizes = {instance.sizes for instance in first.complete}
    covered = (n for n, one in searches.items() if sizes <= {i.sizes for i in one.complete})
    return first, tuple(covered)


def _next(
    report: Report, chosen: ObligationResult | None, nodes: Mapping[str, Node]
) -> tuple[str, ...]:
    """Return the advice, then the command's name and its options."""
    seconds = str(60 * math.ceil(max(_LEAST_SECONDS, _LONGER * report.seconds) / 60))
    longer = ("verify", "--timeout", seconds)
    gave_up = report.inferred.reason
    later = "continue from the cached proofs" if report.keeps_proofs else "allow more time"
    after_timeout = f"{_AFTER_TIMEOUT} Or {later}:"
    again = "continues from there" if report.keeps_proofs else "then begins again"
    if report.inferred.facts:
        advice = "The proof needs a `fact` about these quorums. What follows is proved from the"
        return f"{advice} thresholds, and closes an open obligation. Add it, then run:", "verify"
    if report.inferred.cut_short:
        advice = "The time limit ended the selection of derived lemmas, which may suffice."
        return f"{advice} {after_timeout}", *longer
    if report.inferred.nearly:
        advice = "The proof would use the lemmas below. A short search did not refute them, but"
        advice += " they may be false. Add those that you believe, to see the step that"
        advice += " each one fails in."
        if report.model.tasks and not report.model.outlines:
            advice += f" {_BY_OUTLINES}"
        if report.inferred.exhausted or report.inferred.stalled:
            return f"{advice} Inference {again}:", "verify"
        return f"{advice} Inference {again}, and may need more time:", *longer
    if chosen is None or chosen.verdict == Unknown("out of time"):
        return f"Time ran out, and no claim is known to fail. {after_timeout}", *longer
    name = chosen.obligation.name
    # `--only` infers nothing, and knows only the spec's own names.
    named = not gave_up and any(r.property.name == name for r in results_of(report))
    alone = ("verify", "--only", name) if named else ("verify",)
    if not isinstance(chosen.verdict, Refuted) and "inference" in report.not_tried:
        advice = "No claim is known to fail, and a run without `--quick` may prove what is open."
        advice += " If it does not, state what those steps rely on in an invariant. First run:"
        return advice, "verify"
    if not isinstance(chosen.verdict, Refuted):
        advice = "No claim is known to fail. Most undecided obligations lack an invariant: state"
        advice += " what their steps rely on, such as how two variables agree. If one is too hard,"
        advice += " split the claim, or `assert` a lemma in the handler."
        return f"{advice} This shows where the solver spends its time:", *alone, "--profile"
    if not chosen.verdict.counterexample.real and uses_sums(report.model):
        advice = "The prover does not relate a count to a quorum. Keep the nodes in a set, and test"
        advice += " `SET includes QUORUM`. If the spec does that, it lacks a `fact` about quorums."
        return f"{advice} Then run:", *alone
    if not chosen.verdict.counterexample.real:
        advice = "The proof needs a `fact` about these quorums. No invariant is missing: no small"
        advice += " state like this has quorums that meet the thresholds. Add the fact, then run:"
        return advice, *alone
    if chosen.obligation.kind == "initial":
        return "Correct the claim or the initial values, then run:", *alone
    advice = "If the state before the step is unreachable, "
    excluded = already_excluded(report, nodes[name].span, chosen.verdict.counterexample)
    advice += excluded or remedy(report.model, nodes[name].span, chosen.obligation.action)
    if later := _later_violation(report, nodes[name], nodes):
        advice = f"{later} {advice}"
    # Someone who has written outlines needs no introduction to them.
    outlines = f"See {_GUIDE}." if report.model.outlines else _BY_OUTLINES
    if "inference" in report.not_tried:
        return f"{advice}, or let a run without `--quick` look for one, and for a bug:", "verify"
    if not gave_up:
        return f"{advice}, or let inference look for one:", "infer"
    if gave_up == TIME_RAN_OUT and report.model.tasks:
        advice += ". If it is reachable, a `scenario` can lead the search for a bug there"
        return f"{advice}. {outlines} Then run:", "verify", "--quick"
    if gave_up == TIME_RAN_OUT:
        advice += ". If it is reachable, a `scenario` can lead the search for a bug there"
        return f"{advice}. Or give both searches more time:", *longer
    if report.inferred.exhausted:
        advice += "; more time will not help inference"
    elif report.inferred.stalled:
        advice += "; more time is unlikely to help inference"
    if report.model.tasks:
        return f"{advice}. {outlines} Then run:", "verify"
    return f"{advice}. Inference {again}:", "verify"


def _later_violation(report: Report, claim: Node, nodes: Mapping[str, Node]) -> str:
    """Return which step would violate an outline, if a claim is its precondition; else nothing."""
    if claim.span is None or claim.name not in report.inferred.derived:
        return ""
    steps = (
        title(report.model, action)
        for result in report.obligations
        if claim.name in result.uses and (action := result.obligation.action) is not None
        if result.obligation.name not in report.inferred.derived and report.model.resumes(action)
        if line_of(nodes[result.obligation.name].span) == line_of(claim.span)
    )
    step = next(filter(None, steps), "the code after an `await`")
    return f"Line {claim.span.line} would fail later, when {step} runs."
