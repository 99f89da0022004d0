"""How a handler returns its effects.

Most handlers return a list literal at the end of each path: it reads like the spec, and it is
the fastest form. That is right only if everything in the list has the value at the end of the
path that it had at its own statement, and it is readable only if little is repeated where paths
part. `fits_literal` decides; the other form appends to a list at each statement.
"""

from dataclasses import dataclass
from itertools import count
from typing import Any, assert_never

from msgspec.structs import replace

from accordant.emit.code.simplify import Statements, variables_read, walk
from accordant.emit.data.durable_lists import holds_lists
from accordant.emit.data.durable_sets import holds_sets
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import MapType, Type
from accordant.typecheck.tree.walk import all_statements, own_expressions, rewritten

MAX_REPEATED = 2
"""How many effects before a branching at the end may be repeated in each branch."""


@dataclass(frozen=True, slots=True)
class Place:
    """A durable variable, or an entry of it; the state, if `variable` is None."""

    variable: checked.Variable | None
    keys: tuple[checked.Expression, ...]


@dataclass(frozen=True, slots=True)
class Durability:
    """What of a role's state is made durable: its `state`, or the `whole` of it."""

    state: bool
    whole: bool = False

    def keeps(self, variable: checked.Variable) -> bool:
        """Whether a variable is made durable."""
        return variable.kind == "durable" or (self.whole and variable.kind == "volatile")

    def place(self, statement: checked.Statement) -> Place | None:
        """Return the durable place that a statement writes, if it is exactly one."""
        if isinstance(statement, checked.Assign) and self.keeps(variable := statement.variable):
            whole_map = isinstance(statement.value.type, MapType)
            in_parts = whole_map or holds_sets(variable) or holds_lists(variable)
            return None if in_parts else Place(variable, statement.keys)
        return Place(None, ()) if isinstance(statement, checked.Become) and self.state else None

    def writes_many(self, statement: checked.Statement) -> bool:
        """Whether a statement writes any number of durable map entries or elements."""
        return (
            isinstance(statement, checked.Assign | checked.Clear)
            and self.keeps(statement.variable)
            and self.place(statement) is None
        )

    def acts(self, statement: checked.Statement) -> bool:
        """Whether a statement itself has an effect, a durable write among them."""
        return (
            is_effect(statement) or self.place(statement) is not None or self.writes_many(statement)
        )

    def lists(self, statements: Statements) -> list[str]:
        """Return which of `writes` and `effects` a procedure with these statements adds to."""
        inner = list(all_statements(statements))
        writes = any(self.place(s) is not None or self.writes_many(s) for s in inner)
        return ["writes"] * writes + ["effects"] * any(map(is_effect, inner))

    def acts_within(self, statements: Statements) -> bool:
        """Whether any statement, or one in it, has an effect."""
        return any(self.acts(statement) for statement in all_statements(statements))


def durability(protocol: checked.Protocol, role: checked.Role) -> Durability:
    """Return what a role makes durable.

    In the model a node of a role that `never crashes`, or that `stops`, does not come back from a
    crash. So where its process ends and starts again that has to be a pause, and all of its state
    is made durable. Where others act on `n is down`, a pause is nothing that the model has.
    """
    pauses = role.never_crashes or (role.stops and role.type not in given_up(protocol))
    return Durability(role.state_durable or pauses, pauses)


def is_stored(protocol: checked.Protocol, variable: checked.Variable) -> bool:
    """Whether a variable survives every restart of its node, even a crash of the process.

    The state of tasks is not counted. A graceful restart may keep all other variables too
    (accordant_runtime/host/restarts.py).
    """
    if is_of_task(protocol, variable):
        return False
    roles = (role for role in protocol.roles if role.type == variable.role)
    return variable.kind != "volatile" or durability(protocol, next(roles)).keeps(variable)


def is_of_task(protocol: checked.Protocol, variable: checked.Variable) -> bool:
    """Whether a variable is part of the state of a task, or of its calls."""
    if variable.role is None:
        return any(variable.name in task.mailbox for task in protocol.tasks)
    tasks = (task for task in protocol.tasks if task.role == variable.role.name)
    return any(variable.name in (*task.variables, *task.ghosts) for task in tasks)


def given_up(protocol: checked.Protocol) -> frozenset[Type]:
    """Return the roles of whose nodes a step assumes that they are down."""
    return frozenset(
        node.node.type
        for role in protocol.roles
        for handler in role.handlers
        for assumption in checked.walk(handler)
        if isinstance(assumption, checked.Assume) and not assumption.implied
        for node in checked.walk(assumption)
        if isinstance(node, checked.InPhase) and node.phase == "Down"
    )


def is_effect(statement: checked.Statement) -> bool:
    """Whether a statement makes an effect other than a durable write."""
    return isinstance(
        statement,
        checked.Send | checked.Broadcast | checked.Emit | checked.Arm | checked.Disarm,
    )


def with_stable_keys(statements: Statements, durability: Durability) -> Statements:
    """Name the keys of durable entries that their own assignment may change, as in `m[m[k]] := v`.

    The write of an entry is built after the assignment, from its keys.
    """
    numbers = count(-1, -1)  # no binding of the spec has a negative number

    def named(statement: Any) -> list[Any]:
        if not isinstance(statement, checked.Assign) or durability.place(statement) is None:
            return [statement]
        lets, keys = [], list(statement.keys)
        for index, key in enumerate(keys):
            if statement.variable.name in variables_read((key,)):
                number = next(numbers)
                binding = checked.Binding(f"key_{-number}", key.type, number, key.span)
                lets.append(checked.Let(checked.BindPattern(binding), key, key.span))
                keys[index] = checked.Local(binding, key.span)
        return [*lets, replace(statement, keys=tuple(keys))]

    def rule(node: Any) -> Any:
        return tuple(s for part in node for s in named(part)) if isinstance(node, tuple) else node

    return rewritten(statements, rule)


def fits_literal(statements: Statements, durability: Durability) -> bool:
    """Whether every path can end in a list literal of its effects."""
    return _fits(statements, durability, [])


def _fits(statements: Statements, durability: Durability, before: list[checked.Statement]) -> bool:
    """As `fits_literal`, for the rest of a path whose acting statements so far are `before`."""
    acted = list(before)
    for index, statement in enumerate(statements):
        last = index == len(statements) - 1
        if isinstance(statement, checked.If) and last and durability.acts_within((statement,)):
            if len(acted) > MAX_REPEATED:
                return False
            return all(
                _fits(body, durability, acted)
                for body in (*(b.body for b in statement.branches), statement.otherwise)
            )
        if isinstance(statement, checked.If | checked.For | checked.Perform):
            if durability.acts_within((statement,)):
                return False
            if any(_disturbs(inner, acted) for inner in all_statements((statement,))):
                return False
            continue
        if durability.writes_many(statement) or _disturbs(statement, acted):
            return False
        if durability.acts(statement):
            place = durability.place(statement)
            if place is not None and any(
                _may_coincide(place, durability.place(earlier)) for earlier in acted
            ):
                return False
            acted.append(statement)
    return True


def _disturbs(statement: checked.Statement, acted: list[checked.Statement]) -> bool:
    """Whether `statement` changes what an earlier effect has read."""
    read = tuple(
        expression
        for earlier in acted
        for expression in (
            earlier.keys if isinstance(earlier, checked.Assign) else own_expressions(earlier)
        )
    )
    match statement:
        case checked.Assign(variable=variable) | checked.Clear(variable=variable):
            return variable.name in variables_read(read)
        case checked.Become():
            return any(isinstance(part, checked.InState) for node in read for part in walk(node))
        case (
            checked.Perform()
            | checked.If()
            | checked.Let()
            | checked.For()
            | checked.Send()
            | checked.Broadcast()
            | checked.Emit()
            | checked.PickFrom()
            | checked.PickAbove()
            | checked.Arm()
            | checked.Disarm()
            | checked.Require()
            | checked.Assert()
            | checked.Assume()
            | checked.Linearize()
            | checked.Control()
        ):
            return False
        case _:
            assert_never(statement)


def _may_coincide(place: Place, other: Place | None) -> bool:
    """Whether two places are written differently but may be one, or one holds the other."""
    return other is not None and place.variable == other.variable and place.keys != other.keys
