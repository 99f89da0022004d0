"""What `explore` has to do before complete instances without a violation make a pass.

The search for a bug gets its turn, and the rule of `exercised` applies, as to any model check.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import inf
from time import monotonic
from typing import Final

from accordant.deadline import OutOfTime, limited, time_left
from accordant.finite.domains import with_integers
from accordant.model.system import Model
from accordant.modelcheck import LATE
from accordant.modelcheck.bugs import SearchOptions, ViolationSearch, claim_names
from accordant.modelcheck.exercise import HandlerSizes
from accordant.modelcheck.explore import (
    Exploration,
    ExploreOptions,
    Visited,
    explore,
    look,
)
from accordant.modelcheck.instances import LEAST, minimum_sizes
from accordant.modelcheck.sizes import BUDGETS, Scope, size_option, sized_sorts
from accordant.pipeline.proof.liveness.exercised import exercised
from accordant.pipeline.proof.liveness.unrun_code import UnrunCode
from accordant.verdict import Cause, Explored, Possible, Reachable, Unknown, joined

_STEPS, _WORK = 1_500_000, 4.0
"""The search ends after so many steps or so much work. `verify` has fewer in its first second."""

_QUICK: Final = 50_000
"""An instance with no more states is visited again in about the time that it takes to compile."""

_LARGER: Final = 20.0
"""The most seconds for the instances that one part of the code needs."""


def before_passing(
    model: Model, found: Exploration, options: ExploreOptions, is_sized: bool
) -> Exploration:
    """Return a complete exploration as it counts: perhaps with a violation, or with a doubt."""
    try:
        found = limited(None, lambda: _searched(model, found, options))
        if found.found is not None or is_sized:
            return found
        return limited(None, _Exercise(model, found, options).result)
    except OutOfTime:
        late = Unknown(
            f"{LATE} in the search beyond these instances; raise --timeout", cause=Cause.TIME
        )
        return replace(found, ending="time", doubt=late)


def _searched(model: Model, found: Exploration, options: ExploreOptions) -> Exploration:
    """Give the search for a bug its turn. Raises `OutOfTime`."""
    only, *others = found.visited
    if options.sizes and not (others or only.missing):
        return found  # all states with the given sizes were visited, and the verdict is about those
    search = ViolationSearch(model, SearchOptions(seed=options.seed, sizes=options.sizes or {}))
    violation = search.find(claim_names(model), _WORK, _STEPS)
    if violation is not None:
        return replace(found, ending="broken", found=search.shown(violation))
    if time_left() <= 0:
        raise OutOfTime
    return replace(found, deep=joined([*filter(None, (found.deep, search.novelty.bound))]))


class _Exercise:
    """Presents explorations as the model checks that `exercised` asks for."""

    def __init__(self, model: Model, found: Exploration, options: ExploreOptions) -> None:
        self._model, self._found = model, found
        self._options = replace(options, saved=None, resume=False)
        self._code = UnrunCode(model, "safety")
        self._unseen = dict(self._code.branches)
        self._visited = {one.scope: one for one in found.visited}

    def result(self) -> Exploration:
        held = self._held(self._model, self._found)
        sizes = HandlerSizes(self._model, self._options.seed)
        verdict = exercised(self._model, held, sizes, self._check, {}, self._code)
        found = replace(self._found, visited=(*self._visited.values(),))
        match verdict:
            case Reachable():
                return replace(found, ending="broken", found=verdict)
            case Unknown(out_of_time=True):
                return replace(
                    found, ending="time", doubt=Unknown(verdict.reason, cause=Cause.TIME)
                )
            case Unknown():
                return replace(found, doubt=verdict)
        return found

    def _check(
        self, sizes: Mapping[str, int], integers: Sequence[int], _work: float
    ) -> Possible | Reachable | Unknown:
        """Explore the instances with some sizes, and with the fewest of all other values."""
        model = with_integers(self._model, integers)
        least = LEAST.by_name(model, minimum_sizes(model))
        fixed = {name: least[name] for name in sized_sorts(model) if name in least}
        fixed |= {n: max(size, fixed.get(n, size)) for n, size in sizes.items() if n not in BUDGETS}
        seconds = min(_LARGER, time_left() / 2)
        found = explore(model, replace(self._options, sizes=fixed, seconds=seconds))
        if found.found is not None:
            return found.found
        if found.ending == "interrupted":
            raise KeyboardInterrupt
        if found.ending != "done" or found.unsure or found.is_vacuous:
            return Unknown("that instance could not be fully explored", cause=Cause.TOO_LARGE)
        self._visited |= {one.scope: one for one in found.visited}
        return self._held(model, found)

    def _held(self, model: Model, found: Exploration) -> Possible:
        """Return the complete instances, with all parts that run there. Raises `OutOfTime`."""
        whole = [one for one in found.visited if one.complete and one.states]
        for scope in _telling(whole):
            if self._unseen:
                options = replace(self._options, branches=self._unseen)
                until = None if time_left() == inf else monotonic() + time_left()
                seen = look(model, scope, options, until)
                if seen.ending == "interrupted":
                    raise KeyboardInterrupt
                self._unseen = {n: b for n, b in self._unseen.items() if n not in seen.visited.ran}
        ran = (self._code.branches.keys() - self._unseen.keys()).union(*(v.ran for v in whole))
        instances = (Explored(v.scope.describe(model), v.states, decides=True) for v in whole)
        largest = size_option(model, max((one.scope for one in whole), key=lambda s: s.total))
        return Possible(tuple(instances), ran=tuple(sorted(ran)), largest=largest)


def _telling(whole: Sequence[Visited]) -> list[Scope]:
    """Return the instances in which to look for branches: a quick one, and then the largest."""
    quick = max((v for v in whole if v.distinct <= _QUICK), key=lambda v: v.states, default=None)
    scopes = [one.scope for one in whole]
    largest = (
        one
        for one in scopes
        if not any(o != one and o.parameters == one.parameters and one.is_within(o) for o in scopes)
    )
    return [*dict.fromkeys((*([quick.scope] if quick else ()), *largest))]
