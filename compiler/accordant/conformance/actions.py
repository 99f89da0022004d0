"""Queries about the model's actions: their picks, triggers, fields and assumptions."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from dataclasses import dataclass
from typing import assert_never

from accordant_runtime.contract import Module
from accordant_runtime.types import ClassShape, OptionShape, Shape, TupleShape, Types, UnionShape
from msgspec.structs import replace

from accordant.model import system
from accordant.model.layout import Flat, Leaf, Product, Variant
from accordant.model.system import Action
from accordant.model.term import (
    TRUE,
    Implies,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    free_variables,
)


def picked(action: Action) -> tuple[Var, ...]:
    """Return the parameters that the node itself chooses."""
    return tuple(v for choice in action.choices if choice.kind == "pick" for v in choice.variables)


def followed(action: Action, unordered: Set[Sort]) -> Action:
    """Return an action as a run is compared with it.

    All sets are there: a carrier just has those that have occurred in the run. A pick that the step
    does not reach may be anything, so it repeats the one before it, if that has the same
    `unordered` sort. Otherwise all combinations of such values would be listed.
    """
    parts, last = [action.enabling], dict[Sort, Var]()
    for choice in action.choices:
        for variable in choice.variables if choice.kind == "pick" else ():
            earlier = last.get(variable.sort) if variable.sort in unordered else None
            if earlier is not None and _is_free_off(choice.path, variable, action.enabling):
                parts.append(disjunction((choice.path, equal(variable, earlier))))
            last[variable.sort] = variable
    return replace(action, guard=conjunction(parts))


def _is_free_off(path: Term, variable: Var, guard: Term) -> bool:
    """Whether a guard restricts a variable only where `path` holds."""
    return all(
        isinstance(part, Implies) and set(conjuncts(path)) <= set(conjuncts(part.left))
        for part in conjuncts(guard)
        if variable in free_variables(part)
    )


def trigger_name(action: Action) -> str:
    """Return the name of an action's trigger, empty if it has none."""
    match action.trigger:
        case system.Received(message=name) | system.Forged(message=name):
            return name
        case system.Requested(request=name):
            return name
        case system.TimedOut(timer=name):
            return name
        case system.Started() | system.Recovered() | system.Crashed() | system.Ticked():
            return ""
        case _:
            assert_never(action.trigger)


def field_shape(shape: Shape, field: system.FieldParameters) -> Flat:
    """Return the shape of an event's field; that of the content if it has a `present` parameter."""
    if isinstance(shape, OptionShape) and field.present is not None:
        shape = shape.content
    return flat_shape(shape, (variable.sort for variable in field.variables))


def flat_shape(shape: Shape, columns: Iterator[Sort]) -> Flat:
    """Return the shape of a module's value in the model, given the sorts of its columns.

    Its variants do not state their blanks.
    """
    match shape:
        case OptionShape(content=content):
            return Variant(next(columns), (flat_shape(content, columns),), ())
        case UnionShape(name=name, names=names, cases=cases):
            tag = next(columns)
            products = [
                Product(tuple(flat_shape(part, columns) for part in case.parts), label)
                for label, case in zip(names, cases, strict=True)
            ]
            return Variant(tag, tuple(products), (), name)
        case TupleShape(parts=parts):
            return Product(tuple(flat_shape(part, columns) for part in parts))
        case ClassShape(ordered=False, parts=parts):
            return Product(tuple(flat_shape(part, columns) for part in parts))
        case _:
            return Leaf(next(columns))


@dataclass(frozen=True, slots=True)
class EventShapes:
    """How the fields of an action's trigger, and the answers it asks for, lie in columns."""

    fields: tuple[Flat, ...]
    answers: Mapping[str, Flat]


def event_shapes(types: Types, module: Module, action: Action) -> EventShapes:
    """Return the shapes of what an action takes as input."""
    trigger, class_ = action.trigger, None
    match trigger:
        case system.Received(message=name) | system.Forged(message=name):
            class_ = module.MESSAGES[name]
        case system.Requested(request=name):
            class_ = module.REQUESTS[name]
        case system.TimedOut(timer=name):
            class_ = module.TIMERS[action.role, name]
        case system.Started() | system.Recovered() | system.Crashed() | system.Ticked():
            pass
        case _:
            assert_never(trigger)
    fields_: tuple[Flat, ...] = ()
    if isinstance(trigger, system.Received | system.Requested | system.TimedOut | system.Forged):
        parts = types.of_class(class_).parts
        fields_ = tuple(
            field_shape(part, parameter)
            for part, parameter in zip(parts, trigger.fields, strict=True)
        )
    answers = {
        choice.name: flat_shape(types.answers()[choice.name], (v.sort for v in choice.variables))
        for choice in action.choices
        if choice.kind == "ask"
    }
    return EventShapes(fields_, answers)


@dataclass(frozen=True, slots=True)
class Assumed:
    """An action that assumes something.

    `free` is the action without that. `parts` has for each line of the spec that assumes something
    the action with what is assumed there, and nothing else. `written` has all these parts, and
    lacks only what the driver provides: the meaning of calls and of `fresh`.
    """

    written: Action
    free: Action
    parts: tuple[tuple[int, Action], ...]

    def broken(self, enabled: Callable[[Action], bool]) -> tuple[int, ...]:
        """Return the lines of what does not hold where `free` is enabled and the action is not.

        These are all, if none of them is false for every choice that the step has.
        """
        lines = tuple(line for line, _ in self.parts)
        if len(lines) == 1:
            return lines
        return tuple(line for line, part in self.parts if not enabled(part)) or lines


def assumed(action: Action, driven: bool = False) -> Assumed:
    """Return the parts of an action that assumes something.

    If it is `driven`, what no line of the spec assumes is up to the driver.
    """
    given = frozenset(conjuncts(action.assumption))
    needed = [part for part in conjuncts(action.guard) if part not in given]
    by_line: dict[int, list[Term]] = {}
    for part, span in action.conditions:
        if part in given:
            by_line.setdefault(span.line, []).append(part)

    def having(what: str, parts: Iterable[Term]) -> Action:
        guard = conjunction((*needed, *parts))
        return replace(action, name=f"{action.name} {what}", guard=guard, assumption=TRUE)

    written = (part for parts in by_line.values() for part in parts)
    return Assumed(
        having("as written", written) if driven else action,
        having("unassumed", ()),
        tuple((line, having(f"assuming {line}", parts)) for line, parts in by_line.items()),
    )
