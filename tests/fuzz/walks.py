"""Short random executions of a model, and what the reference evaluator says of their states."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice
from random import Random

from accordant.deadline import Deadline
from accordant.finite.domains.collections import size_of
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Crashed, Model
from accordant.modelcheck.executions.replaying import broken_assertions, is_broken
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.sizes.scenario_carriers import small_sets
from accordant.modelcheck.sizes.scope import Sizes, carriers, with_parameters
from accordant.verdict import Step, Trace

Key = tuple[str, str | None]
"""An obligation: its claim, and its action or None for the initial state."""


def walks(model: Model, seed: int, count: int, steps: int = 7) -> list[Trace]:
    """Return executions of one small instance. They end at the first assertion that fails."""
    random = Random(seed)
    nodes = random.choice((2, 3, 4) if model.quorums else (1, 2, 2, 2, 2, 2, 2, 3))
    sizes = Sizes(role=nodes, opaque=2, ordered=3, set=4, integer=1, length=2).by_name(model)
    if (scope := next(with_parameters(model, tuple(sizes.items())), None)) is None:
        return []  # these nodes have no quorum
    known = dict(carriers(model, scope))
    known |= {d.sort: small_sets(d.element, known) for d in model.sorts_of(SetSort)}
    first = list(islice(starts(model, known, dict(scope.parameters), deadline=Deadline(None)), 8))
    found = []
    for _ in range(count if first else 0):
        states, taken = [random.choice(first)], list[Step]()
        while len(taken) < steps and (step := _step(model, states[-1], random)):
            taken.append(step)
            states.append(machine(model).apply(step.action, states[-1], step.arguments))
            if broken_assertions(states[-2], step):
                break
        found.append(Trace(tuple(states), tuple(taken), scope.parameters))
    return found


def _step(model: Model, state: Structure, random: Random) -> Step | None:
    def turn(action: Action) -> float:
        return random.random() * (2.5 if isinstance(action.trigger, Crashed) else 1)

    engine = machine(model)
    for action in sorted(model.actions, key=turn):
        known = {}
        for variables, rows in engine.large_inputs(action, state, ()):
            known.update(zip(variables, rows.row(random.randrange(rows.size)), strict=True))
        for parameter, values in engine.choices(action, state, known.keys()).items():
            known[parameter] = values[random.randrange(size_of(values))]
        if possible := list(islice(engine.enabled(action, state, known), 200)):
            return Step(action, random.choice(possible))
    return None


@dataclass
class Evaluated:
    """Executions, with the properties that are `false` in each of their states.

    `refuted` has the obligations with a counterexample, each with the properties that were false
    before that step: a proof of it must depend on one of those.
    """

    traces: list[Trace]
    false: list[list[frozenset[str]]] = field(default_factory=list)
    refuted: dict[Key, frozenset[str]] = field(default_factory=dict)
    witnesses: dict[Key, Trace] = field(default_factory=dict)

    def is_real(self, model: Model, key: Key) -> bool:
        """Whether a counterexample does not depend on the ends of the instance's ordered types."""
        return is_broken(model, key[0], self.witnesses[key])


def evaluated(model: Model, traces: list[Trace]) -> Evaluated:
    found = Evaluated(traces)
    for trace in traces:
        false = list(_false(model, trace))
        found.false.append(false)
        for number, step in enumerate((None, *trace.steps)):
            before = false[number - 1] if step else frozenset()
            failed = broken_assertions(trace.states[number - 1], step) if step else frozenset()
            if step and failed:  # later obligations may assume the first assertion that fails
                failed = {next(a.name for a in step.action.assertions if a.name in failed)}
            for name in failed or false[number] - before:
                key = name, step and step.action.name
                if key not in found.refuted or before < found.refuted[key]:
                    found.refuted[key] = before
                    found.witnesses[key] = Trace(trace.states[: number + 1], trace.steps[:number])
    return found


def _false(model: Model, trace: Trace) -> Iterator[frozenset[str]]:
    for state in trace.states:
        yield frozenset(p.name for p in model.properties if not evaluate(p.formula, state, {}))
