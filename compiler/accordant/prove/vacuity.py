"""Vacuity: what would make a proof hollow, put together as findings.

A spec that nothing satisfies proves everything. Small structures show that the axioms are
consistent, that there is an initial state, and which actions can happen; what they do not
show is only claimed where the caller has a proof of it (`Evidence`), and is a note otherwise.
"""

from __future__ import annotations

from dataclasses import dataclass

from accordant.deadline import Deadline, OutOfTime
from accordant.model.system import Action, Model
from accordant.model.term import FALSE, TRUE
from accordant.modelcheck.bmc.symbolic_search import BeyondLimits
from accordant.modelcheck.search import Search
from accordant.verdict import Finding


@dataclass(frozen=True, slots=True)
class Evidence:
    """What the caller's solver proved for every number of nodes, and what was seen.

    `seen`: actions that some execution has shown to be possible; `looked`: how far there was a
    search for the others, in words, if there was one. `inconsistent`: no structure
    satisfies the axioms and facts. `dead`: actions whose guard the invariants exclude. `redundant`:
    invariants that follow from the other properties.
    """

    inconsistent: bool = False
    dead: frozenset[str] = frozenset()
    redundant: frozenset[str] = frozenset()
    seen: frozenset[str] = frozenset()
    looked: str = ""


def findings(
    model: Model, search: Search, evidence: Evidence | None = None, seconds: float = 5.0
) -> tuple[Finding, ...]:
    """Return the findings about `model`, worst first; `seconds` bound the searching."""
    evidence = evidence or Evidence()
    found: list[Finding] = []
    deadline = Deadline(seconds)
    if evidence.inconsistent:
        found.append(
            Finding("error", "inconsistent", model.name, "no structure satisfies the axioms", None)
        )
    elif not search.scopes:
        thresholds = ", ".join(quorum.sort.name for quorum in model.quorums)
        quorums = f" and has a quorum of each kind ({thresholds})" if thresholds else ""
        found.append(
            Finding(
                "note",
                "inconsistent",
                model.name,
                f"no small number of nodes meets the assumptions{quorums}, so small instances "
                "cannot be checked",
                None,
            )
        )
    else:
        if not evidence.seen:
            found.extend(_initial_states(model, search, deadline))
        if not any(finding.severity == "error" for finding in found):
            found.extend(_actions(model, search, evidence, deadline))
    for item in model.properties:
        if item.name in evidence.redundant:
            message = f"{item.name} follows from the other properties"
            found.append(Finding("note", "redundant", item.name, message, item.span))
    return tuple(sorted(found, key=lambda finding: finding.severity != "error"))


def _initial_states(model: Model, search: Search, deadline: Deadline) -> list[Finding]:
    """Look for a scope with an initial state. One is enough: the others differ in size only."""
    reason = ""
    for scope in search.scopes:
        try:
            if search.has_initial_state(scope, deadline):
                return []
        except BeyondLimits as limits:
            reason = f"no initial state was found (with {limits})"
        except OutOfTime:
            reason = "time ran out before an initial state was found"
            break
    if reason:
        message = f"{reason}, so the proof may be vacuous"
        return [Finding("note", "vacuity_unknown", model.name, message, None)]
    tried = "; ".join(scope.describe(model) for scope in search.scopes)
    message = f"there is no initial state with {tried}"
    return [Finding("error", "no_initial_state", model.name, message, None)]


def marked_unreachable(model: Model) -> frozenset[str]:
    """Return the actions that assert false on every path, as `unreachable` does.

    That they are never enabled is a claim of the spec, with a verdict of its own.
    """
    return frozenset(
        action.name
        for action in model.actions
        if any(assertion.formula == FALSE for assertion in action.assertions)
    )


def _condition(action: Action) -> str:
    """Name the condition of an action that can never happen, as far as it is known which it is."""
    if action.assumption == TRUE:
        return "its guard"
    return "its assumption" if action.assumption == FALSE else "its guard and assumption together"


def _actions(model: Model, search: Search, evidence: Evidence, deadline: Deadline) -> list[Finding]:
    found = []
    seen, bound = evidence.seen | marked_unreachable(model), evidence.looked
    if not bound:
        seen, bound = search.find_enabled(max(0.0, deadline.remaining), seen)
    for action in model.actions:
        if action.name in seen or action.skips:
            continue
        if action.name in evidence.dead:
            message = f"{action.name} can never happen: the properties exclude {_condition(action)}"
            if action.handler.startswith("on_"):
                message += "; if that is intended, end the handler with the statement `unreachable`"
            found.append(Finding("error", "dead_action", action.name, message, action.span))
        else:
            message = f"{action.name} was never enabled (searched {bound or 'nothing'})"
            found.append(Finding("note", "unseen_action", action.name, message, action.span))
    return found
