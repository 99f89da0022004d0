"""The handlers and branches that a model check has not run, and what is known of them."""

from collections.abc import Collection, Mapping, Sequence, Set
from contextlib import suppress
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import OutOfTime, allowance
from accordant.heuristics import heuristic
from accordant.model.system import Action, Axiom, Model, Property
from accordant.model.term import FALSE, conjunction, implication
from accordant.modelcheck.executions import handler_name, handlers, untimed, with_armed_timers
from accordant.modelcheck.exercise import (
    Branch,
    Need,
    Subject,
    asserting,
    branches,
    influence_on,
    need_of,
    sensors,
    small_violations,
    solved_need,
)
from accordant.modelcheck.sizes import Scope
from accordant.prove import denials, unreachable
lazy from accordant.inference.derived import first_candidates
lazy from accordant.inference.derived.analysis import Flow

_PROOF_WORK: Final = 5.0
"""The work for proving that the parts which have not run never do."""

_PART_WORK: Final = 3.0
_ALL_WORK: Final = 9.0
"""The solver's work for the sizes that one part needs, and for those of all parts."""


class UnrunCode:
    """The code that can affect one claim; for a `claim` of None, all of it.

    `proved` names the properties and assertions that may be assumed, and `facts` may be too.
    """

    def __init__(
        self,
        model: Model,
        claim: Subject,
        proved: Set[str] = frozenset(),
        facts: Sequence[Axiom] = (),
        cache: Cache | None = None,
    ) -> None:
        self._model = model
        self._proved = proved
        self._facts = facts
        self._cache = cache
        own = handlers(model)
        influence = influence_on(model, claim)
        mattering = {handler_name(a) for a in model.actions if a.name in influence.actions}
        self.handlers = [n for n, one in own.items() if n in mattering and not self._is_marked(one)]
        self.branches = branches(model, influence, claim)

    def unreachable(self, names: Collection[str], *, derives: bool = False) -> set[str]:
        """Return those of some handlers and branches that are proved never to run.

        If it `derives` lemmas from the code, it also knows that a row which a task has found stays.
        """
        if not names:
            return set()
        guesses = [one.formula for one in self._model.properties if one.name not in self._proved]
        if derives:
            with heuristic("the derivation of lemmas"), suppress(OutOfTime):
                sensing = self._without({*names})
                # Some candidates are the preconditions of what is to be proved.
                goals = (Property("invariant", "", one) for one in denials(sensing.actions))
                model = replace(self._model, properties=(*self._model.properties, *goals))
                flow = Flow(model, allowance(_PROOF_WORK), self._cache)
                guesses += (one.formula for one in first_candidates(flow))
        work = _PROOF_WORK * (2 if derives else 1)
        return unreachable(self._without, names, guesses, self._facts, self._cache, work)

    def reached(self, wanted: Mapping[str, Branch], seed: int) -> dict[str, Need]:
        """Return the sizes and values with which the search for a bug takes some branches."""
        model = untimed(self._model.without_instances, ()) if self._model.clocks else None
        model = model or self._armed
        own = [*sensors(model, model.actions, wanted, wanted)]
        steps = (replace(one, assertions=()) for one in model.actions)
        model = replace(model, actions=(*steps, *map(asserting, own)), properties=())
        found = {}
        with heuristic("the search for branches that can run"):
            for scope, one in small_violations(model, sorted({s.handler for s in own}), seed):
                need = need_of(model, (), one.trace.states, one.trace.steps, {})
                found[one.name] = need._replace(scope=Scope(need.scope.sizes, scope.parameters))
        return found

    def solved(self, names: Sequence[str]) -> dict[str, Need]:
        """Return the sizes and values that the solver finds for some handlers and branches."""
        end = allowance(_ALL_WORK)
        found = {}
        for name in names:
            work = min(_PART_WORK, end.work_left)
            own = self._sensors([name])
            with heuristic("the search for the sizes that some code needs"):
                if work > 0 and own and (need := solved_need(self._armed, own, work)) is not None:
                    found[name] = need
        return found

    def _is_marked(self, action: Action) -> bool:
        """Whether a handler ends in `unreachable`, and that is proved."""
        return any(one.formula == FALSE and one.name in self._proved for one in action.assertions)

    @cached_property
    def _armed(self) -> Model:
        model = self._model.without_instances
        return with_armed_timers(model) if model.clocks is None else model

    def _sensors(self, names: Collection[str]) -> list[Action]:
        return [*sensors(self._armed, self._armed.actions, names, self.branches)]

    def _without(self, names: Set[str]) -> Model:
        """Return the model in which some parts assert false, in place of their steps."""
        model = self._armed
        gone = {action.name for name, action in handlers(model).items() if name in names}
        steps = (replace(one, assertions=()) for one in model.actions if one.name not in gone)
        own = sensors(model, [*map(self._with_proved, model.actions)], names, self.branches)
        return replace(
            model,
            actions=(*steps, *map(asserting, own)),
            properties=tuple(one for one in model.properties if one.name in self._proved),
        )

    def _with_proved(self, action: Action) -> Action:
        """Add an action's proved assertions to its guard. In a reachable state that is the same."""
        proved = [one.formula for one in action.assertions if one.name in self._proved]
        if action.raises or not proved:
            return action
        known = implication(action.guard, conjunction(proved))
        return replace(action, guard=conjunction((action.guard, known)))
