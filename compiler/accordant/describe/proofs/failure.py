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
from accordant.report.text.instances import a_few
from accordant.report.text.outlines import is_of_late_call
from accordant.verdict import (
    Cause,
    NotReached,
    ObligationResult,
    Refuted,
    Report,
    has_cause,
)

_LONGER, _LEAST_SECONDS = 4, 300
"""After a timeout, the next run gets so many times the time, and at least the default."""

_SEARCH_FIRST = (
    "No instance of a useful size was searched completely, so a claim may simply be false. "
    "Look for a bug before you write an invariant:"
)

_OUTLINES = "docs/backend/service-proofs.md shows how to write an `invariant` in a task's code."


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
        return self.report.inferred.is_late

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
    search, searched = _search(report)
    advice, command, *options = _next(report, chosen, nodes, search)
    if _is_late(report, chosen):
        advice = f"{_may_be_wrong(report, search)}{advice}"
    line = common.command(command, path, *options)
    return Failure(report, nodes, chosen, others, search, searched, advice, line)


def _is_late(report: Report, chosen: ObligationResult | None) -> bool:
    """Whether the time limit has ended the work on a proof that lacks more than a quorum fact."""
    if report.inferred.facts or (chosen is not None and lacks_fact(chosen)):
        return False
    if report.inferred.is_late:
        return True
    is_stopped = any(finding.kind == "out_of_time" for finding in report.findings)
    return is_stopped or chosen is None or has_cause(chosen.verdict, Cause.TIME)


def _may_be_wrong(report: Report, search: NotReached | None) -> str:
    """Say that an unfinished proof may hide a bug, if the search for one has left code out."""
    bounds = filter(None, (report.deep, None if search is None else search.deep))
    if (deep := max(bounds, key=lambda bound: bound.steps, default=None)) is None:
        return "The design may be wrong: there was no search for a bug. "
    if deep.unreached:
        return f"The design may be wrong: the search for a bug never ran {a_few(deep.unreached)}. "
    return ""


def _lacks_invariant(report: Report, chosen: ObligationResult) -> bool:
    """Whether `_for_obligation` asks for an invariant, which cannot help if a claim is false."""
    if not isinstance(chosen.verdict, Refuted):
        return "inference" not in report.not_tried  # after `--quick`, it asks for a full run
    return chosen.verdict.counterexample.real and chosen.obligation.kind != "initial"


def _further_search(report: Report) -> tuple[str, ...]:
    """Return a command and its options that give the search for a bug more than this run has."""
    if "inference" in report.not_tried:
        return ("verify",)
    minutes = math.ceil(report.seconds / 60)
    return ("explore", "--time", str(60 * minutes)) if minutes > 1 else ("explore",)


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
    report: Report,
    chosen: ObligationResult | None,
    nodes: Mapping[str, Node],
    search: NotReached | None,
) -> tuple[str, ...]:
    """Return the one best step, then the name and the options of the command that it leads to."""
    inferred = report.inferred
    if inferred.facts:
        advice = (
            "The proof needs a `fact` about these quorums. The fact below is proved from their "
            "thresholds, and closes an open obligation. Add it, then run:"
        )
        return advice, "verify"
    if inferred.spellings:
        return f"{' '.join(inferred.spellings)} Then run:", "verify"
    if inferred.cut_short:
        cause = "The time limit ended the selection of derived lemmas, which may suffice."
        return _more_time(report, cause)
    if chosen is not None and not _is_late(report, chosen):
        open_ = (chosen, *(result for node in nodes.values() for result in node.open))
        if advice := late_effects(report.model, open_):
            return f"{advice} Complete it, add it to the spec, and run:", "verify"
    if inferred.nearly:
        advice = (
            "The proof would use the lemmas below. A short search did not refute them, but they "
            "may be false. Add those that you believe, to see the step in which each one fails:"
        )
        return advice, "verify"
    if chosen is None or has_cause(chosen.verdict, Cause.TIME):
        return _more_time(report, "Time ran out, and no claim is known to fail.")
    # A service's instances are rarely exhausted, so its author would never get beyond this advice.
    is_unsearched = search is not None and search.shallow and not report.model.tasks
    if is_unsearched and _lacks_invariant(report, chosen):
        return _SEARCH_FIRST, *_further_search(report)
    return _for_obligation(report, chosen, nodes)


def _more_time(report: Report, cause: str) -> tuple[str, ...]:
    seconds = 60 * math.ceil(max(_LEAST_SECONDS, _LONGER * report.seconds) / 60)
    step = "Continue from the cached proofs" if report.keeps_proofs else "Run again"
    return f"{cause} {step} with more time:", "verify", "--timeout", str(seconds)


def _for_obligation(
    report: Report, chosen: ObligationResult, nodes: Mapping[str, Node]
) -> tuple[str, ...]:
    """Return the step for an obligation that has failed or is undecided, as `_next` does."""
    name = chosen.obligation.name
    gave_up = report.inferred.reason
    is_quick = "inference" in report.not_tried
    # `--only` infers nothing, and knows only the spec's own names.
    named = not gave_up and any(r.property.name == name for r in results_of(report))
    alone = ("verify", "--only", name) if named else ("verify",)
    if not isinstance(chosen.verdict, Refuted):
        if is_quick:
            advice = "No claim is known to fail. A run without `--quick` may prove what is open:"
            return advice, "verify"
        advice = (
            "No claim is known to fail, and an undecided step usually lacks an invariant. State "
            "what these steps rely on, such as how two variables agree. Then run:"
        )
        return advice, *alone, "--profile"
    if lacks_fact(chosen) and uses_sums(report.model):
        advice = "The prover does not relate a count to a quorum. Keep the nodes in a set, and test"
        advice += " `SET includes QUORUM`. If the spec does that, it lacks a `fact` about quorums."
        return f"{advice} Then run:", *alone
    if lacks_fact(chosen):
        advice = "The proof needs a `fact` about these quorums. No invariant is missing: no small"
        advice += " state like this has quorums that meet the thresholds. Add the fact, then run:"
        return advice, *alone
    if chosen.obligation.kind == "initial":
        return "Correct the claim or the initial values, then run:", *alone
    if report.inferred.out_of_time and not report.model.tasks:
        return _more_time(report, "Inference may still find the missing invariant.")
    advice = "If the state before the step is unreachable, "
    if not (gave_up or is_quick or report.model.tasks):
        return f"{advice}the proof lacks an invariant. Let inference look for it:", "infer"
    excluded = already_excluded(report, nodes[name].span, chosen.verdict.counterexample)
    advice += excluded or remedy(report.model, nodes[name].span, chosen.obligation.action)
    sentences = [_later_violation(report, nodes[name], nodes), f"{advice}."]
    if report.model.tasks:
        sentences.append(_OUTLINES)
    sentences.append("A full run also searches longer for a bug:" if is_quick else "Then run:")
    return " ".join(filter(None, sentences)), "verify"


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
