"""What a model check has to have done before its claim passes.

Small instances may hold only because some code never runs in them, or because a bug lies deeper. So
each handler must have run, and each condition must have come out both ways, in an instance that
decides the claim. The only exceptions cannot affect the claim, or are proved never to occur. That
no search has reached them is no excuse. The sizes for what is missing come from an execution that
has it, and so do not depend on how the spec spells its limits. A deep search of larger instances
must also have ended.

A user who has chosen the sizes gets a warning instead, and a verdict on those sizes only.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from math import inf
from typing import Final

from msgspec.structs import replace

from accordant.deadline import OutOfTime, limited, time_left
from accordant.describe.handlers import branch_list, handler_list
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.executions import handlers
from accordant.modelcheck.exercise import HandlerSizes, Need, covering
from accordant.modelcheck.sizes import BUDGETS, CRASHES, REQUESTS, Scope, size_option
from accordant.pipeline.proof.liveness.unrun_code import UnrunCode
from accordant.verdict import Cause, Possible, Reachable, Unknown

type _Verdict = Possible | Reachable | Unknown

type Check = Callable[[Mapping[str, int], Sequence[int], float], _Verdict]
"""Decides the claim with some sizes and further integers, and with at most so much work."""

_AFTER_UNKNOWN: Final = 10.0
"""Once the instance for a branch was too large, the others get so much work each."""

_HOPELESS: Final = 12
"""With more values of a type, no limit on states is likely to be enough."""

_LEAST_BUDGETS: Final = {REQUESTS: 2, CRASHES: 1}
"""Every check with a budget has at least this one."""

_NOWHERE: Final = "in an instance that decides it"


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
    larger = _LargerInstances(verdict, check, given)
    larger.add({name: Need(scope) for name, scope in reached.items()}, are_reached=True)
    is_late = sizes.was_stopped
    try:
        limited(None, partial(_run_all, code, larger, sizes.seed))
    except OutOfTime:
        is_late = True
    if larger.found is not None:
        return larger.found
    verdict, again = larger.verdict, larger.unknown
    # The branches of a handler that has not run are not worth naming.
    missing = larger.unrun(code.handlers) or larger.unrun(code.branches)
    is_late = sizes.was_stopped or (bool(missing) and (is_late or time_left() <= 0))
    scopes = [larger.needs[name].scope for name in missing if name in larger.needs]
    # The sizes were enough for these parts, so some bound on executions is in their way.
    is_bounded = again is None and all(map(larger.allows, scopes))
    options = _option(model, covering(scopes) if scopes else Scope(()), verdict) if missing else ()
    cautions = []
    if reachable := [name for name in missing if name in larger.reached]:
        size = "longer executions than are checked" if is_bounded else f"`{' '.join(options)}`"
        cautions.append(f"{_never(model, code, reachable)}; that needs {size}")
    undecided = [name for name in missing if name not in larger.reached]
    if undecided and not is_late:
        lack, advice = "unreachable", "if it cannot run, end it with `unreachable`"
        if undecided[0] in code.branches:
            lack, advice = "constant", "if it is, state that as an invariant or with `assert`"
        if not is_bounded and not larger.needs.keys().isdisjoint(undecided):
            advice = f"it may need `{' '.join(options)}`"
        cautions.append(f"{_never(model, code, undecided)}, and is not proved {lack}; {advice}")
    unprobed = [f"it was not searched from deep states: {verdict.unprobed}"] * bool(
        verdict.unprobed
    )
    if needs_probe or verdict.is_probe_late:
        cautions += unprobed
        unprobed = []
    if is_late:
        cautions.append(f"{LATE} in the search for the handlers and branches that have not run")
    verdict = replace(verdict, cautions=(*cautions, *unprobed), is_sized=bool(given))
    if given or not cautions:
        return verdict
    reason = "; ".join(cautions)
    if again is not None and missing:
        reason = f"{reason}; in a larger instance it is unknown: {again.reason}"
        # If neither time nor states were lacking, a still larger instance will hardly be finished.
        is_limited = again.out_of_time or again.cause is Cause.STATES
        cause = again.cause if again.is_at_limit else Cause.HANDLER_NOT_RUN
        smaller = () if is_limited else verdict.largest
        if again.cause is Cause.UNCONFIRMED:  # a smaller instance would only hide what was seen
            return Unknown(reason, cause=again.cause)
        if again.cause is Cause.STATES and missing[0] in code.branches:
            reason = f"{reason}; make the limit a `parameter`, or prove the claim"
            if any(size > _HOPELESS for scope in scopes for _, size in scope.sizes):
                return Unknown(reason, held=verdict, smaller=verdict.largest, cause=cause)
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


def _never(model: Model, code: UnrunCode, names: Sequence[str]) -> str:
    """Say that some handlers, or some branches, have not run."""
    if names[0] not in code.branches:
        return f"{handler_list(model, names)} never ran {_NOWHERE}"
    return f"{branch_list([code.branches[n] for n in names], code.branches.values())} {_NOWHERE}"


def _run_all(code: UnrunCode, larger: _LargerInstances, seed: int) -> None:
    """Check the instances that the missing parts need, or prove that they cannot run."""

    def unknown(names: Iterable[str]) -> list[str]:
        return [name for name in larger.unrun(names) if name not in larger.reached]

    larger.dead |= code.unreachable(unknown(code.handlers))
    larger.add(code.solved(unknown(code.handlers)))
    larger.check([larger.needs[n] for n in larger.unrun(code.handlers) if n in larger.needs])
    if larger.found is not None or not larger.unrun(code.branches):
        return
    # A handler may wait for a branch, like one for a message that is only sent there.
    parts = (*code.handlers, *code.branches)
    larger.dead |= code.unreachable(unknown(parts))
    if reached := code.reached(
        {name: code.branches[name] for name in unknown(code.branches)}, seed
    ):
        larger.add(reached, are_reached=True)
        larger.check_each(reached)
    if larger.found is None:
        larger.dead |= code.unreachable(unknown(parts), derives=True)
        # The solver has smaller integers than the search, and finds the exact ones.
        larger.check_each(code.solved(larger.unrun(code.branches)))


class _LargerInstances:
    """Checks a claim where some parts can run.

    `verdict` has all instances in which it has held. `found`: a counterexample. `unknown`: the
    first verdict of that kind. The parts that are `reached` are known to run, and the `dead` never
    to.
    """

    def __init__(self, verdict: Possible, check: Check, given: Mapping[str, int]) -> None:
        self.verdict = verdict
        self.found: Reachable | None = None
        self.unknown: Unknown | None = None
        self.needs: dict[str, Need] = {}
        self.reached: set[str] = set()
        self.dead: set[str] = set()
        self._check = check
        self._given = given
        self._tried: list[tuple[dict[str, int], list[int]]] = [({**given}, [])]

    def unrun(self, names: Iterable[str]) -> list[str]:
        """Return those of some parts that still keep the claim from passing."""
        return [name for name in names if name not in self.verdict.ran and name not in self.dead]

    def add(self, needs: Mapping[str, Need], *, are_reached: bool = False) -> None:
        """Note the instances of further parts. That of an execution is the one to advise."""
        self.needs = {
            n: _within_budgets(need, self.verdict) for n, need in needs.items()
        } | self.needs
        self.reached.update(needs if are_reached else ())

    def allows(self, scope: Scope) -> bool:
        """Whether the sizes that the user has given are at least those of an instance."""
        return scope.is_within(Scope(tuple(self._given.items())))

    def check(self, wanted: Iterable[Need], work: float = inf) -> None:
        """Check the instance with all that some parts need."""
        needs = [_within_budgets(need, self.verdict) for need in wanted if self.allows(need.scope)]
        scope = covering(need.scope for need in needs) if needs else Scope(())
        sizes = {**dict((*scope.sizes, *scope.parameters)), **self._given}
        integers = sorted({value for need in needs for value in need.integers})
        if (sizes, integers) in self._tried:
            return
        self._tried.append((sizes, integers))
        match self._check(sizes, integers, work):
            case Possible() as held:
                self.verdict = _joined(self.verdict, held)
            case Reachable() as found:
                self.found = found
            case Unknown() as unknown:
                self.unknown = self.unknown or unknown

    def check_each(self, needs: Mapping[str, Need]) -> None:
        """Check an instance for each of some parts, the smallest first."""
        self.add(needs)
        for name in sorted(needs, key=lambda name: needs[name].scope.total):
            if self.found is None and self.unrun([name]):
                self.check([needs[name]], inf if self.unknown is None else _AFTER_UNKNOWN)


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


def _option(model: Model, scope: Scope, held: Possible) -> tuple[str, str]:
    """Return the option for an instance; or else for the largest so far, or for a single role."""
    lists = {one.sort.name for one in model.sorts_of(ListSort)}
    flag, sizes = size_option(model, scope, {n: size for n, size in scope.sizes if n in lists})
    sizes = sizes or "".join(held.largest[1:])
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
    )
