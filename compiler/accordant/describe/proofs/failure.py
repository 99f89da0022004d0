"""A failed proof, reduced to one failing step for each open claim, and the next command."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from accordant.describe import common
from accordant.describe.counterexamples.calls import part_of, title
from accordant.describe.handlers import handler_names
from accordant.describe.proofs.graph import Node, needed_by, proof_graph, results_of
from accordant.describe.proofs.hidden_exists import hidden_exists
from accordant.describe.proofs.late_effects import late_effects
from accordant.describe.proofs.next_line import (
    assert_to_write,
    failing_conjunct,
    invariant_to_write,
    step_name,
)
from accordant.describe.proofs.open_claims import failing_steps, stated_name
from accordant.describe.proofs.outline_advice import (
    ADD,
    already_excluded,
    line_of,
    of_other_task,
    remedy,
)
from accordant.heuristics import optional
from accordant.model.bookkeeping import is_bookkeeping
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


_OUTLINES = "See `accordant guide prove-a-service`."

_ROUNDS = "Try each edit with `verify --quick`, which takes seconds."

_FACT_FOUND = (
    "The proof needs a `fact` about these quorums. The fact below is proved from their "
    "thresholds, and closes an open obligation. Add it, then run:"
)

_NEARLY = (
    "The proof would use the lemmas below. A short search did not refute them, but they may be "
    "false. Add those that you believe, to see the step in which each one fails."
)

_EXCLUDING = (
    "This lemma held in all sampled states, and excludes the step. If you believe it, add "
    "`{}` at the end of the spec."
)

_STUCK = "No step of a small instance breaks it, and the solver is stuck there."

_NOT_DECIDED = (Cause.SOLVER_GAVE_UP, Cause.INCOMPLETE_THEORY, Cause.MAY_FAIL)
"""The causes for which an obligation needs a further line, and not just further attempts."""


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
        return _model_with(self.report, self.nodes[result.obligation.name])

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
    if report.inferred.facts:
        advice, command, options = _FACT_FOUND, "verify", list[str]()
    else:
        first = _what_to_write(report, chosen, nodes)
        last, command, *options = _what_to_run(report, chosen)
        unsearched = _unsearched(report, search) if _is_late(report, chosen) else ""
        spellings = (*report.inferred.spellings, _other_spelling(report, chosen))
        has_step = chosen is not None and isinstance(chosen.verdict, Refuted)
        rounds = _ROUNDS * (has_step and not report.not_tried and "--quick" not in options)
        advice = " ".join(filter(None, (first, *spellings, rounds, unsearched, last)))
    line = common.command(command, path, *options)
    return Failure(report, nodes, chosen, others, search, searched, advice, line)


@optional("the advice", "")
def _other_spelling(report: Report, chosen: ObligationResult | None) -> str:
    """Quote a hidden `exists` if an obligation is undecided. One of its own claim comes first."""
    if chosen is None or not has_cause(chosen.verdict, *_NOT_DECIDED) or report.not_tried:
        return ""
    found = (one for one in hidden_exists(report.model) if one[0] not in report.inferred.names)
    return min(found, key=lambda one: one[0] != chosen.obligation.name, default=("", ""))[1]


def _is_late(report: Report, chosen: ObligationResult | None) -> bool:
    """Whether the time limit has ended the work on a proof that lacks more than a quorum fact."""
    if report.inferred.facts or (chosen is not None and chosen.lacks_fact):
        return False
    if report.inferred.is_late:
        return True
    is_stopped = any(finding.kind == "out_of_time" for finding in report.findings)
    return is_stopped or chosen is None or has_cause(chosen.verdict, Cause.TIME)


def _unsearched(report: Report, search: NotReached | None) -> str:
    """Say which code the search for a bug in long executions has left out, if any."""
    bounds = filter(None, (report.deep, None if search is None else search.deep))
    if (deep := max(bounds, key=lambda bound: bound.steps, default=None)) is None:
        return "There was no search for a bug in long executions."
    names = handler_names(report.model, deep.unreached)
    return f"The search for a bug never ran {a_few(names)}." if names else ""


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
            _is_understood(result),
            bool(report.inferred.facts) and result.lacks_fact,
            id(result) in current,
            not (is_derived and is_of_late_call(name)),  # its outline fails there too
            is_derived,  # it is why an outline fails
            result.obligation.kind == "initial",
            not _is_late_effect(report.model, result.obligation.action),  # outlines cover those
            sum(nodes[name].kind != "invariant" for name in waiting),
            len(waiting),
        )

    return priority


def _is_late_effect(model: Model, action: Action | None) -> bool:
    part = None if action is None else part_of(model, action)
    return part is not None and part[1] == "lands"


def _search(report: Report) -> tuple[NotReached | None, tuple[str, ...]]:
    """Return the search for the most important open claim, and all claims that it covers."""
    searches = {
        result.property.name: result.execution
        for result in sorted(results_of(report), key=lambda r: r.property.kind == "invariant")
        if isinstance(result.execution, NotReached)
    }
    return next(iter(searches.values()), None), tuple(searches)


def _is_understood(result: ObligationResult) -> bool:
    """Whether enough is known of an open obligation to say what its proof lacks."""
    verdict = result.verdict
    return bool(isinstance(verdict, Refuted) or result.part or has_cause(verdict, *_NOT_DECIDED))


@optional("the advice", "")
def _what_to_write(
    report: Report, chosen: ObligationResult | None, nodes: Mapping[str, Node]
) -> str:
    """Return which claim is open in which step, and the next line to write, if that is known."""
    nearly = _NEARLY if report.inferred.nearly else ""
    if chosen is None or not _is_understood(chosen):
        return nearly
    node = nodes[chosen.obligation.name]
    model = _model_with(report, node)
    claim = stated_name(node) or "a lemma"
    claim = f"`{claim}`" if claim.isidentifier() else claim
    state = "fails" if isinstance(chosen.verdict, Refuted) else "is undecided"
    place = step_name(model, chosen.obligation.action) + failing_conjunct(model, chosen, node.text)
    subject = f"The proof of {claim} {state} in {place}."
    if (lemma := report.inferred.excluding) and isinstance(chosen.verdict, Refuted):
        return f"{subject} {_EXCLUDING.format(lemma)} {nearly}".rstrip()
    open_ = (chosen, *(result for one in nodes.values() for result in one.open))
    if not _is_late(report, chosen) and (advice := late_effects(report.model, open_)):
        own = of_other_task(report.model, node.span, chosen.obligation.action)
        return f"{subject} {advice}" + f" Or {own}." * bool(own)
    if chosen.part is not None:
        advice = assert_to_write(model, chosen.obligation, chosen.part)
        return f"{subject} {advice} {nearly}".rstrip()
    return f"{subject} {nearly or _line_for(report, chosen, nodes)}"


def _line_for(report: Report, chosen: ObligationResult, nodes: Mapping[str, Node]) -> str:
    """Return what to write for an obligation that has failed, or is undecided as a whole."""
    node = nodes[chosen.obligation.name]
    model, action = _model_with(report, node), chosen.obligation.action
    if chosen.lacks_fact and uses_sums(report.model):
        return (
            "The prover does not relate a count to a quorum. Keep the nodes in a set, and test "
            "`SET includes QUORUM`. If the spec does that, it lacks a `fact` about quorums."
        )
    if chosen.lacks_fact:
        return (
            "The proof needs a `fact` about these quorums, so add one. No invariant is missing: no "
            "small state like this has quorums that meet the thresholds."
        )
    if not isinstance(chosen.verdict, Refuted):
        return _STUCK
    if action is None:
        return "Correct the claim or the initial values."
    found = chosen.verdict.counterexample
    condition = "If the state before the step is unreachable,"
    advice = remedy(report.model, node.span, action)
    if own := of_other_task(report.model, node.span, action):
        advice = f"{own}, or {advice}"
    advice = already_excluded(report, node.span, found) or advice
    if advice == ADD:
        sentences = f"{condition} exclude it.", invariant_to_write(model, chosen)
    else:
        sentences = f"{condition} {advice}.", _OUTLINES
    return " ".join(filter(None, (_later_violation(report, node, nodes), *sentences)))


def _what_to_run(report: Report, chosen: ObligationResult | None) -> tuple[str, ...]:
    """Return the last sentence of the advice, then the name and the options of its command."""
    inferred, has_tasks = report.inferred, bool(report.model.tasks)
    is_quick = "inference" in report.not_tried
    if inferred.cut_short:
        cause = "The time limit ended the selection of derived lemmas, which may suffice."
        return _more_time(report, cause)
    if inferred.nearly or inferred.spellings or (chosen is not None and chosen.part is not None):
        return "Then run:", "verify"
    if chosen is None or has_cause(chosen.verdict, Cause.TIME):
        return _more_time(report, "Time ran out, and no claim is known to fail.")
    # `--only` infers nothing, and knows only the spec's own names.
    name = chosen.obligation.name
    named = not inferred.reason and any(r.property.name == name for r in results_of(report))
    alone = ("verify", "--only", name) if named else ("verify",)
    if not isinstance(chosen.verdict, Refuted):
        if is_quick:
            advice = "No claim is known to fail. A run without `--quick` may prove what is open:"
            return advice, "verify"
        return "No claim is known to fail. Run:", *alone, "--profile"
    if chosen.lacks_fact or chosen.obligation.kind == "initial":
        return "Then run:", *alone
    if inferred.out_of_time and not has_tasks:
        return _more_time(report, "Inference may still find the missing invariant.")
    if not (inferred.reason or is_quick or has_tasks):
        return "Or let inference look for it:", "infer"
    if is_quick:
        return "A full run also searches longer for a bug:", "verify"
    return "Then run:", "verify", "--quick"


def _more_time(report: Report, cause: str) -> tuple[str, ...]:
    seconds = 60 * math.ceil(max(_LEAST_SECONDS, _LONGER * report.seconds) / 60)
    step = "Continue from the cached proofs" if report.keeps_proofs else "Run again"
    return f"{cause} {step} with more time:", "verify", "--timeout", str(seconds)


def _model_with(report: Report, claim: Node) -> Model:
    attempt = report.inferred.attempt
    return (attempt if attempt is not None and claim.inferred else report).model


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
