"""Lowering of scenarios: which actions a step can be, and what is said of their parameters."""

from collections.abc import Sequence
from itertools import groupby

from msgspec.structs import replace

from accordant.lower.state.storage import Storage
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.values import Names
from accordant.model import system
from accordant.model.layout import Variant, leaves
from accordant.model.system import Action, GivenField, Trigger
from accordant.model.term import TRUE, Element, Term, Var
from accordant.typecheck.tree import checked, types, walk


def lower_scenario(
    storage: Storage, actions: Sequence[Action], scenario: checked.Scenario
) -> system.Scenario:
    """Return the scenario over the actions of its protocol's model."""
    scope, shapes = Scope(storage, Names()), storage.shapes
    fields = {  # the names that stand for a whole field
        value.binding.number
        for item in scenario.steps
        if isinstance(item, checked.GivenStep)
        for value in item.values
        if isinstance(value, checked.Local)
    }
    columns: dict[int, tuple[Var, ...]] = {}  # of each name, by the number of its binding
    for binding in (*scenario.nodes, *scenario.values):
        shape = (shapes.alone if binding.number in fields else shapes.of)(binding.type)
        columns[binding.number] = scope.bind_shaped(binding, shape)

    def node(binding: checked.Binding) -> Var:
        return columns[binding.number][0]

    def is_open(node: object) -> bool:
        return isinstance(node, checked.Local) and node.binding.number not in columns

    def value(expression: checked.Expression) -> tuple[Term | None, ...]:
        if not any(map(is_open, walk.everything(expression))):
            return scope.columns(expression)
        shape = shapes.of(expression.type)
        match expression:
            case checked.Local():
                return (None,) * len(leaves(shape))
            case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
                return tuple(column for part in parts for column in value(part))
            case checked.SomeValue(content=content):
                return (TRUE, *value(content))
            case checked.UnionValue(case=case, parts=parts):
                assert isinstance(shape, Variant)
                own = [column for part in parts for column in value(part)]
                cases = shape.split(shape.blanks)
                payload = (
                    c for name, _, rest in cases for c in (own if name == case.name else rest)
                )
                return (Element(case.name, shape.tag), *payload)
            case _:
                raise AssertionError("the checker keeps `_` out of collections")

    def given(
        field: checked.Field, expression: checked.Expression | None, timer: bool
    ) -> GivenField:
        type_, optional = field.type, False
        if isinstance(type_, types.OptionType) and not timer:
            type_, optional = type_.content, True
        shape = shapes.of(type_) if optional else shapes.alone(type_)
        if expression is None or is_open(expression):
            return GivenField((None,) * len(leaves(shape)))
        if isinstance(expression, checked.NoneValue) and optional:
            return GivenField((None,) * len(leaves(shape)), present=False)
        if isinstance(expression, checked.SomeValue) and optional:
            return GivenField(value(expression.content), present=True)
        if isinstance(expression, checked.Local):
            return GivenField(columns[expression.binding.number])
        return GivenField(value(expression))

    def step(item: checked.GivenStep | checked.OpenSteps) -> system.GivenStep | system.OpenSteps:
        if isinstance(item, checked.OpenSteps):
            return system.OpenSteps(tuple(node(n) for n in item.nodes), item.span)
        stepping = node(item.node)
        sender = None if item.sender is None else node(item.sender)
        declared = () if isinstance(item.event, str) else item.event.fields
        timer = isinstance(item.event, checked.Timer)
        return system.GivenStep(
            stepping,
            tuple(
                action.name
                for action in actions
                if action.role == stepping.sort.name
                and not action.raises
                and isinstance(action.trigger, system.Forged) == item.forged
                and _takes(action.trigger, item.event, sender)
            ),
            sender,
            tuple(given(f, e, timer) for f, e in zip(declared, item.values, strict=True)),
            item.span,
        )

    lines = (list(map(step, own)) for _, own in groupby(scenario.steps, lambda item: item.span))
    expectation = scenario.expectation
    return system.Scenario(
        scenario.name,
        tuple(node(binding) for binding in scenario.nodes),
        tuple(columns[binding.number] for binding in scenario.values),
        scenario.parameters,
        tuple(map(_any_of, lines)),
        expectation if isinstance(expectation, str) else scope.formula(expectation),
        scenario.span,
        scenario.end,
        tuple((scope.columns(read)[0], scope.columns(to)[0]) for read, to in scenario.constants),
    )


def _any_of(
    steps: Sequence[system.GivenStep | system.OpenSteps],
) -> system.GivenStep | system.OpenSteps:
    """Return the step for one line. That of a call has a checked step for each `await`."""
    first = steps[0]
    if isinstance(first, system.OpenSteps):
        return first
    given = (step for step in steps if isinstance(step, system.GivenStep))
    fields = {action: step.fields for step in given for action in step.actions}
    others = tuple((action, own) for action, own in fields.items() if own != first.fields)
    return replace(first, actions=tuple(fields), other_fields=others)


def _takes(
    trigger: Trigger,
    event: checked.Message | checked.Request | checked.Timer | str,
    sender: Var | None,
) -> bool:
    """Whether an action with this trigger takes the event."""
    match trigger:
        case system.Received(message=name, sender=origin):
            fits = sender is None or sender.sort == origin.sort
            return isinstance(event, checked.Message) and event.name == name and fits
        case system.Forged(message=name):
            return isinstance(event, checked.Message) and event.name == name
        case system.Requested(request=name):
            return isinstance(event, checked.Request) and event.name == name
        case system.TimedOut(timer=name):
            return isinstance(event, checked.Timer) and event.name == name
        case system.Started():
            return event == "start"
        case system.Recovered():
            return event == "recover"
        case system.Crashed():
            return event == "crash"
        case system.Ticked():
            return False
