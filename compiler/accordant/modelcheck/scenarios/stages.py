"""The evaluator's search of a scenario's derived model.

Given steps are free, so executions are found by their number of open steps. Values are not limited
to the instance's ranges. Of the selected ticks (see `finite.steps.ticks`), a given step takes the
shortest that it needs for free; any other is an open step, and never follows another tick.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, takewhile

from accordant.finite.domains import Structure, Value
from accordant.finite.steps import machine
from accordant.model.system import Action, OpenSteps, Ticked
from accordant.model.term import Var
from accordant.modelcheck.explore import Broken, EvaluatedVisit, Node
from accordant.modelcheck.scenarios.model import END, ScenarioModel
from accordant.modelcheck.sizes import SpareValues

_WAITS = 2
"""The most ticks in one execution before given steps that are enabled without them."""

_KEY = 5e-5
"""The work of looking up a state."""


class ScenarioVisit(EvaluatedVisit):
    """A search from an initial state of the base model. With `spare` it tracks used values.

    `furthest`: the first state that got past the most lines. `open_steps`: no execution with so
    few matches.
    """

    def __init__(self, derived: ScenarioModel, start: Structure, spare: SpareValues | None) -> None:
        self._derived, self._spare = derived, spare
        self._match: Node | None = None
        self._probed = -1  # the last depth from which the deciding steps were tried
        self.furthest, self.open_steps = derived.start(start), 0
        super().__init__(derived.model, self.furthest, ticks=_WAITS, priority=derived.priority)

    def prefix(self) -> Node:
        """Return the end of the steps with which every execution begins, if there are no ticks."""
        derived, node = self._derived, self.nodes[0]
        while derived.line(node.state) in derived.given and len(after := self._given(node)) == 1:
            node = after[0]
        return node

    def _fits(self, node: Node) -> bool:
        return True

    def _key(self, node: Node) -> Hashable:
        self._spend(_KEY)
        return self._derived.key(node.state), node.used

    def _look(self, node: Node) -> None:
        derived = self._derived
        if derived.reached(node.state) > derived.reached(self.furthest):
            self.furthest = node.state
        if self._match is None and derived.matches(node.state):
            self._match = node
            self._broken.append((END, []))

    def _found(self) -> tuple[Broken, ...]:
        """Return the execution as the evaluator took it; it needs no replay."""
        assert self._match is not None
        return ((END, self._match.trace()),)

    def _free_children(self, node: Node) -> Iterable[Node]:
        if self._derived.reached(node.state) not in self._derived.given:
            return ()
        return next(filter(None, map(self._given, chain((node,), self._ticks(node)))), ())

    def _children(self, node: Node) -> Iterator[Node]:
        self.open_steps = node.depth
        every = chain(self._last_steps(node.depth), self._open(node, self._derived.open))
        children = takewhile(lambda _: self._match is None, every)
        return (replace(child, depth=node.depth + 1) for child in children)

    def _last_steps(self, depth: int) -> Iterator[Node]:
        """Yield the matches one step below a level, once, before the level is expanded.

        The last step of a shortest execution changes what the expectation reads. Other actions may
        have far more steps, such as a request with many fields.
        """
        derived = self._derived
        for node in [n for n in self.nodes if n.depth == depth] if depth > self._probed else ():
            if derived.reached(node.state) == len(derived.lines):
                children = self._open(node, derived.deciding)
                yield from (child for child in children if derived.matches(child.state))
        self._probed = depth

    def _given(self, node: Node) -> list[Node]:
        copies = self._derived.given[self._derived.reached(node.state)]
        return [new for c in copies for new in self._take(node, c.action, c.known(node.state))]

    def _open(self, node: Node, actions: Sequence[Action]) -> Iterator[Node]:
        derived = self._derived
        line = derived.line(node.state)
        if line in derived.given:
            if node.ticks:
                yield from (replace(child, ticks=node.ticks - 1) for child in self._ticks(node))
        elif line < len(derived.lines):
            yield from self._ticks(node)
            stretches = derived.lines[line : derived.reached(node.state)]
            names = (
                n for stretch in stretches if isinstance(stretch, OpenSteps) for n in stretch.nodes
            )
            for name in dict.fromkeys(names):
                for action in actions:
                    if action.role == name.sort.name:
                        yield from self._take(node, action, {action.node: name.name})

    def _ticks(self, node: Node) -> Iterator[Node]:
        """Yield the nodes after the ticks that the base model selects, the shortest first."""
        if node.step is None or not isinstance(node.step.action.trigger, Ticked):
            derived = self._derived
            for action in derived.ticks:
                for known in machine(derived.base).enabled(
                    derived.actions[action.name], node.state, {}
                ):
                    yield from self._take(node, action, known)

    def _take(self, node: Node, action: Action, known: Mapping[Var, Value]) -> Iterator[Node]:
        for step in self._enabled(node, action, known):
            values = tuple(step.arguments[parameter] for parameter in action.parameters)
            after, changes = machine(self.model).updates(action).apply(node.state, values)
            used = node.used
            if self._spare is not None:
                used = self._spare.after(used, step.arguments, changes)
            yield Node(after, node, step, node.depth, node.ticks, used)
