"""Byzantine nodes: which they are in a run, and what they send.

A Byzantine node runs the code like all others, and besides sends what it likes: any message that
its role can send, with any values, to any node that such messages go to. Who has not sent such a
message yet has done nothing that a correct node would not. So nobody says beforehand who is
Byzantine: those are that have forged a message, and they may not be more than the spec says.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from random import Random
from typing import Any

from accordant_runtime.contract import Message, Module, NodeId, forgeable, most_faulty
from accordant_runtime.membership import by_role, nodes, parameters
from accordant_runtime.random_values import Draw, Pool, drawer
from accordant_runtime.step import Forge
from accordant_runtime.types import (
    IntegerShape,
    MapShape,
    SetShape,
    Shape,
    Types,
    components,
)

_AROUND = 0.9
"""The share of values that are taken from what is on its way, if there are any of the type."""

_AROUND_INTEGERS = 0.5
"""The same for integers, where a value that nobody sent is as harmful as a repeated one."""

_TRIES = 100
"""How often a message is drawn until it is possible."""


class FaultyNodes:
    """The nodes that have shown themselves to be Byzantine in one run."""

    def __init__(self, module: Module, cluster: Any) -> None:
        self._forgeable = forgeable(module)
        self._most = most_faulty(module, cluster)
        self._roles = nodes(module, cluster)
        self._names = {class_: name for name, class_ in module.MESSAGES.items()}
        self._known: dict[str, set[NodeId]] = defaultdict(set)

    def obstacle(self, step: Forge) -> str | None:
        """Return why the node can't send that of its own accord, None if it can."""
        role = self._roles[step.node]
        name, receiver = self._names[type(step.message)], self._roles[step.receiver]
        if (name, receiver) not in self._forgeable.get(role, ()):
            return f"no faulty {role} sends {name} to {receiver}"
        known = self._known[role]
        if step.node not in known and len(known) >= self._most[role]:
            return f"{step.node} is correct: no more than {self._most[role]} of {role} are faulty"
        return None

    def note(self, step: Forge) -> None:
        """Learn that a node is Byzantine."""
        self._known[self._roles[step.node]].add(step.node)


class Adversary:
    """The Byzantine nodes of a simulated run: `nodes`, drawn from `random`, and none in some runs.

    For each role the number is the greater of two that are drawn, so that mostly there are some.
    """

    def __init__(
        self, module: Module, cluster: Any, random: Random, possible: Callable[[Message], bool]
    ) -> None:
        """`possible`: what may be sent; not all that can be drawn is a value of the spec."""
        self._random = random
        self._possible = possible
        members = nodes(module, cluster)
        ids = by_role(module, cluster)
        most = most_faulty(module, cluster)
        types, pool = Types(module), Pool(landmarks=parameters(module, cluster).values())
        self._shapes = {class_: types.of_class(class_) for class_ in module.MESSAGES.values()}
        self._shapes |= {class_: types.of_class(class_) for class_ in module.REQUESTS.values()}
        self._draws: dict[Shape, Draw] = {
            part: drawer(part, ids, pool) for s in self._shapes.values() for part in s.parts
        }
        self._ways: list[tuple[NodeId, list[tuple[Any, list[NodeId]]]]] = []
        for role, messages in forgeable(module).items():
            ways = [
                (module.MESSAGES[name], [node for node, other in members.items() if other == to])
                for name, to in sorted(messages)
            ]
            able = [node for node, other in members.items() if other == role]
            limit = min(most[role], len(able))
            count = max(random.randint(0, limit), random.randint(0, limit))
            self._ways += [(node, ways) for node in random.sample(able, count) if ways]

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        """The nodes that send what they like."""
        return tuple(node for node, _ in self._ways)

    def forge(self, around: Iterable[Message]) -> Forge | None:
        """Return what one of the nodes sends next; `around` are messages and requests on their way.

        Its values are mostly those of the same type in these: protocols go wrong where values meet.
        None if nothing possible was thought of.
        """
        random = self._random
        node, ways = random.choice(self._ways)
        class_, receivers = random.choice(ways)
        known: dict[Shape, list[object]] = defaultdict(list)
        for message in around:
            collect_values(self._shapes[type(message)], message, known)
        for _ in range(_TRIES):
            message = class_(*(self._value(part, known) for part in self._shapes[class_].parts))
            if self._possible(message):
                return Forge(node, random.choice(receivers), message)
        return None

    def _value(self, shape: Shape, known: Mapping[Shape, Sequence[object]]) -> object:
        around = _AROUND_INTEGERS if isinstance(shape, IntegerShape) else _AROUND
        if shape in known and self._random.random() < around:
            return self._random.choice(known[shape])
        return self._draws[shape](self._random)


def collect_values(shape: Shape, value: Any, known: dict[Shape, list[object]]) -> None:
    """Add a value and those in it to what is known of their types."""
    known[shape].append(value)
    if not isinstance(shape, (SetShape, MapShape)):  # their order must not decide a run
        for part, inner in components(shape, value):
            collect_values(part, inner, known)
