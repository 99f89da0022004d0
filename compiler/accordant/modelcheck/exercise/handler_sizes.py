"""Finds an instance in which a part of the code runs, if a check has not seen it run."""

from collections.abc import Collection, Iterable, Iterator

from accordant.deadline import time_left
from accordant.heuristics import heuristic
from accordant.model.sorts import OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Model
from accordant.modelcheck.bugs import Instance, NoveltySearch
from accordant.modelcheck.executions import handlers, marked, with_armed_timers
from accordant.modelcheck.instances import search_scopes, with_fewer_voters
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Reachable

_WALKS = 0.1
"""The work of the search in each small instance."""

_FEWER = 0.3
"""The work of the search for a handler that has been found, in each instance with fewer voters."""

_DEEP = 2.5
"""The work of the deep search for the handlers that those do not reach."""


class HandlerSizes:
    """The searches of one model. No handler is searched for twice.

    `was_stopped`: whether the time limit has ended a search before it had found all its handlers.
    """

    def __init__(self, model: Model, seed: int = 0) -> None:
        self._model = model
        self.seed = seed
        self._handlers = handlers(model)
        self.was_stopped = False
        self._searched: set[str] = set()
        self._found: dict[str, Scope] = {}

    def note(self, ran: Iterable[str], scope: Scope) -> None:
        """Record that some handlers have run in an instance."""
        for name in self._handlers.keys() & ran:
            self._found.setdefault(name, self._counted(scope))

    def known(self, ran: Collection[str]) -> dict[str, Scope]:
        """Return the handlers that are known to be reachable and have not run, with their sizes."""
        names = (name for name in self._handlers if name in self._found and name not in ran)
        return {name: self._found[name] for name in names}

    def missing(self, ran: Collection[str]) -> dict[str, Scope]:
        """Return the same after a search. Raises `ReplayError`."""
        new = self._handlers.keys() - {*ran, *self._searched, *self._found}
        self._searched |= new
        with heuristic("the search for handlers that can run"):
            names = {self._handlers[name].name: name for name in sorted(new)}
            model = marked(self._model, names)
            model = with_armed_timers(model) if model.clocks is None else model
            for scope, found in small_violations(model, [*names], self.seed):
                self.note([names[found.name]], scope)
        if time_left() <= 0 and not new <= self._found.keys():
            self.was_stopped = True
        return self.known(ran)

    def _counted(self, scope: Scope) -> Scope:
        """Return the numbers of nodes and values of an instance, and its parameters."""
        model = self._model
        sorts = {d.sort for d in model.sorts if isinstance(d, RoleSort | OpaqueSort | OrderedSort)}
        names = {sort.name for sort in sorts - {*model.singles, model.positions, model.call_sort}}
        return Scope(tuple(pair for pair in scope.sizes if pair[0] in names), scope.parameters)


def small_violations(
    model: Model, claims: Iterable[str], seed: int
) -> Iterator[tuple[Scope, Reachable]]:
    """Yield violations of some claims, each with its instance. Small ones are searched first."""
    names = [*claims]
    for _, scope in search_scopes(model) if names else ():
        search = NoveltySearch(model, seed=seed, instances=[Instance(scope)])
        for found in [*search.violations(names, _WALKS)]:
            names.remove(found.name)
            yield _least(model, search.instances[found.name], found, seed)
    deep = NoveltySearch(model, seed=seed)
    for found in deep.violations(names, _DEEP) if names else ():
        yield _least(model, deep.instances[found.name], found, seed)


def _least(model: Model, scope: Scope, found: Reachable, seed: int) -> tuple[Scope, Reachable]:
    """Look for a violation with fewer voters. Each one makes a check many times larger.

    They may need one more of each ordered value, which costs a check less.
    """
    *smaller, _ = with_fewer_voters(model, scope)
    for fewer in (one for own in smaller for one in (own, _with_more_values(model, own))):
        search = NoveltySearch(model, seed=seed, instances=[Instance(fewer)])
        if (other := search.violation(found.name, _FEWER)) is not None:
            return search.instances[found.name], other
    return scope, found


def _with_more_values(model: Model, scope: Scope) -> Scope:
    for sort in (sort for sort in model.orders if sort != model.positions):
        scope = scope.resized(sort.name, scope.size(sort.name) + 1)
    return scope


def covering(scopes: Iterable[Scope]) -> Scope:
    """Return the least sizes that are at least those of some instances.

    The parameters are those of the largest one.
    """
    ordered = sorted(scopes, key=lambda scope: scope.total)
    sizes: dict[str, int] = {}
    for scope in ordered:
        sizes |= {name: max(size, sizes.get(name, size)) for name, size in scope.sizes}
    return Scope(tuple(sizes.items()), ordered[-1].parameters)
