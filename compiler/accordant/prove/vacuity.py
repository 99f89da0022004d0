"""Vacuity checks: a spec that nothing satisfies proves everything.

Small structures show that the axioms are consistent, that there is an initial state, and which
actions can happen. What they do not show is an error only where the solver has proved it
(`Evidence`), and a note otherwise. The searches count work; a time limit only ends them.

The result for a model without errors is cached under the model's digest, as the set of its
redundant properties. Reading it loads no solver.
"""

from collections.abc import Sequence, Set
from dataclasses import dataclass, replace
from math import inf

from msgspec import structs

from accordant.cache import Cache, key_of
from accordant.deadline import (
    GRACE,
    Deadline,
    OutOfTime,
    allowance,
    budget,
    limited,
    optional_search,
    time_left,
)
from accordant.model.system import Action, Model, Recovered, Requested, Started, TimedOut
from accordant.model.term import FALSE, TRUE, conjuncts, never
from accordant.prove.obligations import (
    Effort,
    Obligations,
    Stopping,
    Strategy,
    consequence,
    contradiction,
    exclusion,
)
from accordant.prove.solving import solve
from accordant.verdict import Finding, Proved
lazy from accordant.prove.obligations import CounterexampleFinder
lazy from accordant.searches import BeyondLimits, ViolationSearch

_WORK = 3.0  # for executions of every action; one that is not seen by then is a note
_WALK_WORK = 0.5  # for random executions that spare the solver the actions they take
_SEARCH_SECONDS = 30.0  # for either search: far more than its work takes on a busy machine
_PROOF_WORK = 5.0  # for one proof that can show an error
_NOTE_WORK = 1.0  # for finding the invariants that follow from the other properties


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
    model: Model, search: ViolationSearch, evidence: Evidence | None = None, seconds: float = 5.0
) -> tuple[Finding, ...]:
    """Return the findings about `model`, worst first; `seconds` is the work of the searches."""
    evidence = evidence or Evidence()
    found: list[Finding] = []
    deadline = allowance(seconds)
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
    found += _redundant(model, evidence.redundant)
    return tuple(sorted(found, key=lambda finding: finding.severity != "error"))


def _initial_states(model: Model, search: ViolationSearch, deadline: Deadline) -> list[Finding]:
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


def _implied(model: Model) -> frozenset[str]:
    """Return the actions that need not be seen: those marked, and those that the spec lacks.

    Of the actions of a call only its unknown outcome counts, which is enabled whenever the task
    waits there. A handler that only starts the timer of an `every` has that task's place.
    So has the one that starts it again after a pass is refused, which need never happen.
    """
    events = {name for c in model.calls for name in (c.runs, c.answered, c.delayed, c.lands)}
    periodic = {(a.role, a.span) for a in model.actions if isinstance(a.trigger, TimedOut)}
    refusals = {(f"{a.name}_refused", a.span) for a in model.actions}
    return marked_unreachable(model) | {
        action.name
        for action in model.actions
        if (action.name, action.span) in refusals
        or (isinstance(action.trigger, Requested) and action.trigger.request in events)
        or (
            isinstance(action.trigger, Started | Recovered)
            and (action.role, action.span) in periodic
        )
    }


def _awaits(model: Model) -> frozenset[str]:
    """Return the actions that continue a task. That one is never reached is only a note."""
    return frozenset(a.name for a in model.actions if model.resumes(a) and a.span is not None)


def _condition(action: Action) -> str:
    """Name the condition of an action that can never happen, as far as it is known which it is."""
    if action.assumption == TRUE:
        return "its guard"
    is_false = never(action.node) in conjuncts(action.assumption)
    return "its assumption" if is_false else "its guard and assumption together"


def _actions(
    model: Model, search: ViolationSearch, evidence: Evidence, deadline: Deadline
) -> list[Finding]:
    found = []
    seen, bound = evidence.seen | _implied(model), evidence.looked
    if not bound:
        seen, bound = search.find_enabled(deadline.work_left, seen)
    for action in model.actions:
        if action.name in seen or action.skips:
            continue
        if model.resumes(action) and action.span is not None:  # a branch, and not a handler
            how = f"was never reached (searched {bound or 'nothing'})"
            how = "is never reached" if action.name in evidence.dead else how
            message = f"the `await` in line {action.span.line} {how}"
            found.append(Finding("note", "unseen_action", action.name, message, action.span))
        elif action.name in evidence.dead:
            message = f"{action.name} can never happen: the properties exclude {_condition(action)}"
            if action.handler.startswith("on_"):
                message += "; if that is intended, end the handler with the statement `unreachable`"
            found.append(Finding("error", "dead_action", action.name, message, action.span))
        else:
            message = f"{action.name} was never enabled (searched {bound or 'nothing'})"
            found.append(Finding("note", "unseen_action", action.name, message, action.span))
    return found


# --- collecting the evidence ----------------------------------------------------------------------


def remembered(model: Model, cache: Cache | None) -> tuple[Finding, ...] | None:
    """Return what was found before of a model whose obligations are all proved, as now."""
    names = frozenset(property_.name for property_ in model.properties)
    known = None if cache is None else cache.find(_digest(model), names)
    return None if known is None else _redundant(model, known)


def remember(model: Model, cache: Cache | None, found: Sequence[Finding]) -> None:
    """Store the findings on a proved model for `remembered`, if they only concern redundancy."""
    if cache is not None and all(finding.kind == "redundant" for finding in found):
        cache.store(_digest(model), frozenset(finding.name for finding in found))


def vacuity_of_whole(
    work: Obligations,
    search: ViolationSearch,
    finder: CounterexampleFinder,
    cache: Cache | None,
    proved: bool,
    seconds: float,
    shown: frozenset[str] = frozenset(),
    notes: bool = True,
    searched: bool = False,
    in_brief: bool = False,
) -> tuple[Finding, ...]:
    """Return what would make the proof of a model vacuous, and what a reader should know.

    `shown`: the actions that an execution, known already, has shown to be possible. `proved`: all
    obligations are. Only then is it asked which invariants follow from others, and only then do the
    properties say that an action can never happen. Without `notes` it is not asked what is only
    good to know, and nothing is kept. `seconds` is a time limit.

    The long search for each action only avoids notes. It is left out for a proof that has failed
    and `in_brief`, which get none of these notes, and if the caller has `searched` and makes
    them itself.
    """
    model = search.model
    marked = _implied(model)
    if (in_brief and not notes) or not proved:
        marked |= _awaits(model)
    with budget(seconds) as limit:
        if not search.scopes:
            seen, looked = shown, ""
        else:
            is_long = proved and not (searched or in_brief)
            seen, looked = _seen(search, shown | marked, cache, is_long=is_long)
        if not proved and limit.remaining <= 0:
            return ()  # the report fails anyway
        unseen = frozenset(a.name for a in model.actions if not a.skips) - seen - marked
        evidence = Evidence(
            seen=seen - marked,
            looked=looked or "nothing",
            inconsistent=not search.scopes and _inconsistent(work),
            dead=frozenset(name for name in sorted(unseen) if proved and _excluded(work, name)),
            redundant=_known_followers(work, finder, cache) if proved and notes else frozenset(),
        )
        found = findings(model, search, evidence, inf)
    if proved and notes:
        remember(model, cache, found)
    if in_brief or not proved:
        return tuple(finding for finding in found if finding.kind != "unseen_action")
    return found


def vacuity_of_part(
    work: Obligations,
    search: ViolationSearch,
    proved: Set[str],
    seconds: float,
    shown: frozenset[str] = frozenset(),
    effort: Effort = "normal",
    looked: str = "",
) -> tuple[Finding, ...]:
    """Return what makes the proof of some of the properties vacuous.

    Only the properties in `proved` may exclude an action: the others could be false. The long
    search for executions of every action is left out, since it yields only notes. `shown` is as
    for `vacuity_of_whole`; the solver has the `effort` for each action that is not seen. One
    that stays undecided is a note only if `looked` names the search.
    """
    model = search.model
    wanted = frozenset(a.name for a in model.actions if not a.skips) - _implied(model)
    if not looked:
        wanted -= _awaits(model)
    seen = wanted & shown
    if search.scopes:
        others = frozenset(action.name for action in model.actions) - wanted
        seen = wanted & _seen(search, seen | others, None, is_long=False)[0]
    unseen = [action for action in work.model.actions if action.name in wanted - seen]
    awaits = (wanted - seen) & _awaits(model)
    unseen = [action for action in unseen if action.name not in awaits]
    unproved = {property_.name for property_ in model.properties} - proved
    exclusions = replace(
        work,
        premises=tuple(one for one in work.premises if one.name not in unproved),
        goals=tuple(exclusion(work, action) for action in unseen),
    )
    answers = solve(
        exclusions, strategy=Strategy(effort=effort), stopping=Stopping(timeout=max(0.5, seconds))
    )
    evidence = Evidence(
        seen=seen,
        looked=looked or "random executions",
        inconsistent=not search.scopes and _inconsistent(work),
        dead=frozenset(
            action.name
            for action, answer in zip(unseen, answers, strict=True)
            if isinstance(answer.outcome, Proved)
        ).union(name for name in sorted(awaits) if _excluded(exclusions, name)),
    )
    found = findings(model, search, evidence, inf)
    return tuple(finding for finding in found if looked or finding.kind != "unseen_action")


def _seen(
    search: ViolationSearch, known: frozenset[str], cache: Cache | None, *, is_long: bool
) -> tuple[frozenset[str], str]:
    """Return the `known` actions with those that a search finds possible, and how far it looked.

    It is interrupted if it takes long without counting work, as in compiling a large guard. No
    error is lost by that: the solver is asked about each action that is not seen.
    """

    def look() -> tuple[frozenset[str], str]:
        if is_long:
            return search.find_enabled(_WORK, known)
        wanted = frozenset(action.name for action in search.model.actions if not action.skips)
        return known | search.novelty.actions(wanted - known, _WALK_WORK), "random executions"

    key = key_of("enabled", search.model.without_instances, known, is_long) if cache else ""
    if cache is not None and (stored := cache.get(key, tuple[frozenset[str], str])) is not None:
        return stored
    with optional_search("the search for enabled handlers"):
        found = limited(_SEARCH_SECONDS, look)
        if cache is not None and time_left() > 0:
            cache.put(key, found)
        return found
    return known, ""


def _digest(model: Model) -> str:
    return key_of("vacuity", model.without_scenarios)


def _redundant(model: Model, names: frozenset[str]) -> tuple[Finding, ...]:
    return tuple(
        Finding("note", "redundant", p.name, f"{p.name} follows from the other properties", p.span)
        for p in model.properties
        if p.name in names
    )


def _inconsistent(work: Obligations) -> bool:
    """Whether the axioms alone are contradictory."""
    return _holds(contradiction(work))


def _excluded(work: Obligations, name: str) -> bool:
    """Whether the properties exclude the guard of the action."""
    action = next(action for action in work.model.actions if action.name == name)
    goal = exclusion(work, action)
    if work.model.resumes(action):  # an `await` that is never reached is only a note
        every = work.names
        return work.light.prove(goal, every, allowance(_NOTE_WORK)) is not None
    return _holds(replace(work, goals=(goal,)))


def _known_followers(
    work: Obligations, finder: CounterexampleFinder, cache: Cache | None
) -> frozenset[str]:
    """Return the redundant written invariants. No step matters, so an edit of code keeps them."""
    model = finder.context.model
    outlines = {None, *(outline.span for outline in work.model.outlines)}
    names = [p.name for p in model.properties if p.kind == "invariant" and p.span not in outlines]
    if cache is None or not names:
        return _followers(work, finder, names)
    key = key_of("followers", names, structs.replace(model.without_instances, actions=()))
    if (found := cache.get(key, frozenset[str])) is None:
        found = _followers(work, finder, names)
        if time_left() > 0:
            cache.put(key, found)
    return found


def _followers(
    work: Obligations, finder: CounterexampleFinder, names: Sequence[str]
) -> frozenset[str]:
    """Return those of some invariants that follow from the other properties, without the step.

    The light encoding settles most of them, and a small structure in which all others hold and the
    one does not settles most of the rest.
    """
    deadline = allowance(_NOTE_WORK)
    implied = {name: consequence(work, name) for name in names}
    light = work.light
    found = {
        n
        for n, one in implied.items()
        if light.prove(one.goals[0], one.names, deadline) is not None
    }
    if not (open_ := [name for name in names if name not in found]):
        return frozenset(found)
    try:
        independent = limited(None, lambda: finder.independent(open_, deadline.work_left))
    except OutOfTime:  # these are only notes, and the finder is not used after them
        return frozenset(found)
    for name in (name for name in open_ if name not in independent):
        if deadline.remaining > 0 and _holds(consequence(work, name), deadline.work_left):
            found.add(name)
    return frozenset(found)


def _holds(work: Obligations, most: float = _PROOF_WORK) -> bool:
    """Whether the only goal is proved. A proof that can find an error outlasts the time limit."""
    (answer,) = solve(work, stopping=Stopping(timeout=max(time_left(), GRACE), most=most))
    return isinstance(answer.outcome, Proved)
