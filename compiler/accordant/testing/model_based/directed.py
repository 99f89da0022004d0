"""Schedules that are directed at the branches, guards and durable writes of the played roles.

This is mutation-based test generation. A mutant of a role's generated class has one condition
forced to true or false, or one statement removed: a guard, an assignment, a durable write, a send.
Candidate schedules are simulated on generated code, which is fast, with extra crashes and stale
messages for the played nodes. A candidate is kept if a mutant visibly deviates in it for the first
time. An execution in which such a fault breaks safety at other nodes has a deviation of this kind
before that, and the monitor fails at the deviation, so the rest of the execution is not needed.

Mutants only choose schedules. They take no part in a verdict.
"""

import __future__

import ast
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any, Final

from accordant_runtime.contract import METHODS, Effects, Module, NodeId, stopping
from accordant_runtime.node import Store, keep
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.record import Taken, steps_of
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import Run
from accordant_runtime.step import Crash, Deliver, Entry, Forge, Recover, Restart, Step, Tick, call
from accordant_runtime.types import by_argument

from accordant.conformance.monitor import Monitor
from accordant.testing.campaign import Plan, simulate_seed

_CANDIDATES: Final = 200
_PATIENCE: Final = 30
"""The search ends after so many candidates in a row that expose no further mutant."""

_CRASH: Final = 0.1
_STALE: Final = 0.3
"""The probabilities of a crash, and of each stale message, after a step of a played node."""


@dataclass(frozen=True, slots=True)
class Directed:
    """Schedules that expose `exposed` of the `mutants`. The others may behave as the original."""

    schedules: tuple[Schedule, ...]
    mutants: int
    exposed: int


class _Assuming(Monitor):
    """Keeps a replay to the spec's assumptions."""

    def admits(self, step: Step) -> bool:
        return self.permits(step)


def directed(
    plan: Plan, module: Module, played: Mapping[NodeId, str], advance: Callable[[], None]
) -> Directed:
    """Return schedules for the `played` nodes. They depend on the plan alone."""
    assert plan.model is not None
    monitor = _Assuming(plan.model, check="end", invariants=False)
    observer = monitor if monitor.assumes else None
    left = [(role, one) for role in sorted(set(played.values())) for one in mutants(module, role)]
    total, schedules, idle = len(left), [], 0
    for seed in range(plan.first_seed, plan.first_seed + _CANDIDATES):
        if not left or idle == _PATIENCE:
            break
        advance()
        run = simulate_seed(plan, module, seed, observer, record=True)
        steps = tuple(_perturbed(module, plan, run, played, Random(f"{seed}:directed")))
        result = replay(module, run.schedule.with_steps(steps), observer, skip_impossible=True)
        records = [record for record in result.records if isinstance(record, Taken)]
        records = records[: 2 * plan.steps]
        own = {
            node: [(i, r) for i, r in enumerate(records) if getattr(r.step, "node", None) == node]
            for node in played
        }
        survivors, end = [], 0
        for role, mutant in left:
            nodes = (node for node in played if played[node] == role)
            found = (_deviation(module, mutant, run.schedule, node, own[node]) for node in nodes)
            if (index := next((i for i in found if i is not None), None)) is None:
                survivors.append((role, mutant))
            else:
                end = max(end, index + 1)
        left, idle = survivors, 0 if end else idle + 1
        if end:
            schedules.append(run.schedule.with_steps(steps_of(records[:end])))
    return Directed(tuple(schedules), total, total - len(left))


def _perturbed(
    module: Module, plan: Plan, run: Run, played: Mapping[NodeId, str], random: Random
) -> Iterator[Entry]:
    """Yield the steps of a run, with further faults for the played nodes if the plan has any."""
    stays_down = {*module.NEVER_CRASHES, *stopping(module)}
    sent: dict[NodeId, list[Deliver]] = {node: [] for node in played}
    for record in run.records:
        if not isinstance(record, Taken):
            continue
        yield (step := record.step)
        if isinstance(step, Tick | Crash | Restart | Forge):
            continue
        effect: Any
        for effect in record.effects or ():
            if isinstance(effect, module.Send) and effect.receiver in played:
                sent[effect.receiver].append(Deliver(effect.receiver, step.node, effect.message))
        if (node := step.node) not in played:
            continue
        crashes = plan.faults.crash_interval and played[node] not in stays_down
        if crashes and random.random() < _CRASH:
            yield from (Crash(node), Restart(node), Recover(node))
        while plan.faults.duplication and sent[node] and random.random() < _STALE:
            yield random.choice(sent[node][-random.choice((2, 8, len(sent[node]))) :])


def _deviation(
    module: Module,
    mutant: type,
    schedule: Schedule,
    node: NodeId,
    records: Sequence[tuple[int, Taken]],
) -> int | None:
    """Return the index of the first of a node's steps in which the mutant visibly differs."""
    store: Store = {}
    constants = by_argument(mutant, schedule.constants.get(node, {}))
    shown, sent = (module.Send, module.Tell, module.Ask), set[object]()
    index = None

    def seen(effects: Effects | None) -> set[object]:
        return {effect for effect in effects or () if isinstance(effect, shown)}

    try:
        code = mutant(node, schedule.cluster, (), **constants)
        for index, record in records:
            step = record.step
            if isinstance(step, Restart):
                code = mutant(node, schedule.cluster, store.values(), **constants)
            elif not isinstance(step, Tick | Crash | Forge):
                effects = call(code, step, dict(step.answers)) or ()
                if effects and isinstance(effects[0], module.Persist):
                    keep(store, effects[0].writes)
                done, due = seen(effects), seen(record.effects)
                if not due <= done or not done - due <= sent:
                    return index
                sent.update(effect for effect in due if isinstance(effect, module.Send))
    except Exception:  # a mutant may raise anything
        return index
    return None


def mutants(module: Module, role: str) -> Iterator[type]:
    """Yield the subclasses of a role's class in which one handler or routine has one fault."""
    original = module.ROLES[role]
    tree = ast.parse(Path(vars(module)["__file__"]).read_bytes())
    classes = (n for n in tree.body if isinstance(n, ast.ClassDef) and n.name == original.__name__)
    for method in (member for class_ in classes for member in class_.body):
        if not isinstance(method, ast.FunctionDef) or method.name in (*METHODS, "step", "__init__"):
            continue
        if not method.decorator_list:  # the others are views of variables
            for _ in _mutations(method):
                source = ast.fix_missing_locations(ast.Module([method], []))
                members: dict[str, Any] = {}
                code = compile(source, "<mutant>", "exec", __future__.annotations.compiler_flag)
                exec(code, vars(module), members)
                yield type(original.__name__, (original,), members)


def _mutations(method: ast.FunctionDef) -> Iterator[None]:
    """Change the method in place, yield, and restore it, for each mutation."""
    for node in list(ast.walk(method)):
        if isinstance(node, ast.If | ast.IfExp):
            test = node.test
            for value in (True, False):
                node.test = ast.Constant(value)
                yield
            node.test = test
        if isinstance(node, ast.BoolOp):
            for index, operand in enumerate(node.values):
                node.values[index] = ast.Constant(isinstance(node.op, ast.And))
                yield
                node.values[index] = operand
        if isinstance(node, ast.FunctionDef | ast.If | ast.For):
            for block in (node.body, getattr(node, "orelse", [])):
                for index, statement in enumerate(block):
                    if _has_effect(statement):
                        block[index] = ast.Pass()
                        yield
                        block[index] = statement


def _has_effect(statement: ast.stmt) -> bool:
    """Whether a statement does more than bind a local name or operate a timer."""
    if isinstance(statement, ast.Assign):
        return not all(isinstance(target, ast.Name | ast.Tuple) for target in statement.targets)
    if isinstance(statement, ast.Expr):
        names = {node.id for node in ast.walk(statement) if isinstance(node, ast.Name)}
        return isinstance(statement.value, ast.Call) and names.isdisjoint(("Arm", "Disarm"))
    return isinstance(statement, ast.AugAssign | ast.Delete)
