"""Branch coverage of the played roles, measured in the model.

The targets are each handler, each `when` and `require` being false, and both outcomes of each `if`.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Mapping
from dataclasses import dataclass
from itertools import groupby
from operator import itemgetter

from msgspec.structs import replace

from accordant.conformance.coverage import handlers
from accordant.finite.domains import Structure
from accordant.finite.steps import Machine
from accordant.model.system import Action, Effect
from accordant.model.term import TRUE, Term, Var, conjunction, conjuncts, free_variables


@dataclass(frozen=True, slots=True, order=True)
class Target:
    """A branch of the spec; `text` says which, within its line.

    `handler` is just the role for a branch of a procedure that several handlers call.
    """

    line: int
    handler: str
    text: str


class Branches:
    """All `targets` of some roles, and those that were `reached`."""

    def __init__(self, machine: Machine, roles: Collection[str]) -> None:
        self._machine = machine
        self._inside: dict[str, tuple[Target, Action, list[Target]]] = {}
        self._guards: dict[str, list[tuple[Target, Action, Action]]] = {}
        self.targets: set[Target] = set()
        self.reached: set[Target] = set()
        users = Counter(s for a in handlers(machine.model) for s in {b.span for b in a.branches})
        for action in handlers(machine.model):
            if action.role not in roles or action.span is None:
                continue
            known = set(action.parameters)
            branches = [
                b for b in action.branches if free_variables(b.condition) <= {*known, *b.rounds}
            ]
            targets = [
                Target(
                    b.span.line,
                    action.role if users[b.span] > 1 else action.name,
                    f"`{b.span.text}` is {str(b.outcome).lower()}",
                )
                for b in branches
            ]
            effects = tuple(Effect("output", "", b.rounds, b.condition, ()) for b in branches)
            probe = replace(action, name=f"{action.name} branches", effects=effects)
            whole = Target(action.span.line, action.name, "the handler runs")
            self._inside[action.name] = whole, probe, targets
            self._guards[action.name] = guards = list(_guards(action))
            self.targets |= {whole, *targets, *(target for target, _, _ in guards)}

    def taken(
        self, action: Action, arguments: Mapping[Var, Hashable], state: Structure
    ) -> Iterator[Target]:
        """Yield the targets that a step from `state` reaches for the first time."""
        if action.name in self._inside:
            whole, probe, targets = self._inside[action.name]
            yield whole
            values = tuple(arguments[parameter] for parameter in action.parameters)
            for target, compiled in zip(targets, self._machine.effects(probe), strict=True):
                if target not in self.reached and any(True for _ in compiled(state, values)):
                    yield target

    def refused(
        self, action: Action, known: Mapping[Var, Hashable], state: Structure
    ) -> Iterator[Target]:
        """Yield the target that an event reaches for the first time by failing a guard."""

        def enabled(probe: Action) -> bool:
            return any(self._machine.enabled(probe, state, known))

        for target, before, after in self._guards.get(action.name, ()):
            if target not in self.reached and not enabled(after) and enabled(before):
                yield target


def _guards(action: Action) -> Iterator[tuple[Target, Action, Action]]:
    """Yield each guard, with the action cut off before it and after it."""
    never_false = (*conjuncts(action.assumption), *conjuncts(action.above))
    passed: list[Term] = []

    def so_far() -> Action:
        name = f"{action.name} to condition {len(passed)}"
        return replace(action, name=name, guard=conjunction(passed))

    for span, group in groupby(action.conditions, key=itemgetter(1)):
        parts = [part for part, _ in group if part != TRUE and part not in never_false]
        before = so_far()
        passed += parts
        if parts and span != action.span:
            yield Target(span.line, action.name, f"`{span.text}` fails"), before, so_far()
