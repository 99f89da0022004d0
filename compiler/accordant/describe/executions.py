"""Counterexamples and executions in the spec's own words.

Only what is true or has changed is shown. Text and data are made from the same pictures of states
(`states.py`), so they agree.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias, assert_never, cast

from accordant.describe.clocks import milliseconds
from accordant.describe.histories import history_lines
from accordant.describe.links import duplicated
from accordant.describe.states import Painter, added, call, changes
from accordant.finite.evaluate import evaluate
from accordant.finite.integers import has_integers
from accordant.finite.structure import Row, Structure, Value
from accordant.finite.successors import apply
from accordant.model.clocks import NANOSECONDS, REAL_TIME
from accordant.model.layout import Flat
from accordant.model.sorts import EnumSort, IntegerSort, ListSort, MapSort, OrderedSort, SetSort
from accordant.model.system import (
    Crashed,
    FieldParameters,
    Forged,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Ticked,
    TimedOut,
)
from accordant.model.term import Var
from accordant.report.text.sequence_diagram import Event, diagram
from accordant.verdict import Counterexample, Step, Trace

Data: TypeAlias = "bool | int | str | list[Data] | dict[str, Data] | None"


@dataclass(frozen=True, slots=True)
class StepText:
    """A step in words.

    `node` takes it; `what` happens to it (`on Prepare(b1)`, `crash`); `sender` is the node a
    message came from; `choices` were made by the node or its application (`fresh = b1`).
    `duplicate_of` is the number, from 1, of the step that first delivered the same message.
    `now` is the node's clock, if it has one.
    """

    node: str
    what: str
    sender: str | None
    choices: tuple[str, ...]
    duplicate_of: int | None = None
    now: int | None = None

    def __str__(self) -> str:
        text = f"{self.node}: {self.what}"
        if self.sender is not None:
            text += f" from {self.sender}"
        if self.choices:
            text += f", {', '.join(self.choices)}"
        if self.duplicate_of is not None:
            text += f" (duplicate of step {self.duplicate_of})"
        if self.now is not None:
            text += f" (now = {self.now})"
        return text


def describe_steps(model: Model, trace: Trace, again: bool = False) -> list[StepText]:
    """Return the steps of an execution in words, with repeated deliveries marked.

    With `again`, only those are marked that no further send explains.
    """
    copies = duplicated(model, trace) if again else range(len(trace.steps) + 1)
    painter = Painter(model, trace.states[0], trace.named)
    first: dict[tuple[str, str, str], int] = {}
    texts = []
    once = {link.message for link in model.links if link.pending}
    for number, (step, state) in enumerate(zip(trace.steps, trace.states, strict=False), 1):
        text, trigger = describe_step(painter, step), step.action.trigger
        if model.clocks is not None and model.clocks.clock_of(step.action.node.sort) is not None:
            now = evaluate(model.clocks.reading(step.action.node), state, step.arguments)
            text = replace(text, now=cast(int, now))
        if isinstance(trigger, Received) and trigger.message not in once:
            assert text.sender is not None
            delivery = text.node, text.what, text.sender
            text = replace(text, duplicate_of=first.get(delivery) if number in copies else None)
            first.setdefault(delivery, number)
        texts.append(text)
    return texts


def describe_step(painter: Painter, step: Step) -> StepText:
    """Return a step in words."""
    action, arguments, naming = step.action, step.arguments, painter.naming

    def named(variable: Var) -> str:
        return naming(variable.sort, arguments[variable])

    def fields(parameters: tuple[FieldParameters, ...], shapes: list[Flat | None]) -> list[str]:
        return [
            _field(painter, parameter, shape, arguments)
            for parameter, shape in zip(parameters, shapes, strict=True)
        ]

    sender = None
    trigger = action.trigger
    match trigger:
        case Received(message=name, sender=variable, fields=parameters):
            layout = next(m for m in painter.model.messages if m.name == name)
            what = "on " + call(name, fields(parameters, [f.shape for f in layout.fields]))
            sender = named(variable)
        case Requested(request=name, fields=parameters):
            layout = next(r for r in painter.model.requests if r.name == name)
            shapes: list[Flat | None] = [f.shape for f in layout.fields]
            what = "on request " + call(name, fields(parameters, shapes))
        case TimedOut(timer=name, fields=parameters):
            timers = (
                t for t in painter.model.timers if (t.name, t.role.name) == (name, action.role)
            )
            shapes = [shape for timer in timers for shape in timer.fields]
            what = "on timeout " + call(
                name, fields(parameters, shapes or [None] * len(parameters))
            )
        case Started():
            what = "on start"
        case Recovered():
            what = "on recover"
        case Crashed(stops=stops):
            what = "crash, and stop permanently" if stops else "crash"
        case Forged(message=name, role=role, receiver=receiver, fields=parameters):
            layout = next(m for m in painter.model.messages if m.name == name)
            what = "forge " + call(name, fields(parameters, [f.shape for f in layout.fields]))
            what += f" to {role}" if receiver is None else f" to {named(receiver)}"
        case Ticked(amount=amount):
            what = f"{milliseconds(cast(int, arguments[amount]), NANOSECONDS)} ms pass"
        case _:
            assert_never(trigger)
    choices = []
    if (action.skips or action.handler.startswith("ignore_")) and isinstance(
        trigger, Received | Requested | TimedOut
    ):
        choices.append("ignored")
    for choice in action.choices:
        values = ", ".join(named(v) for v in choice.variables)
        if len(choice.variables) > 1:
            values = f"({values})"
        choices.append(f"{choice.kind} {choice.key or choice.name} = {values}")
    return StepText(named(action.node), what, sender, tuple(choices))


def _field(
    painter: Painter,
    field: FieldParameters,
    shape: Flat | None,
    arguments: Mapping[Var, Value],
) -> str:
    if field.present is not None and not arguments[field.present]:
        return "none"
    row = tuple(arguments[variable] for variable in field.variables)
    if shape is not None:
        text = painter.flat(shape, row)
    else:
        names = [painter.naming(v.sort, arguments[v]) for v in field.variables]
        text = names[0] if len(names) == 1 else f"({', '.join(names)})"
    return text if field.present is None else f"some {text}"


# --- counterexamples ------------------------------------------------------------------------------


def counterexample_text(model: Model, found: Counterexample) -> str:
    """Return a counterexample as text: the elements, before, the step, and what it changed."""
    painter = Painter(model, found.before)
    before = painter.picture(found.before)
    state = painter.lines(before)
    title = "before" if found.step is not None else "initial state"
    parameters = integer_parameters(model, found.before)
    lines = ["where", *_indented(_instance(painter, found.before, parameters))]
    if found.step is None:
        state = [f"{place} = {value}" for place, value in before.places.items()]
    lines += [title, *_indented(state or ["(as in the initial state)"])]
    if found.step is not None:
        lines += ["step", *_indented([str(describe_step(painter, found.step))])]
    if found.after is not None:
        after = painter.picture(found.after)
        lines.append("after")
        changed = [f"* {c}  (was {c.before})" for c in changes(before, after)]
        changed += [f"+ {record}" for record in added(before, after)]
        earlier, later = Counter(before.pending), Counter(after.pending)
        changed += [f"- {copy}" for copy in (earlier - later).elements()]
        changed += [f"+ {copy}" for copy in (later - earlier).elements()]
        lines += _indented(changed or ["(nothing changed)"])
    return "\n".join(lines)


def counterexample_data(model: Model, found: Counterexample) -> Data:
    """Return a counterexample as JSON-ready data."""
    painter = Painter(model, found.before)
    data: dict[str, Data] = {
        "elements": _elements(painter, found.before),
        "constants": dict(painter.constants(found.before)),
        "initial": _initial(painter, (found.before, found.after or found.before)),
        "before": _state(painter, found.before),
        "step": None if found.step is None else _step(painter, found.step),
        "after": None if found.after is None else _state(painter, found.after),
        "real": found.real,
        "text": counterexample_text(model, found),
    }
    if parameters := integer_parameters(model, found.before):
        data["parameters"] = dict(parameters)
    if found.after is not None:
        data["changed"] = _changed(painter, found.before, found.after)
    return data


def integer_parameters(model: Model, state: Structure) -> tuple[tuple[str, int], ...]:
    """Return the values of the parameters that the spec uses as integers."""
    symbols = (symbol for sort in model.sorts_of(IntegerSort) for symbol in sort.parameters)
    return tuple((symbol.declared, cast(int, state.functions[symbol][()])) for symbol in symbols)


# --- executions -----------------------------------------------------------------------------------


def trace_text(model: Model, trace: Trace, again: bool = False, stable: int | None = None) -> str:
    """Return an execution as numbered steps, each with what it wrote and sent.

    `again`: whether that includes messages that were sent before. `stable`: after how many steps
    the network is.
    """
    painter = Painter(model, trace.states[0], trace.named)
    where = _instance(painter, trace.states[0], trace.parameters)
    where += [f"{place} = {value} at first" for place, value in painter.clocks.items()]
    lines = ["where", *_indented(where), "steps"]
    width = len(str(len(trace.steps)))
    texts, marker = describe_steps(model, trace, again), ["  -- the network is stable from here on"]
    lines += marker * (stable == 0)
    before = painter.picture(trace.states[0])
    for number, (step, state) in enumerate(zip(trace.steps, trace.states[1:], strict=True), 1):
        if again or _counts_events(model):
            before = painter.picture(_unsent(model, trace.states[number - 1], step))
        after = painter.picture(state)
        lines.append(f"  {number:>{width}}. {texts[number - 1]}")
        effects = [str(change) for change in changes(before, after)] + added(before, after)
        lines += [" " * (width + 6) + effect for effect in effects]
        lines += marker * (stable == number)
        before = after
    return "\n".join((*lines, *history_lines(model, trace)))


def trace_diagram(model: Model, trace: Trace, width: int = 100, again: bool = False) -> str:
    """Return an execution as a message-sequence diagram of at most `width` columns."""
    painter = Painter(model, trace.states[0], trace.named)
    texts = describe_steps(model, trace, again)
    events = []
    for text, step in zip(texts, trace.steps, strict=True):
        what = text.what.removeprefix("on ")
        if text.choices:
            what += f", {', '.join(text.choices)}"
        if text.duplicate_of is not None:
            what += " (duplicate)"
        crash = isinstance(step.action.trigger, Crashed)
        events.append(Event("crash" if crash else "event", text.node, what, text.sender))
    taking_part = {e.node for e in events} | {e.sender for e in events if e.sender is not None}
    nodes = [
        painter.naming(role.sort, node)
        for role in model.roles
        if role.sort is not None
        for node in trace.states[0].carriers[role.sort]
    ]
    nodes += model.enums.get(REAL_TIME, ())
    return diagram([node for node in nodes if node in taking_part], events, width)


def _counts_events(model: Model) -> bool:
    """Whether repetitions matter, so that a step must show all its messages and outputs."""
    return any(symbol.kind in ("repeated", "pending") for symbol in model.symbols)


def _unsent(model: Model, state: Structure, step: Step) -> Structure:
    """Return a state without the messages that a step from it sends, if they were sent before."""
    shown = (*model.messages, *(model.outputs if _counts_events(model) else ()))
    histories = [history.symbol for signature in shown for history in signature.histories]
    silent = {**state.relations, **dict.fromkeys(histories, frozenset[Row]())}
    after = apply(model, step.action, replace(state, relations=silent), step.arguments)
    others = {s: state.relations[s] - after.relations[s] for s in histories}
    return replace(state, relations={**state.relations, **others})


def trace_data(model: Model, trace: Trace, again: bool = False, stable: int | None = None) -> Data:
    """Return an execution as JSON-ready data: elements, and steps with their changes.

    `again` and `stable`: see `trace_text`.
    """
    painter = Painter(model, trace.states[0], trace.named)
    steps: list[Data] = []
    texts = describe_steps(model, trace, again)
    for index, step in enumerate(trace.steps):
        data = _step(painter, step, texts[index].duplicate_of)
        if model.clocks is not None:
            data["now"] = texts[index].now
        before = trace.states[index]
        if again or _counts_events(model):
            before = _unsent(model, before, step)
        data["changed"] = _changed(painter, before, trace.states[index + 1])
        steps.append(data)
    return {
        "elements": _elements(painter, trace.states[0]),
        "parameters": dict(trace.parameters),
        "constants": dict(painter.constants(trace.states[0])),
        "initial": _initial(painter, trace.states),
        "steps": steps,
        "final": _state(painter, trace.states[-1]),
        "text": "\n\n".join(
            (trace_text(model, trace, again, stable), trace_diagram(model, trace, again=again))
        ),
    }


def _instance(
    painter: Painter, structure: Structure, parameters: tuple[tuple[str, int], ...]
) -> list[str]:
    """Return lines that say what there is: elements, parameters, and the constants of nodes."""
    lines = painter.elements(structure)
    lines += [f"{name} = {value}" for name, value in parameters]
    return lines + [f"{place} = {value}" for place, value in painter.constants(structure).items()]


def _indented(lines: list[str]) -> list[str]:
    return [f"  {line}" for line in lines]


def _elements(painter: Painter, structure: Structure) -> Data:
    elements: dict[str, Data] = {}
    for declaration in painter.model.sorts:
        sort = declaration.sort
        described = isinstance(declaration, EnumSort | SetSort | IntegerSort | ListSort | MapSort)
        if sort == REAL_TIME or not (described or sort == painter.model.positions):
            elements[sort.name] = [painter.naming(sort, e) for e in structure.carriers[sort]]
        faulty: list[Data] = [*painter.faulty(structure, sort)]
        if faulty:
            elements[f"faulty {sort}"] = faulty
        if isinstance(declaration, OrderedSort) and declaration.owner is not None:
            owner = declaration.owner
            elements[owner.name] = {
                painter.naming(sort, e): painter.naming(
                    owner.result, structure.functions[owner][(e,)]
                )
                for e in structure.carriers[sort]
            }
    return elements


def _initial(painter: Painter, states: Sequence[Structure]) -> Data:
    """Return the value that each variable has at first, by place."""
    constant, places = painter.constants(states[0]), dict(painter.initial.places)
    for state in states if has_integers(painter.model) else ():
        places |= painter.picture(state).defaults
    return {p: value for p, value in places.items() if p not in constant}


def _state(painter: Painter, structure: Structure) -> Data:
    picture = painter.picture(structure)
    variables: dict[str, Data] = {c.place: c.after for c in changes(painter.initial, picture)}
    return {"variables": variables, "records": [*picture.records, *picture.pending]}


def _changed(painter: Painter, before: Structure, after: Structure) -> Data:
    first, second = painter.picture(before), painter.picture(after)
    variables: dict[str, Data] = {c.place: c.after for c in changes(first, second)}
    return {"variables": variables, "records": list(added(first, second))}


def _step(painter: Painter, step: Step, duplicate_of: int | None = None) -> dict[str, Data]:
    text = describe_step(painter, step)
    arguments: dict[str, Data] = {
        variable.name: _plain(painter, variable, value)
        for variable, value in step.arguments.items()
        if variable.sort != painter.model.positions
    }
    return {
        "action": step.action.name,
        "node": text.node,
        "event": text.what,
        "sender": text.sender,
        "duplicate_of": duplicate_of,
        "choices": list(text.choices),
        "arguments": arguments,
    }


def _plain(painter: Painter, variable: Var, value: Value) -> Data:
    return value if isinstance(value, bool) else painter.naming(variable.sort, value)
