"""An execution as text."""

from collections.abc import Iterator, Sequence

from accordant.interpreter import domains
from accordant.interpreter.machine import Machine, SpecStep
from accordant.interpreter.proposals import constant_type
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import CLOCK, SHARED, STATE, Group, Holder, Instance, State
from accordant.interpreter.values import Value, show
from accordant.syntax import tree


def execution_text(
    machine: Machine, instance: Instance, steps: Sequence[SpecStep], states: Sequence[State]
) -> str:
    """Describe the instance, and each step with what it changes. A failed step has no state."""
    spec = machine.spec
    lines = ["with " + ", ".join(f"{len(e)} {name}" for name, e in instance.elements.items())]
    lines += [f"  {_node(instance, n, machine)} is faulty" for n in sorted(instance.faulty)]
    for parameter in spec.all(tree.ParameterDeclaration):
        lines.append(f"  {parameter.name.text} = {instance.constants[SHARED][parameter.name.text]}")
    for name, owners in instance.owners.items():
        lines.append(f"  owners of {name}, in turn: {', '.join(f'#{n}' for n in owners)}")
    if states and states[0].mixed:
        lines += [f"  {_node(instance, n, machine)} starts new" for n in states[0].mixed.upgraded]
    if states:
        lines += _changes(machine, None, states[0])
    for number, step in enumerate(steps, 1):
        known = states[min(number, len(states)) - 1] if states else machine.initial(instance)
        lines.append(f"{number}. {_step(machine, known, step)}")
        if number < len(states):
            lines += _changes(machine, states[number - 1], states[number])
    return "\n".join(lines)


def _node(instance: Instance, node: Value, machine: Machine) -> str:
    roles = (name for spec in machine.specs for name in spec.roles)
    return f"{next(name for name in roles if node in instance.elements[name])}#{node}"


def _step(machine: Machine, state: State, step: SpecStep) -> str:
    if step.node < 0:
        return "time passes" if step.kind == "tick" else step.kind
    instance, spec = state.instance, machine.spec_of(state, step)
    text = f"{_node(instance, step.node, machine)}: {step.kind}"
    if step.name:
        role = _node(instance, step.node, machine).partition("#")[0]
        text += " " + show(step.arguments, spec.event(role, step.kind, step.name))
    if step.peer is not None:
        text += f" {'to' if step.kind == 'forge' else 'from'} {_node(instance, step.peer, machine)}"
    return text + (f"  [{step.handler.span}]" if step.handler else "")


def _changes(machine: Machine, before: State | None, after: State) -> Iterator[str]:
    """Describe what differs, or at first the constants, as the newest version sees it."""
    spec = machine.spec
    holders: list[tuple[Holder, str, Sequence[tree.VariableDeclaration]]] = [
        (SHARED, "", spec.all(tree.VariableDeclaration))
    ]
    for name, role in spec.roles.items():
        for one in domains.holders(spec, after, role):
            which = (
                f"[{show(one.name, *spec.group(name))}]" if isinstance(one, Group) else f"#{one}"
            )
            holders.append((one, f"{name}{which}.", role.variables))
    for holder, prefix, variables in holders:
        now, then = after.variables[holder], before.variables[holder] if before else {}
        for variable in variables:
            name = variable.name.text
            if now[name] != then[name] if before else variable.kind == "const":
                yield f"     {prefix}{name} = {show(now[name], constant_type(spec, variable))}"
        if before and now.get(STATE) != then.get(STATE):
            yield f"     {prefix[:-1]} is {now[STATE]}"
        if spec.drift is not None and now.get(CLOCK) != then.get(CLOCK):
            yield f"     {prefix}now = {float(now[CLOCK]):.6f}"
    yield from _events(machine, spec, after) if before else ()


def _events(machine: Machine, spec: Spec, state: State) -> Iterator[str]:
    for (kind, name), events in state.events.items():
        for step, (_, receiver, *values) in events if kind in ("sent", "output") else ():
            if step == state.number:
                to = "" if receiver is None else f" to {_node(state.instance, receiver, machine)}"
                yield f"     {kind} {show(tuple(values), spec.named(name))}{to}"
