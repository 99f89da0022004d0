"""A step's event and the messages that it sends, as parameters and rows of the model."""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, assert_never

from accordant_runtime.contract import Effects, Message, Module, NodeId, question_of
from accordant_runtime.step import Deliver, Handled, Recover, Request, Start, Timeout
from accordant_runtime.types import Types

from accordant.conformance.abstraction import Abstraction, Foreign, field_values
from accordant.conformance.actions import event_shapes, picked
from accordant.conformance.explain import few
from accordant.finite.domains import Row
from accordant.model import system
from accordant.model.layout import Flat, SignatureLayout
from accordant.model.system import Action, FieldParameters, Model
from accordant.model.term import Sort, Symbol, Var


@dataclass(frozen=True, slots=True)
class _Inputs:
    """The parameters of an action by where their values come from."""

    sender: Var | None
    fields: tuple[tuple[FieldParameters, Flat], ...]
    answers: tuple[tuple[str, tuple[Var, ...], Flat], ...]
    picks: tuple[Var, ...]


class Vocabulary:
    """How the classes of a module correspond to a model; the same for all runs."""

    def __init__(self, model: Model, module: Module) -> None:
        self.module = module
        self.types = Types(module)
        self.names: dict[object, str] = {c: timer for (_, timer), c in module.TIMERS.items()}
        self.layouts: dict[object, SignatureLayout] = {}
        for table, signatures in (
            (module.MESSAGES, model.messages),
            (module.REQUESTS, model.requests),
            (module.OUTPUTS, model.outputs),
        ):
            self.names |= {class_: name for name, class_ in table.items()}
            self.layouts |= {table[one.name]: one for one in signatures if one.name in table}
        self.inputs = {action.name: self._inputs(action) for action in model.actions}

    def _inputs(self, action: Action) -> _Inputs:
        trigger, shapes = action.trigger, event_shapes(self.types, self.module, action)
        fields: Sequence[FieldParameters] = ()
        if isinstance(
            trigger, system.Received | system.Requested | system.TimedOut | system.Forged
        ):
            fields = trigger.fields
        return _Inputs(
            trigger.sender if isinstance(trigger, system.Received) else None,
            tuple(zip(fields, shapes.fields, strict=True)),
            tuple(
                (choice.key, choice.variables, shapes.answers[choice.name])
                for choice in action.choices
                if choice.kind == "ask"
            ),
            picked(action),
        )


class Events:
    """The translation for one run. New values are put into their carriers; it raises `Foreign`."""

    def __init__(
        self,
        vocabulary: Vocabulary,
        actions: Mapping[tuple[str, type, str], Sequence[Action]],
        roles: Mapping[NodeId, str],
        abstraction: Abstraction,
    ) -> None:
        """`actions` are by role, class of trigger and name of the event."""
        self._vocabulary = vocabulary
        self._actions = actions
        self._roles = roles
        self._sorts = {node: Sort(role) for node, role in roles.items()}
        self._abstraction = abstraction

    def candidates(self, step: Handled) -> list[tuple[Action, dict[Var, Hashable]]]:
        """Return the actions that may be `step`, with all parameters that it determines."""
        kind: type[system.Trigger]
        event, sender = None, None
        if isinstance(step, Deliver):
            kind, event, sender = system.Received, step.message, step.sender
        elif isinstance(step, Request):
            kind, event = system.Requested, step.request
        elif isinstance(step, Timeout):
            kind, event = system.TimedOut, step.timer
        elif isinstance(step, Start):
            kind = system.Started
        elif isinstance(step, Recover):
            kind = system.Recovered
        else:
            assert_never(step)
        vocabulary, abstraction, found = self._vocabulary, self._abstraction, []
        name = "" if event is None else vocabulary.names[type(event)]
        for action in self._actions.get((self._roles[step.node], kind, name), ()):
            inputs = vocabulary.inputs[action.name]
            known: dict[Var, Hashable] = {action.node: step.node}
            if inputs.sender is not None:
                if sender not in abstraction.members[inputs.sender.sort]:
                    continue  # a handler of the same message from another role
                known[inputs.sender] = sender
            if event is not None:
                self.bind_fields(action, event, known)
            for key, variables, shape in inputs.answers:
                answers = dict(step.answers)
                if (given := key if key in answers else question_of(key)) in answers:
                    columns = abstraction.columns(shape, answers[given])
                    known.update(zip(variables, columns, strict=True))
            if inputs.picks:
                abstraction.provide(inputs.picks, step.node)
            found.append((action, known))
        return found

    def bind_fields(self, action: Action, event: Message, known: dict[Var, Hashable]) -> None:
        """Add the parameters that stand for the fields of a message, request or timer."""
        abstraction, fields = self._abstraction, self._vocabulary.inputs[action.name].fields
        for (parameter, shape), value in zip(fields, field_values(event), strict=True):
            if parameter.present is not None:
                known[parameter.present] = value is not None
                if value is None:
                    known.update({v: abstraction.some_element(v.sort) for v in parameter.variables})
                    continue
            known.update(zip(parameter.variables, abstraction.columns(shape, value), strict=True))

    def emitted(self, step: Handled, effects: Effects) -> dict[Symbol, set[Row]]:
        """Return the rows that a step adds to the histories."""
        module, node = self._vocabulary.module, step.node
        rows: dict[Symbol, set[Row]] = defaultdict(set)
        sent: list[tuple[Message, Sort, list[NodeId]]] = []
        effect: Any
        for effect in effects:
            if isinstance(effect, module.Send):
                role = self._sorts[effect.receiver]
                if sent and sent[-1][0] is effect.message and sent[-1][1] == role:
                    sent[-1][2].append(effect.receiver)  # a broadcast repeats its message
                else:
                    sent.append((effect.message, role, [effect.receiver]))
            elif isinstance(effect, module.Tell):
                self.note(rows, node, effect.output)
        if isinstance(step, Request):
            self.note(rows, node, step.request)
        broadcasts: dict[tuple[Symbol, Sort, Row], set[NodeId]] = {}
        for message, role, receivers in sent:
            layout = self._vocabulary.layouts[type(message)]
            present, columns = self._abstraction.content(layout, message)
            for history in layout.histories:
                if history.sender != self._sorts[node] or history.present != present:
                    continue
                if history.receiver == role:
                    rows[history.symbol].update([(node, to, *columns) for to in receivers])
                elif history.broadcast_to == role:
                    rows[history.symbol].add(row := (node, *columns))
                    broadcasts.setdefault((history.symbol, role, row), set()).update(receivers)
        for (symbol, role, _), reached in broadcasts.items():
            if reached != self._abstraction.members[role]:
                missing = few(self._abstraction.members[role] - reached)
                raise Foreign(f"{symbol} is broadcast to all of {role}, but not sent to {missing}")
        return rows

    def note(self, rows: dict[Symbol, set[Row]], node: NodeId, message: Message) -> None:
        """Add a request or output to its history in a `defaultdict`, if it has one."""
        layout = self._vocabulary.layouts[type(message)]
        present, columns = self._abstraction.content(layout, message)
        for history in layout.histories:
            if history.sender == self._sorts[node] and history.present == present:
                rows[history.symbol].add((node, *columns))
