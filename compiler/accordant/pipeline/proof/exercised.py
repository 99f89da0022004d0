"""What a model check has to have done before its claim passes.

Small instances may hold only because the code never runs in them, or because a bug lies deeper. So
each handler must have run in an instance that decides the claim, unless it cannot affect the claim
or is proved unreachable. That no search has reached it is no excuse. A deep search of larger
instances must also have ended. A user who has chosen the instance gets a warning instead.

Branches get larger instances too, but only a warning if that is in vain. So their searches have
little work, and only a share of the time, which other claims may need for their verdicts.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Final

from msgspec.structs import replace

from accordant.deadline import OutOfTime, allowance, limited, optional_time, time_left
from accordant.describe.handlers import branch_warning, handler_list
from accordant.heuristics import heuristic
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.handlers import handlers
from accordant.modelcheck.instances.handler_sizes import HandlerSizes, covering
from accordant.modelcheck.instances.scope import BUDGETS, CRASHES, REQUESTS, Scope, size_option
from accordant.modelcheck.instances.solved_sizes import Need
from accordant.pipeline.proof.unrun_code import UnrunCode
from accordant.verdict import Cause, Possible, Reachable, Unknown

type _Verdict = Possible | Reachable | Unknown

type Check = Callable[[Mapping[str, int], Sequence[int], float], _Verdict]
"""Decides the claim with some sizes and further integers, and with at most so much work."""

_BRANCH_WORK: Final = 10.0
"""The work for all instances that only branches need."""

_LEAST_BUDGETS: Final = {REQUESTS: 2, CRASHES: 1}
"""Every check with a budget has at least this one."""

_NEVER_RAN: Final = "never ran in an instance that decides it"


def exercised(
    model: Model,
    verdict: _Verdict,
    sizes: HandlerSizes,
    check: Check,
    given: Mapping[str, int],
    code: UnrunCode | None = None,
    *,
    needs_probe: bool = True,
) -> _Verdict:
    """Return the verdict that counts. `check` decides it with other sizes than the `given`.

    Without `code`, every handler counts, and no property is known to be proved. Unless the claim
    `needs_probe`, it passes with a warning if no instance of the deep search can be compiled.
    """
    if not isinstance(verdict, Possible):
        return verdict
    code = code or UnrunCode(model, None)
    irrelevant = handlers(model).keys() - {*code.handlers}
    reached = sizes.missing((*verdict.ran, *irrelevant))
    unrun = [name for name in code.handlers if name not in verdict.ran]
    dead = code.unreachable([name for name in unrun if name not in reached])
    unrun = [name for name in unrun if name not in dead]
    needs = {name: Need(scope) for name, scope in reached.items()}
    needs |= _solved(code, [name for name in unrun if name not in reached], verdict)
    larger = _LargerInstances(verdict, check, given, needs)
    again = larger.check(unrun, inf)
    if isinstance(again, Reachable):
        return again
    is_late = sizes.was_stopped or (bool(unrun) and time_left() <= 0)
    # A handler may wait for a branch, like one for a message that is only sent there.
    with optional_time(), heuristic("the check of larger instances"), suppress(OutOfTime):
        if (found := limited(None, partial(_with_branches, code, larger, dead))) is not None:
            return found
    verdict = larger.verdict
    unrun = [name for name in (*code.handlers, *code.branches) if name not in (*verdict.ran, *dead)]
    missing = [name for name in unrun if name in code.handlers]
    scopes = [needs[name].scope for name in missing if name in needs]
    # The sizes were enough for these handlers, so some bound on executions is in their way.
    is_bounded = isinstance(again, Possible) and all(map(larger.allows, scopes))
    options = _option(model, covering(scopes) if scopes else Scope(())) if missing else ()
    is_late = is_late and (sizes.was_stopped or bool(missing))
    cautions = []
    if reachable := [name for name in missing if name in reached]:
        size = "longer executions than are checked" if is_bounded else f"`{' '.join(options)}`"
        cautions.append(f"{handler_list(model, reachable)} {_NEVER_RAN}; that needs {size}")
    undecided = [name for name in missing if name not in reached]
    if undecided and not is_late:
        advice = "if it cannot run, end it with `unreachable`"
        if not is_bounded and not needs.keys().isdisjoint(undecided):
            advice = f"it may need `{' '.join(options)}`"
        names = handler_list(model, undecided)
        cautions.append(f"{names} {_NEVER_RAN}, and is not proved unreachable; {advice}")
    unprobed = [f"it was not searched from deep states: {verdict.unprobed}"] * bool(
        verdict.unprobed
    )
    if needs_probe or verdict.is_probe_late:
        cautions += unprobed
        unprobed = []
    if is_late:
        cautions.append(f"{LATE} in the search for the handlers that have not run")
    skipped = [code.branches[name] for name in unrun if name in code.branches]
    every = code.branches.values()
    warnings = [branch_warning(skipped, every, verdict.may_miss_branches)] if skipped else []
    verdict = replace(verdict, cautions=(*cautions, *unprobed, *warnings))
    if given or not cautions:
        return verdict
    reason = "; ".join(cautions)
    if isinstance(again, Unknown):
        reason = f"{reason}; there it is unknown: {again.reason}"
        # If neither time nor states were lacking, a still larger instance will hardly be finished.
        is_limited = again.out_of_time or again.cause is Cause.STATES
        cause = again.cause if again.is_at_limit or not missing else Cause.HANDLER_NOT_RUN
        smaller = () if is_limited else verdict.largest
        return Unknown(
            reason, again.options or options, again.out_of_time, verdict, smaller, cause=cause
        )
    if verdict.is_probe_late or is_late:
        return Unknown(
            f"{reason}{RAISE_LIMITS}", MORE_TIME, out_of_time=True, held=verdict, cause=Cause.TIME
        )
    if not missing:
        return Unknown(
            f"{reason}; with `--size` it passes without that search",
            held=verdict,
            cause=Cause.NOT_PROBED,
        )
    return Unknown(
        reason,
        options,
        held=verdict,
        smaller=options if is_bounded else (),
        cause=Cause.HANDLER_NOT_RUN,
    )


def _solved(code: UnrunCode, names: Sequence[str], verdict: Possible) -> dict[str, Need]:
    return {name: _within_budgets(need, verdict) for name, need in code.needs(names).items()}


def _with_branches(code: UnrunCode, larger: _LargerInstances, dead: set[str]) -> Reachable | None:
    """Check the instances for the branches that have not run; add the impossible ones to `dead`."""
    unrun = [name for name in (*code.handlers, *code.branches) if name not in larger.verdict.ran]
    if code.branches.keys().isdisjoint(unrun):
        return None
    dead |= code.unreachable(unrun)
    possible = [name for name in unrun if name in code.branches and name not in dead]
    larger.add(_solved(code, possible, larger.verdict))
    return larger.check_each(possible, _BRANCH_WORK)


class _LargerInstances:
    """Checks a claim where some code can run. `verdict` has all instances in which it has held."""

    def __init__(
        self, verdict: Possible, check: Check, given: Mapping[str, int], needs: Mapping[str, Need]
    ) -> None:
        self.verdict = verdict
        self._check = check
        self._given = given
        self._needs: dict[str, Need] = {}
        self._tried: list[tuple[dict[str, int], list[int]]] = [({**given}, [])]
        self.add(needs)

    def add(self, needs: Mapping[str, Need]) -> None:
        """Note the instances of further parts."""
        self._needs |= {name: need for name, need in needs.items() if self.allows(need.scope)}

    def allows(self, scope: Scope) -> bool:
        """Whether the sizes that the user has given are at least those of an instance."""
        return scope.is_within(Scope(tuple(self._given.items())))

    def check(self, names: Iterable[str], work: float) -> _Verdict:
        """Return the verdict with all that some parts need."""
        needs = [self._needs[name] for name in names if name in self._needs]
        scope = covering(need.scope for need in needs) if needs else Scope(())
        sizes = {**dict((*scope.sizes, *scope.parameters)), **self._given}
        integers = sorted({value for need in needs for value in need.integers})
        if (sizes, integers) in self._tried:
            return self.verdict
        self._tried.append((sizes, integers))
        found = self._check(sizes, integers, work)
        if isinstance(found, Possible):
            self.verdict = _joined(self.verdict, found)
        return found

    def check_each(self, names: Iterable[str], work: float) -> Reachable | None:
        """Return a counterexample in the instance for one of some parts. They share the work."""
        end = allowance(work)
        known = (name for name in names if name in self._needs)
        for name in sorted(known, key=lambda name: self._needs[name].scope.total):
            is_due = name not in self.verdict.ran and end.work_left > 0
            if is_due and isinstance(found := self.check([name], end.work_left), Reachable):
                return found
        return None


def unexercised(verdict: _Verdict) -> _Verdict:
    """Return the verdict of a brief check, in a report that fails for another reason."""
    if not isinstance(verdict, Possible):
        return verdict
    return replace(verdict, cautions=("only small instances are checked until safety is proved",))


def _within_budgets(need: Need, verdict: Possible) -> Need:
    """Return a need with only those budgets that may be above the ones of a verdict."""
    has_budget = not BUDGETS.keys().isdisjoint(verdict.bounded)
    sizes = tuple(
        (name, size)
        for name, size in need.scope.sizes
        if name not in BUDGETS or (has_budget and size > _LEAST_BUDGETS[name])
    )
    return need._replace(scope=Scope(sizes, need.scope.parameters))


def _option(model: Model, scope: Scope) -> tuple[str, str]:
    """Return the option for an instance. If nothing can grow, it names a single role."""
    lists = {one.sort.name for one in model.sorts_of(ListSort)}
    flag, sizes = size_option(model, scope, {n: size for n, size in scope.sizes if n in lists})
    roles = (*model.singles, *(role for role, _ in model.role_sorts()))
    return flag, sizes or f"{roles[0].name}={1 if model.singles else 2}"


def _joined(first: Possible, second: Possible) -> Possible:
    """Return that a claim holds in the instances of two checks, with the bounds of both."""
    known = {one.sizes for one in first.instances if one.decides}
    added = {one.sizes: one for one in second.instances if one.sizes not in known}
    if not any(one.decides for one in added.values()):
        return first
    budget = first.budget
    if second.budget not in budget:
        budget = f"{budget}; in larger instances, {second.budget}" if budget else second.budget
    return replace(
        first,
        instances=(*(one for one in first.instances if one.sizes not in added), *added.values()),
        skipped=tuple(one for one in first.skipped if one.sizes not in added),
        budget=budget,
        bounded=tuple(dict.fromkeys((*first.bounded, *second.bounded))),
        ran=tuple(sorted({*first.ran, *second.ran})),
        may_miss_branches=first.may_miss_branches or second.may_miss_branches,
    )
