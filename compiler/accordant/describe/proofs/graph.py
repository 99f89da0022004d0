"""The dependency graph of a proof: which claim needs which, as the unsat cores say."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Literal

from accordant.diagnostics import Span
from accordant.verdict import Cause, FactProved, ObligationResult, PropertyResult, Proved, Report

type Kind = Literal["safety", "assertion", "invariant", "fact"]
type Status = Literal["proved", "refuted", "open", "blocked"]
"""`open`: an obligation of the claim itself is not proved. `blocked`: all of these are, but a
claim that it needs is open, or time ran out before its dependencies were known."""

_PROSE = re.compile(r'(?s:""".*?""")|#.*')
"""A docstring or a comment."""


@dataclass(frozen=True, slots=True)
class Node:
    """A claim. `needs` are the claims in the cores of its proved obligations; `open` the others.

    An `inferred` claim has no `span`, unless it is derived from the outline there.
    """

    name: str
    kind: Kind
    status: Status
    needs: tuple[str, ...] = ()
    open: tuple[ObligationResult, ...] = ()
    text: str = ""
    span: Span | None = None
    inferred: bool = False


def proof_graph(report: Report) -> dict[str, Node]:
    """Return the claims of a report by name, with the lemmas of an unfinished inference."""
    attempt, lemmas = report.inferred.attempt or report, dict(report.inferred.lemmas)
    own, again = _by_name(report), _by_name(attempt)
    failed: dict[str, list[ObligationResult]] = {}
    further = {name: result for name, result in again.items() if name in lemmas.keys() - own.keys()}
    for result in (
        *report.obligations,
        *(result for result in attempt.obligations if result.obligation.name in further),
    ):
        if not isinstance(result.verdict, Proved):
            failed.setdefault(result.obligation.name, []).append(result)
    declared = {fact.name: fact for fact in (*attempt.facts, *report.facts) if fact.kind == "fact"}
    attempted = {result.obligation.name for result in (*report.obligations, *attempt.obligations)}
    nodes = {}
    for name, one in (own | further).items():
        if one.cause is Cause.NOT_CHECKED and failed:  # a failing step has ended the round
            continue
        is_tried = name in attempted or bool(one.depends_on)
        status: Status = "blocked" if is_tried and name not in failed else "open"
        nodes[name] = Node(
            name,
            one.property.kind,
            status if one.status == "unknown" else one.status,
            again.get(name, one).depends_on or one.depends_on,
            tuple(failed.get(name, ())),
            claim_text({} if one.property.span else lemmas, name, one.property.span),
            one.property.span,
            name in lemmas,
        )
    for name, fact in declared.items():
        status = "proved" if isinstance(fact.verdict, FactProved) else "open"
        text = claim_text(lemmas, name, fact.span)
        nodes[name] = Node(name, "fact", status, (), (), text, fact.span, name in lemmas)
    for name in [name for name in lemmas if name not in nodes and report.inferred.reason]:
        text = claim_text(lemmas, name, None)  # proved by inference, with no time for its cores
        kind: Kind = "fact" if text.startswith("fact ") else "invariant"
        nodes[name] = Node(name, kind, "proved", text=text, inferred=True)
    for name in sorted(failed.keys() - nodes.keys()):  # obligations that the compiler adds
        nodes[name] = Node(name, "invariant", "open", (), tuple(failed[name]))
    return nodes


def needed_by(name: str, nodes: Mapping[str, Node]) -> set[str]:
    """Return the claims that need a claim, directly or not, and the claim itself."""
    reached, size = {name}, 0
    while size != len(reached):
        size = len(reached)
        reached |= {node.name for node in nodes.values() if not reached.isdisjoint(node.needs)}
    return reached


def results_of(report: Report) -> Iterator[PropertyResult]:
    """Yield the verdicts on properties, assertions and linearization points."""
    yield from report.properties
    yield from (one.marks for one in report.linearizabilities if one.marks is not None)


def _by_name(report: Report) -> dict[str, PropertyResult]:
    return {result.property.name: result for result in results_of(report)}


def claim_text(lemmas: Mapping[str, str], name: str, span: Span | None) -> str:
    """Return a claim as it is written, in one line and without docstring or comments."""
    if name in lemmas:
        lines = lemmas[name].splitlines()
    elif span is not None:
        lines = list(span.source.lines[span.line - 1 : span.end_line])
        # A span may begin inside an expression, which makes sense only with the rest of its line.
        follows_colon = lines[0][: span.column - 1].rstrip().endswith(":")
        if follows_colon and not without_prose(lines[-1][span.end_column - 1 :]).strip():
            lines[0] = lines[0][span.column - 1 :]
    else:
        return ""
    return " ".join(without_prose("\n".join(lines)).split())


def without_prose(text: str) -> str:
    """Return some text of a spec without its docstrings and comments."""
    return _PROSE.sub("", text)
