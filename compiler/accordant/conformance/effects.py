"""Compares the messages, outputs and timer operations of one step with those of the model's step.

The model's histories are sets, so they cannot show an effect that is repeated, or that is missing
when it has happened before. Here both sides are multisets. Order counts only among the operations
on one timer, where it decides whether the timer runs. Delays are no part of the model.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from accordant_runtime.contract import Effects, Message, Module
from accordant_runtime.integers import show
from accordant_runtime.types import Types

from accordant.conformance.abstraction import Abstraction, Foreign, field_values
from accordant.conformance.actions import flat_shape
from accordant.conformance.explain import Difference
from accordant.finite.domains import Row
from accordant.finite.steps import Machine
from accordant.model.layout import FieldLayout
from accordant.model.system import Action, EffectKind
from accordant.model.term import Var


class Occurrence(NamedTuple):
    """One effect in the model's terms; `fields` are as in `finite.steps.effects.Occurrences`."""

    kind: EffectKind
    name: str
    fields: Row
    receiver: Hashable

    def __str__(self) -> str:
        verb, _, condition = self.kind.partition(" ")
        fields = f"({', '.join(map(_show, self.fields))})" if self.fields else ""
        rest = condition if self.receiver is None else f"to {self.receiver}"
        return f"{verb} {self.name}{fields} {rest}".rstrip()


_occurrence: Callable[[Row], Occurrence] = partial(tuple.__new__, Occurrence)
"""The constructor without its Python frame."""


class StepEffects:
    """The comparison, for the steps of one run."""

    def __init__(
        self, machine: Machine, module: Module, types: Types, abstraction: Abstraction
    ) -> None:
        self._machine = machine
        self._module = module
        self._abstraction = abstraction
        model = machine.model
        self._layouts: dict[type, tuple[str, tuple[FieldLayout, ...]]] = {}
        for table, layouts in (module.MESSAGES, model.messages), (module.OUTPUTS, model.outputs):
            self._layouts |= {table[one.name]: (one.name, one.fields) for one in layouts}
        for timer in model.timers:
            class_ = module.TIMERS[timer.role.name, timer.name]
            sorts = iter(timer.armed.arguments[1:])
            shapes = [flat_shape(part, sorts) for part in types.of_class(class_).parts]
            self._layouts[class_] = timer.name, tuple(FieldLayout("", s, False) for s in shapes)

    def of_code(self, effects: Effects) -> list[Occurrence]:
        """Return the effects of the code's step, without its durable writes. Raises `Foreign`."""
        module, found = self._module, []
        message, content = None, None
        for effect in effects:
            if isinstance(effect, module.Send):
                if content is None or effect.message is not message:  # a broadcast repeats it
                    message, content = effect.message, self._content(effect.message)
                found.append(_occurrence(("send", *content, effect.receiver)))
            elif isinstance(effect, module.Tell):
                found.append(_occurrence(("output", *self._content(effect.output), None)))
            elif isinstance(effect, module.Arm):
                kind: EffectKind = "arm if idle" if effect.if_idle else "arm"
                found.append(_occurrence((kind, *self._content(effect.timer), None)))
            elif isinstance(effect, module.Disarm):
                found.append(_occurrence(("disarm", *self._content(effect.timer), None)))
        return found

    def _content(self, message: Message) -> tuple[str, Row]:
        known = self._layouts.get(type(message))
        if known is None:
            raise Foreign(f"{message!r} is not a message, output or timer of the model")
        name, layouts = known
        columns = self._abstraction.columns
        fields: list[Hashable] = []
        for layout, value in zip(layouts, field_values(message), strict=True):
            if layout.optional:
                fields.append(frozenset(() if value is None else (columns(layout.shape, value),)))
            else:
                row = columns(layout.shape, value)
                fields.append(row if layout.member is None else row[0])
        return name, tuple(fields)

    def difference(
        self, done: Sequence[Occurrence], action: Action, arguments: Mapping[Var, Hashable]
    ) -> Difference | None:
        """Return how `done` differs from the effects of an action in the present state."""
        structure = self._abstraction.state.structure
        values = tuple(map(arguments.__getitem__, action.parameters))
        rows = [
            (compiled.effect.kind, compiled.effect.name, fields, receiver)
            for compiled in self._machine.effects(action)
            for fields, receiver in compiled(structure, values)
        ]
        if done == rows:
            return None
        due = list(map(_occurrence, rows))
        code, model = Counter(done), Counter(due)
        if code != model:
            one = min((code - model) + (model - code), key=str)
            text = f"`{one}`: {_times(code[one])} in the code, {_times(model[one])} in the model"
            return Difference(None, text, (one.kind, one.name))
        in_loops = {effect.name for effect in action.effects if effect.rounds}  # have no order
        wanted = _by_timer(due)
        for timer, found in _by_timer(done).items():
            if found != wanted[timer] and found[0].name not in in_loops:
                own, other = ("; ".join(map(str, order)) for order in (found, wanted[timer]))
                text = f"`{own}` in the code, `{other}` in the model"
                return Difference(None, text, (found[0].kind, found[0].name))
        return None


def _by_timer(occurrences: Iterable[Occurrence]) -> dict[tuple[str, Row], list[Occurrence]]:
    found: dict[tuple[str, Row], list[Occurrence]] = {}
    for one in occurrences:
        if one.kind not in ("send", "output"):
            found.setdefault((one.name, one.fields), []).append(one)
    return found


def _times(count: int) -> str:
    return {0: "not", 1: "once", 2: "twice"}.get(count, f"{count} times")


def _show(field: Any) -> str:
    if isinstance(field, frozenset):
        return f"{{{', '.join(sorted(map(_show, field)))}}}"
    text = ", ".join(f"{show(column):.80}" for column in field)
    return text if len(field) == 1 else f"({text})"
