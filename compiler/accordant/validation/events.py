"""The events of a role, and the classes by which a module and its driver exchange them."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from accordant.model import system
from accordant.model.term import Sort
from accordant.validation import logic
from accordant.validation.algebra import merge
from accordant.validation.logic import BOOL, TRUE, Term, negate
from accordant.validation.python.source import Class, Unsupported
from accordant.validation.types import ProductType, Type
from accordant.validation.values import Product, Value, is_none, number, truth_value
from accordant.validation.world import World, unknown

_FIELDS: Final = {
    "Delivered": ("message", "sender"),
    "Requested": ("request",),
    "TimedOut": ("timer",),
    "Started": (),
    "Recovered": (),
    "Write": ("variable", "keys", "value", "initial"),
    "Persist": ("writes",),
    "Send": ("receiver", "message"),
    "Tell": ("output",),
    "Arm": ("timer", "low", "high", "if_idle"),
    "Disarm": ("timer",),
    "Ask": ("question",),
}
DRIVER_CLASSES: Final = tuple(_FIELDS)
WRAPPERS: Final = {
    "deliver": "Delivered",
    "request": "Requested",
    "timeout": "TimedOut",
    "start": "Started",
    "recover": "Recovered",
}
"""The class of each kind of event, by the method that takes it."""


@dataclass(frozen=True, slots=True)
class Answer:
    """The answer to a question. If it is not `given` yet, `value` is the one that will be."""

    question: str
    given: Term
    type: Type
    value: Value


@dataclass(frozen=True, slots=True)
class Event:
    """Any event of one class, with the model's `actions` for it in their order of priority.

    `answers` are by key: the names of questions, and the keys of the actions' choices.
    """

    name: str
    method: str
    actions: tuple[system.Action, ...]
    answers: Mapping[str, Answer]
    facts: tuple[Term, ...]
    type: ProductType | None = None
    content: Value | None = None
    sender: Value | None = None

    def answer(self, key: str) -> Answer:
        """Return the answer that counts for a key: its own, or else that under the bare name."""
        own = self.answers[key]
        if key == own.question:
            return own
        bare = self.answers[own.question]
        value = merge(logic.both(bare.given, negate(own.given)), bare.value, own.value)
        return replace(own, given=logic.either(own.given, bare.given), value=value)


class Vocabulary:
    """The types of what the nodes of a role take and return."""

    def __init__(self, world: World) -> None:
        self._world = world
        schema, protocol, role = world.schema, world.schema.protocol, world.role
        self.classes: dict[str, Class] = {name: schema.source.class_of(name) for name in _FIELDS}
        for name, class_ in self.classes.items():
            known = (_FIELDS[name], *[("question", "key")] * (name == "Ask"))
            if class_.kind != "record" or tuple(class_.fields) not in known or class_.methods:
                raise Unsupported(f"the class `{name}` is not the one that drivers expect")
        signature = schema.signature
        self.messages = {m.name: signature("MESSAGES", m.name, m.fields) for m in protocol.messages}
        self.requests = {r.name: signature("REQUESTS", r.name, r.fields) for r in protocol.requests}
        self.outputs = {o.name: signature("OUTPUTS", o.name, o.fields) for o in protocol.outputs}
        self.questions = {
            q.name: signature("QUESTIONS", q.name, q.fields) for q in protocol.questions
        }
        self.timers = {
            t.name: signature("TIMERS", (role.type.name, t.name), t.fields) for t in role.timers
        }
        self.fifo = {self.messages[m.name].class_ for m in protocol.messages if m.order == "fifo"}

    def make(self, name: str, *fields: Value) -> Product:
        """Return an event or an effect."""
        return Product(fields, self.classes[name])

    def type_of(self, effect: system.Effect) -> ProductType:
        """Return the type of an effect's message, output or timer."""
        return {"send": self.messages, "output": self.outputs}.get(effect.kind, self.timers)[
            effect.name
        ]

    def effect(self, effect: system.Effect, content: Value, receiver: Value) -> Value:
        """Return an effect as code returns it; only a message has a receiver."""
        if effect.kind == "send":
            return self.make("Send", receiver, content)
        if effect.kind in ("output", "disarm"):
            return self.make("Tell" if effect.kind == "output" else "Disarm", content)
        delay = next(timer.delay for timer in self._world.role.timers if timer.name == effect.name)
        return self.make("Arm", content, *map(number, delay), truth_value(effect.kind != "arm"))

    def events(self) -> Iterator[Event]:
        """Yield the events that a driver may pass to a node."""
        schema, role = self._world.schema, self._world.role.type
        actions = [a for a in schema.model.actions if a.role == role.name and not a.skips]
        for message in schema.protocol.messages:
            own = [(a, a.trigger) for a in actions if isinstance(a.trigger, system.Received)]
            by_role = [(a, t.sender.sort.name) for a, t in own if t.message == message.name]
            senders = [c.sender.name for c in message.channels if c.receiver == role]
            for sender in dict.fromkeys(senders or [name for _, name in by_role] or [role.name]):
                handlers = [action for action, name in by_role if name == sender]
                event = self._event(message.name, "deliver", handlers, self.messages, sender)
                sent = self._is_sent(event, sender) if handlers else TRUE
                yield replace(event, facts=(*event.facts, sent))
        for name in self.requests:
            handlers = [a for a in actions if getattr(a.trigger, "request", None) == name]
            yield self._event(name, "request", handlers, self.requests)
        for name in self.timers:
            handlers = [a for a in actions if getattr(a.trigger, "timer", None) == name]
            yield self._event(name, "timeout", handlers, self.timers)
        for method, trigger in ("start", system.Started()), ("recover", system.Recovered()):
            yield self._event(method, method, [a for a in actions if a.trigger == trigger], {})

    def _is_sent(self, event: Event, sender: str) -> Term:
        """Return that the model can have such a message in flight. If not, its guards are false."""
        model, receiver = self._world.schema.model, self._world.layout.sort
        layout = next(one for one in model.messages if one.name == event.name)
        link = next((o for o in model.links if o.message == event.name and o.order != "any"), None)
        assert isinstance(event.content, Product)
        fields = zip(layout.fields, event.content.parts, strict=True)
        options = [negate(is_none(value)) for field, value in fields if field.optional]
        return logic.any_of(
            logic.all_of(
                some if present else negate(some)
                for present, some in zip(history.present, options, strict=True)
                if present is not None
            )
            for history in layout.histories
            if history.sender.name == sender
            and receiver in (history.receiver, history.broadcast_to)
            if link is None or any(one.history == history.symbol for one in link.pending)
        )

    def _event(
        self,
        name: str,
        method: str,
        actions: list[system.Action],
        types: Mapping[str, ProductType],
        sender: str | None = None,
    ) -> Event:
        schema, facts = self._world.schema, list[Term]()

        def some(type_: Type) -> Value:
            value, valid = unknown(type_)
            facts.append(valid)
            return value

        answers = {}
        for question in schema.protocol.questions:
            result = schema.of(question.result)
            keys = (c.key for action in actions for c in action.choices if c.name == question.name)
            for key in filter(None, dict.fromkeys((question.name, *keys))):
                given = logic.constant("given", BOOL)
                answers[key] = Answer(question.name, given, result, some(result))
        type_ = types.get(name)
        content = None if type_ is None else some(type_)
        origin = None if sender is None else some(schema.of_sort(Sort(sender)))
        return Event(name, method, tuple(actions), answers, tuple(facts), type_, content, origin)
