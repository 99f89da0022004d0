"""Which instances of an exploration have run the spec's code, and which can wait.

An instance in which a reachable handler never runs says little. If a sort has grown without running
a further handler, growing it again is put off until all other instances are finished.
"""

from collections.abc import Mapping, Set

from accordant.model.system import Model
from accordant.modelcheck.exercise import HandlerSizes
from accordant.modelcheck.sizes import Scope


class Growth:
    """The handlers that have run in the complete instances so far."""

    def __init__(self, model: Model, given: Mapping[str, int], seed: int = 0) -> None:
        """`given`: the sizes that cannot grow."""
        self._sizes = HandlerSizes(model, seed)
        self._given = given
        self._complete: dict[Scope, Set[str]] = {}

    def note(self, scope: Scope, ran: Set[str], *, complete: bool) -> None:
        """Record the handlers that have run in an instance."""
        self._sizes.note(sorted(ran), scope)
        if complete:
            self._complete[scope] = ran

    def look_for_the_others(self) -> None:
        """Find out where the handlers run that no instance has run yet."""
        if self._complete:
            self._sizes.missing(())

    @property
    def missing(self) -> dict[str, Scope]:
        """The reachable handlers that ran in no complete instance, each with sizes for it."""
        return self._sizes.known(set[str]().union(*self._complete.values()))

    def lacking(self, scope: Scope) -> tuple[str, ...]:
        """Return the reachable handlers that a complete instance lacks, unless it counts anyway.

        It does if the handlers that it lacks run only in instances that lack some of its own.
        """
        ran = self._complete.get(scope)
        if ran is None:
            return ()
        own = self._sizes.known(ran)
        fewer = (self._sizes.known(other).keys() < own.keys() for other in self._complete.values())
        return tuple(own) if self.missing or any(fewer) else ()

    def is_futile(self, scope: Scope) -> bool:
        """Whether an instance is expected to lack the same handlers as a complete one."""
        for known, ran in self._complete.items():
            grown = _grown(known, scope)
            if not grown or known.parameters != scope.parameters:
                continue
            needed = [one for one in self._sizes.known(ran).values() if self._is_allowed(one)]
            if (
                needed
                and grown <= self._barren(ran)
                and not any(n.is_within(scope) for n in needed)
            ):
                return True
        return False

    def _is_allowed(self, needed: Scope) -> bool:
        return all(size <= self._given.get(name, size) for name, size in needed.sizes)

    def _barren(self, ran: Set[str]) -> set[str]:
        """Return the sorts that have grown between instances in which these handlers ran."""
        alike = [scope for scope, other in self._complete.items() if other == ran]
        pairs = ((one, other) for one in alike for other in alike if one.is_within(other))
        return {name for one, other in pairs for name in _grown(one, other)}


def _grown(old: Scope, new: Scope) -> set[str]:
    sizes = dict(old.sizes)
    return {name for name, size in new.sizes if size > sizes.get(name, size)}
