"""The options that a verdict suggests for another run: other sizes, or more states."""

from collections.abc import Iterable

from accordant.model.sorts import ListSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.term import INT, Sort
from accordant.modelcheck.liveness.fairness import (
    Budget,
)
from accordant.modelcheck.liveness.survey.fitting import LONGER, WIDER, FittedCheck, counted_sorts
from accordant.modelcheck.sizes import (
    BUDGETS,
    Scope,
    has_several_nodes,
    size_option,
)

_QUICK = 20_000
"""An instance with no more states than this is advised in place of one that takes too long."""


class SizeAdvice:
    """The advice for what a `check` has explored so far."""

    def __init__(self, check: FittedCheck) -> None:
        self._check, self.model, self.sizes = check, check.model, check.sizes

    def larger(self, largest: Scope) -> tuple[str, ...]:
        """Return the option for an instance with one more of everything that can grow."""
        larger, fixed = largest, {*self.model.singles, self.model.positions, self.model.call_sort}
        for declaration in self.model.sorts:
            sort = declaration.sort
            grows = isinstance(declaration, RoleSort | OpaqueSort | OrderedSort)
            if grows and sort not in fixed:
                larger = larger.resized(sort.name, larger.size(sort.name) + 1)
        for name, size in largest.sizes:
            larger = larger.resized(name, size + 1) if name in BUDGETS else larger
        return self.option(Scope(larger.sizes)) * (larger != largest)

    def more_states(self) -> tuple[str, ...]:
        """Return the options for ten times as many states."""
        return *self.given(), "--liveness-states", str(10 * self._check.states)

    def given(self) -> tuple[str, ...]:
        """Return the option for the sizes that the user has fixed."""
        return size_option(self.model, Scope(()), self.sizes) if self.sizes else ()

    def option(self, scope: Scope) -> tuple[str, ...]:
        """Return the option for an instance. All have the same `Call`, which no spec declares."""
        sizes = tuple(pair for pair in scope.sizes if Sort(pair[0]) != self.model.call_sort)
        return size_option(self.model, Scope(sizes, scope.parameters), self.sizes)

    def _only_nodes(self, scope: Scope) -> Scope:
        counted = {sort.name for sort in counted_sorts(self.model)}
        return Scope(tuple(pair for pair in scope.sizes if pair[0] in counted), scope.parameters)

    def more_range(self, scope: Scope) -> tuple[str, ...]:
        """Return the option for more integers and longer lists."""
        lists = (d.sort.name for d in self.model.sorts_of(ListSort))
        wider = {INT.name: WIDER} | dict.fromkeys(lists, LONGER)
        more = {name: 2 * max(size, wider[name]) for name, size in scope.sizes if name in wider}
        return size_option(self.model, Scope(()), {**self.sizes, **more})

    def smaller(self, unfinished: Scope | None) -> tuple[str, ...]:
        """Return the option for an instance that was decided, unless that repeats this check.

        It is the last one that was decided quickly. If time ran out after all instances, it is the
        first. One in which nodes cannot conflict is not worth a run.
        """
        ended = [s for s in self._check.deciding if has_several_nodes(self.model, s)]
        if unfinished is not None:
            ended.reverse()
        elif len(self._check.explored) < 2:
            return ()
        quick = [s for s in ended if self._check.explored[s].states <= _QUICK]
        if (chosen := next(iter(quick or ended), None)) is None:
            return ()
        is_bounded = not BUDGETS.keys().isdisjoint(dict(chosen.sizes))
        if is_bounded or (
            unfinished is not None and self._check.nodes(chosen) == self._check.nodes(unfinished)
        ):
            return self.option(chosen)
        return self.option(self._only_nodes(chosen))

    def least_budget(self, planned: Iterable[Scope]) -> tuple[str, ...]:
        """Return the option for the fewest nodes that can conflict, with the least budget."""
        if (claim := self._check.claim) is None or not BUDGETS.keys().isdisjoint(self.sizes):
            return ()
        useful = (scope for scope in planned if has_several_nodes(self.model, scope))
        if (scope := next(useful, None)) is None:
            return ()
        least = Budget(claim, scope).choices(self.model)[-1]
        sizes = (*self._only_nodes(scope).sizes, *least.items())
        return self.option(Scope(sizes, scope.parameters)) if least else ()
