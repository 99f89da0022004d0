"""What is known of each claim that is not proved: a failing step, or undecided obligations."""

from collections.abc import Iterator, Mapping

from accordant.describe.counterexamples.calls import title
from accordant.describe.proofs.causes import cause_of
from accordant.describe.proofs.graph import Node
from accordant.document.proofs import Undecided
from accordant.model.system import Model
from accordant.report.text.outlines import outline_of
from accordant.verdict import ObligationResult, Refuted, Unknown


def stated_name(node: Node) -> str | None:
    """Return what the spec's author calls a claim; None for a lemma that the spec does not state.

    An outline gives rise to several claims, which all have its name.
    """
    if not node.inferred:
        return outline_of(node.name) or node.name
    return None if node.span is None else f"invariant at line {node.span.line}"


def failing_steps(nodes: Mapping[str, Node]) -> dict[str, list[ObligationResult]]:
    """Return the counterexamples to induction of the stated claims, by the names of these."""
    steps: dict[str, list[ObligationResult]] = {}
    for node in nodes.values():
        for result in node.open:
            if isinstance(result.verdict, Refuted) and (name := stated_name(node)):
                steps.setdefault(name, []).append(result)
    return steps


def undecided(model: Model, nodes: Mapping[str, Node]) -> Iterator[Undecided]:
    """Yield the obligations that have neither a proof nor a counterexample."""
    for node in nodes.values():
        for result in node.open:
            if isinstance(result.verdict, Unknown):
                action = result.obligation.action
                name = None if action is None else action.name
                yield Undecided(
                    claim=stated_name(node) or "a lemma",
                    step=title(model, action) or name or "the initial state",
                    reason=result.verdict.reason,
                    name=node.name,
                    action=name,
                    cause=cause_of(result.verdict),
                )
