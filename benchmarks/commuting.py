"""How many states could be left out if steps that commute were taken in one order.

    python -m benchmarks.commuting [SPEC …]

In each state only some of the possible steps are taken: one, and with it every step that could come
before it and change or read the same variables, until nothing is missing. What a node could do if a
message came that nobody has sent yet can't be among them, so then others are tried, and in the end
all are taken (Antti Valmari, Stubborn Sets for Reduced State Space Generation, 1989).

Handlers are compared by the variables that they name, and it is not seen to that a step which is
left out is taken some time. So the numbers are about the least that there could be, and not those
of a search that could be believed.

The order matters of steps that change what a claim speaks of. So there are two numbers: one if only
`safety` properties are looked at, and one for all properties, as `explore` looks at them.
"""

import sys
from collections import deque
from collections.abc import Collection, Hashable, Mapping
from dataclasses import dataclass
from pathlib import Path

from accordant.finite.domains.structure import Structure, Value
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_file
from accordant.model.system import Action, Model, Property
from accordant.model.term import Symbol, Var, conjunction, conjuncts, symbols_of
from accordant.modelcheck.executions.replaying import chosen
from accordant.native.engine import Engine, Limits
from accordant.native.source import write
from accordant.native.symmetry import symmetric_sorts
from msgspec.structs import replace

from benchmarks.sample_instance import instance

SPECS = Path(__file__).parents[1] / "specs"
INSTANCES: tuple[tuple[str, Mapping[str, int]], ...] = (
    ("two_phase_commit", {"Participant": 3, "Transaction": 1}),
    ("paxos", {"Proposer": 2, "Acceptor": 1, "Learner": 1, "Value": 2, "Ballot": 3}),
    ("paxos", {"Proposer": 1, "Acceptor": 3, "Learner": 1, "Value": 1, "Ballot": 3}),
    ("raft_election", {"Server": 3, "Term": 2}),
    ("chain_replication", {"Replica": 2, "Value": 1, "Index": 2, "View": 3}),
)
RECORDS = ("sent.", "requested.", "output.")
"""What only grows, so that it is no matter who adds to it first."""

type Label = Hashable


@dataclass(frozen=True, slots=True)
class Step:
    """A step that is possible in a state."""

    action: Action
    node: Value
    after: Structure


class Instance:
    """An instance whose states are visited with fewer steps."""

    def __init__(self, model: Model, sizes: Mapping[str, int]) -> None:
        self.model = model
        self.start = instance(model, sizes)
        program = write(model, self.start, symmetric=symmetric_sorts(model, self.start))
        self.layout = program.layout
        self.engine = Engine(program, Limits(unoptimized=True))
        self._priority = HandlerPriority(model)
        self._actions = {action.name: action for action in model.actions}
        # The same handlers, which wait for nothing but their own node.
        self._alone = replace(model, actions=tuple(map(_alone, model.actions)))
        self._touched = {action.name: _touched(action) for action in model.actions}

    def states(self) -> int:
        """Return how many states there are, but for names."""
        self.engine.resume(self.engine.program.claims)
        self.engine.run(600)
        return self.engine.progress.states

    def fewer(self, claims: Collection[Property]) -> int:
        """Return how many are visited where the order matters only to these claims."""
        seen_by = frozenset[Symbol]().union(*(symbols_of(claim.formula) for claim in claims))
        seen = {self._print(self.start)}
        waiting = deque([self.start])
        while waiting:
            for step in self._few(waiting.popleft(), seen_by):
                fingerprint = self._print(step.after)
                if fingerprint not in seen:
                    seen.add(fingerprint)
                    waiting.append(step.after)
        return len(seen)

    def _print(self, state: Structure) -> int:
        return self.engine.fingerprint(self.layout.pack(state))

    def _few(self, state: Structure, seen_by: frozenset[Symbol]) -> Collection[Step]:
        """Return the steps that are taken in a state."""
        possible = {
            _label(action, arguments): Step(action, arguments[action.node], after)
            for action, arguments, after in machine(self.model).successors(state)
            if not self._priority.take(state, action, arguments)
        }
        could: dict[tuple[str, Value], list[Label]] = {}
        for action in self._alone.actions:
            own = self._actions[action.name]
            for arguments in machine(self._alone).enabled(action, state, {}):
                place = action.name, arguments[action.node]
                could.setdefault(place, []).append(_label(own, arguments))
        bits = self.layout.pack(state)
        moves = {k: s for k, s in possible.items() if self.layout.pack(s.after) != bits}
        best = set(moves)
        for label in moves:
            found = self._with(label, possible, could)
            if found is None or len(found & moves.keys()) >= len(best):
                continue
            if all(seen_by.isdisjoint(possible[k].action.changed) for k in found & moves.keys()):
                best = found & moves.keys()
        return [moves[label] for label in best]

    def _with(
        self,
        first: Label,
        possible: Mapping[Label, Step],
        could: Mapping[tuple[str, Value], list[Label]],
    ) -> set[Label] | None:
        """Return a step with all that must be taken beside it; None if one has yet to come."""
        found, waiting = {first}, [first]
        while waiting:
            step = possible[waiting.pop()]
            for (name, node), labels in could.items():
                if not self._disturb(step, name, node):
                    continue
                for label in labels:
                    if label not in possible:
                        return None
                    if label not in found:
                        found.add(label)
                        waiting.append(label)
        return found

    def _disturb(self, step: Step, name: str, node: Value) -> bool:
        """Whether the order of a step and of one of a handler at a node may matter."""
        (read, written), (reads, writes) = self._touched[step.action.name], self._touched[name]
        common = written & (reads | writes) | read & writes
        return any(node == step.node or symbol.name.startswith("ghost.") for symbol in common)


def _label(action: Action, arguments: Mapping[Var, Value]) -> Label:
    return action.name, frozenset((v.name, value) for v, value in chosen(action, arguments).items())


def _alone(action: Action) -> Action:
    """Return a handler without the conditions that other nodes have a part in."""
    own = f"{action.role}."
    return replace(
        action,
        guard=conjunction(
            part
            for part in conjuncts(action.guard)
            if all(s.name.startswith(own) for s in symbols_of(part) if s.mutable)
        ),
    )


def _touched(action: Action) -> tuple[frozenset[Symbol], frozenset[Symbol]]:
    """Return the variables that a handler reads, and those that it writes."""
    formulas = (action.guard, *(update.value for update in action.updates))
    read = frozenset[Symbol]().union(*map(symbols_of, formulas))
    return _variables(read), _variables(action.changed)


def _variables(symbols: Collection[Symbol]) -> frozenset[Symbol]:
    return frozenset(s for s in symbols if s.mutable and not s.name.startswith(RECORDS))


def main(*names: str) -> None:
    """Print a line for each instance of these specs, or of all."""
    for name, sizes in (one for one in INSTANCES if not names or one[0] in names):
        model = compile_file(SPECS / f"{name}.accord").model.without_instances
        whole = Instance(model, sizes)
        states = whole.states()
        safety = whole.fewer([p for p in model.properties if p.kind == "safety"])
        every = whole.fewer(model.properties)
        shown = ", ".join(f"{size} {sort}" for sort, size in sizes.items())
        print(f"{name} {shown}: {states:,} states; {safety:,} for safety, {every:,} for all claims")


if __name__ == "__main__":
    main(*sys.argv[1:])
