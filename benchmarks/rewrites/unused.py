"""Rewrites that add something on which no property depends."""

from accordant.syntax import tree

from benchmarks.rewrites.editor import Editor, NotApplicable, handlers_of


def unused_int(spec: Editor) -> None:
    """Give each role an `int` that is never read or written."""
    for role in spec.roles:
        spec.add(f"{spec.fresh('spare')}: int", role)


def unused_list(spec: Editor) -> None:
    """Give each role a list that is never read or written."""
    for role in spec.roles:
        spec.add(f"{spec.fresh('spare')}: list {role.name.text}", role)


def unused_quorum(spec: Editor) -> None:
    """Declare a majority that nothing tests."""
    role = next((role for role in spec.roles if not role.single), None)
    if role is None:
        raise NotApplicable("every role has a single node")
    spec.add(f"quorum {spec.fresh('Spare')} of {role.name.text}: 2 * size > total")


def unused_clocks(spec: Editor) -> None:
    """Declare clocks that nothing reads. Timers then fire only when they are armed."""
    if spec.tree.clocks:
        raise NotApplicable("it has clocks")
    spec.add("clocks drift 1 percent")


def int_statistic(spec: Editor) -> None:
    """Count each node's steps in an `int` that is never read."""
    _count_steps(spec, "int")


def counter_statistic(spec: Editor) -> None:
    """Count each node's steps in a `counter` that is never read."""
    name = spec.fresh("Steps")
    spec.add(f"counter {name}")
    _count_steps(spec, name)


def _count_steps(spec: Editor, type_: str) -> None:
    for role in spec.roles:
        name = spec.fresh("steps")
        spec.add(f"durable {name}: {type_}", role)
        for handler, _ in handlers_of(role):
            if handler.body and not isinstance(handler.body[-1], tree.Assert):
                spec.put(handler, "{}\n    {} += 1", handler, name)
