"""Counterexamples and executions in the spec's own words.

Only what is true or has changed is shown. Text and data are made from the same pictures of states
(`states.py`), so they agree.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, assert_never, cast

from msgspec import to_builtins

from accordant.describe import common
from accordant.describe.counterexamples import calls
from accordant.describe.counterexamples.clocks import milliseconds
from accordant.describe.counterexamples.histories import history_lines
from accordant.describe.counterexamples.links import duplicated
from accordant.describe.counterexamples.states import Change, Painter, added, call, changes
from accordant.describe.counterexamples.variables import bound_value
from accordant.document.common import Call
from accordant.finite.domains import Row, Structure, Value, has_integers
from accordant.finite.reference import Naming, evaluate
from accordant.finite.runs import value_text
from accordant.finite.steps import apply, machine
from accordant.model.bookkeeping import unnumbered
from accordant.model.clocks import NANOSECONDS, REAL_TIME
from accordant.model.layout import Flat, flat_text, symbols_in
from accordant.model.sorts import EnumSort, IntegerSort, ListSort, MapSort, OrderedSort, SetSort
from accordant.model.system import (
    Action,
    CallSite,
    Choice,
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
from accordant.model.term import Symbol, Var, free_variables, symbols_of
from accordant.modelcheck.executions import disarmed_by_crashes
from accordant.report.text.calls import call_arrow, call_node, call_text
from accordant.report.text.sequence_diagram import Event, diagram, lasso_marks
from accordant.verdict import Counterexample, Endless, Reachable, Step, Trace

type Data = bool | int | str | list[Data] | dict[str, Data] | None

_BY_KEY: Final = ("min", "max")
"""The compiler's names for the element that `first`, `min` or `max` chooses among equal keys."""


@dataclass(frozen=True, slots=True)
class StepText:
    """A step in words.

    `node` takes it; `what` happens to it (`on Prepare(b1)`, `crash`); `sender` is the node a
    message came from; `choices` were made by the node or its application (`fresh = b1`).
    `duplicate_of` is the number, from 1, of the step that first delivered the same message.
    `now` is the reading of the step's `clock`. `event` is what the step does to a call.
    `timeout` is the end of an `await sleep`, or a call by other code, as a scenario has it.
    """

    node: str
    what: str
    sender: str | None
    choices: tuple[str, ...]
    duplicate_of: int | None = None
    now: int | None = None
    event: calls.CallEvent | None = None
    timeout: str | None = None
    clock: str = "now"

    def __str__(self) -> str:
        text = f"{self.node}: {self.what}"
        if self.sender is not None:
            text += f" from {self.sender}"
        if self.choices:
            text += f", {', '.join(self.choices)}"
        if self.duplicate_of is not None:
            text += f" (duplicate of step {self.duplicate_of})"
        if self.now is not None:
            text += f" ({self.clock} = {self.now})"
        return text


@dataclass(frozen=True, slots=True)
class Shown:
    """A step of a report, which stands for the `steps` of an execution with these indices.

    Its text lists the `changes` that are `told`: of a task, only what the claim mentions, since
    calls show where it waits and with which values.
    """

    steps: tuple[int, ...]
    text: StepText
    call: Call | None
    changes: Sequence[Change]
    told: Sequence[Change]
    records: Sequence[str]


def shown_steps(model: Model, trace: Trace, found: Reachable | None = None) -> list[Shown]:
    """Return the steps of a report on an execution, which may be that of a verdict.

    Those of a lasso include messages that were sent before. A call is one step where possible.
    """
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    endless = None if found is None else found.endless
    again, read = endless is not None, {None, *(_read(model, found.name) if found else ())}
    texts, single, moments = describe_steps(model, trace, again), list[Shown](), []
    before = painter.picture(trace.states[0])
    mailboxes = {name for task in model.tasks for name in task.mailbox}
    disarmed = disarmed_by_crashes(model, trace) if again else {}  # only liveness depends on it
    for index, (step, text) in enumerate(zip(trace.steps, texts, strict=True)):
        if again or _counts_events(model):
            before = painter.picture(_unsent(model, trace.states[index], step))
        after = painter.picture(trace.states[index + 1])
        changed, records = changes(before, after), added(before, after)
        records += other_outputs(painter, step, trace.states[index], records)
        changed += (
            Change(f"{text.node}.{t}", "armed", "disarmed") for t in disarmed.get(index, ())
        )
        told = [change for change in changed if painter.of_task(change.place) in read]
        single.append(Shown((index,), text, None, changed, told, records))
        quiet = text.event is not None and all(painter.of_task(one.place) for one in changed)
        quiet = quiet and not _is_heard(model, step, trace.states[index])
        trigger, node = step.action.trigger, painter.node(step)
        timed, crashes = isinstance(trigger, Ticked), isinstance(trigger, Crashed)
        # An upgrade empties the mailboxes of tasks, as a crash does.
        crashes |= text.event is None and any(s.declared in mailboxes for s in step.action.changed)
        moments.append(calls.Moment(None if timed else node, text.event, quiet, crashes))
        before = after
    cuts = () if endless is None else (endless.since, endless.again)
    entries = calls.folded(moments, cuts)
    number, steps = calls.numbers(entries), []
    for entry in entries:
        parts = [single[index] for index in entry.steps]
        text = parts[-1].text
        text = replace(text, duplicate_of=number.get(text.duplicate_of or 0))
        if entry.call is not None:
            choices = tuple(choice for part in parts for choice in part.text.choices)
            node, what = call_node(entry.call), call_text(entry.call)
            text = replace(text, node=node, what=what, choices=choices)
        changed = [change for part in parts for change in part.changes]
        told = [change for part in parts for change in part.told]
        records = [record for part in parts for record in part.records]
        steps.append(Shown(entry.steps, text, entry.call, changed, told, records))
    return steps


def other_outputs(
    painter: Painter, step: Step, before: Structure, records: Sequence[str]
) -> list[str]:
    """Return the outputs of a step that its new `records` lack.

    A state has only the outputs that some claim mentions, and each of them once.
    """
    model, found = painter.model, []
    for name, row in machine(model).outputs(step.action, before, step.arguments):
        if not any(record.startswith((f"output {name}(", f"output {name} ")) for record in records):
            fields = next(layout.fields for layout in model.outputs if layout.name == name)
            pairs = zip(fields, row, strict=True)
            values = [value_text(model, field, value, painter.flat) for field, value in pairs]
            found.append(f"output {call(name, values)} at {painter.node(step)}")
    return found


def _is_heard(model: Model, step: Step, before: Structure) -> bool:
    """Whether a step sends or outputs something, even if the model keeps no record of it."""
    hidden = model.hidden_outputs
    given = tuple(step.arguments[parameter] for parameter in step.action.parameters)
    return any(
        any(compiled(before, given))
        for compiled in machine(model).effects(step.action)
        if compiled.effect.kind in ("send", "output") and compiled.effect.name not in hidden
    )


def _mentioned(model: Model, name: str) -> set[Symbol]:
    terms = [c.formula for c in model.properties if c.name == name]
    terms += (c.formula for c in model.possibilities if c.name == name)
    terms += (t for c in model.eventualities if c.name == name for t in (c.before, c.after))
    return {symbol for term in terms for symbol in symbols_of(term)}


def _unrelated_ghosts(model: Model, found: Reachable) -> set[Symbol]:
    """Return the ghosts on which a claim does not depend, not even through other ghosts."""
    actions = {step.action.name: step.action for step in found.trace.steps}.values()
    read = _mentioned(model, found.name)
    for action in actions:
        asserted = (one.formula for one in action.assertions if one.name == found.name)
        read.update(*map(symbols_of, action.unfolded(*asserted)))
    if not read or any(claim.name == found.name for claim in model.linearizabilities):
        return set()
    variables = (one for role in (*model.roles, model.ghosts) for one in role.variables)
    ghosts = [{*symbols_in(one.stored)} for one in variables if one.kind == "ghost"]
    while related := {symbol for own in ghosts if own & read for symbol in own}:
        ghosts = [own for own in ghosts if not own & read]
        for action in actions:
            values = (update.value for update in action.updates if update.symbol in related)
            read.update(*map(symbols_of, action.unfolded(*values)))
    return set[Symbol]().union(*ghosts)


def _read(model: Model, name: str) -> set[str]:
    """Return the variables that a claim mentions."""
    symbols = _mentioned(model, name)
    variables = (variable for role in model.roles for variable in role.variables)
    return {one.name for one in variables if not symbols.isdisjoint(symbols_in(one.stored))}


def step_numbers(model: Model, found: Reachable) -> Mapping[int, int]:
    """Return the number that each step of an execution has in a report, both counted from 1."""
    if not model.calls:
        return {number: number for number in range(len(found.trace.states))}
    return _numbers(shown_steps(model, found.trace, found))


def _numbers(steps: Sequence[Shown]) -> dict[int, int]:
    return calls.numbers([calls.Entry(one.steps) for one in steps])


def shown_before(numbers: Mapping[int, int], cut: int) -> int:
    """Return how many steps of a report come before one of its cuts."""
    return max((shown for number, shown in numbers.items() if number <= cut), default=0)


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
        text, trigger = describe_step(painter, step, state), step.action.trigger
        if model.clocks is not None and model.clocks.clock_of(step.action.node.sort) is not None:
            now = evaluate(model.clocks.reading(step.action.node), state, step.arguments)
            call = calls.part_of(model, step.action)  # it is shown as a step of the caller
            clock = (
                f"{step.action.role}.now" if call and call[0].service == step.action.role else "now"
            )
            text = replace(text, now=cast(int, now), clock=clock)
        if isinstance(trigger, Received) and trigger.message not in once:
            assert text.sender is not None
            delivery = text.node, text.what, text.sender
            text = replace(text, duplicate_of=first.get(delivery) if number in copies else None)
            first.setdefault(delivery, number)
        texts.append(text)
    return texts


def describe_step(painter: Painter, step: Step, before: Structure | None = None) -> StepText:
    """Return a step in words.

    With the state `before` it, an operation has its result, and the choices in branches that the
    step does not take are left out.
    """
    action, arguments, naming = step.action, step.arguments, painter.naming

    def named(variable: Var) -> str:
        return naming(variable.sort, arguments[variable])

    def fields(parameters: tuple[FieldParameters, ...], shapes: list[Flat | None]) -> list[str]:
        return [
            _field(painter, parameter, shape, arguments)
            for parameter, shape in zip(parameters, shapes, strict=True)
        ]

    sender, event, timeout, node = None, None, None, named(action.node)
    trigger = action.trigger
    match trigger:
        case Received(message=name, sender=variable, fields=parameters):
            layout = next(m for m in painter.model.messages if m.name == name)
            what = "on " + call(name, fields(parameters, [f.shape for f in layout.fields]))
            sender = named(variable)
        case Requested(request=name, fields=parameters):
            layout = next(r for r in painter.model.requests if r.name == name)
            shapes: list[Flat | None] = [f.shape for f in layout.fields]
            values = fields(parameters, shapes)
            what = "on request " + call(name, values)
            if found := calls.site_of(painter.model, name):
                event = _call_event(painter, step, before, *found, values)
                node, what = call_node(calls.call_of(event)), call_text(calls.call_of(event))
            elif public := next((p for p in painter.model.public if p.request == name), None):
                result = _returned(painter, step, before, public.returns)
                timeout = "on request " + call(public.operation, values)
                what = calls.public_text(public, values, result)
        case TimedOut(timer=name, fields=parameters):
            timers = (
                t for t in painter.model.timers if (t.name, t.role.name) == (name, action.role)
            )
            shapes = [shape for timer in timers for shape in timer.fields]
            values = fields(parameters, shapes or [None] * len(parameters))
            what = "on timeout " + call(name, values)
            if task := painter.model.resumes(action):
                timeout, what = what, calls.sleep_text(action, task.name, values)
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
    if _is_ignored(action):
        choices.append("ignored")
    for choice in action.choices:
        if before is not None and not _is_made(choice, step, before):
            continue
        columns = [*map(named, choice.variables)]
        if choice.shape is None:
            chosen = bound_value(choice.name, columns, action.span)
        else:
            chosen = flat_text(choice.shape, columns)
        if choice.kind == "ask" and (ends := dict(painter.model.settings).get(choice.name)):
            given = cast("int", step.arguments[choice.variables[0]])
            choices.append(f"setting {choice.name} = {max(ends[0], min(given, ends[1]))}")
        elif choice.kind == "pick" and unnumbered(choice.name) in _BY_KEY:
            choices.append(f"chooses {chosen}")
        elif choice.name in painter.model.row_numbers:
            choices.append(f"fresh {choice.variables[0].sort.name} = {chosen}")
        elif choice.name not in painter.model.draws:
            choices.append(f"{choice.kind} {_name_of(choice, action)} = {chosen}")
        elif before is None or _is_drawn(painter.model, step, before, choice.variables[0]):
            choices.append(f"fresh {choice.variables[0].sort.name} = {chosen}")
    return StepText(node, what, sender, tuple(choices), event=event, timeout=timeout)


def _name_of(choice: Choice, action: Action) -> str:
    """Return the name of a choice, without a number that the compiler has given it."""
    name = choice.key or choice.name
    text = "" if action.span is None else action.span.source.text
    return name if choice.kind == "ask" or name in text else unnumbered(name)


def _is_made(choice: Choice, step: Step, before: Structure) -> bool:
    """Whether a step reaches a `pick` or an `ask`; true if its action does not tell."""
    paths = [choice.path]
    if choice.kind == "ask" and not choice.declined:
        paths = [one.condition for one in step.action.questions if one.name == choice.name] or paths
    known = {*before.relations, *before.functions}
    for path in paths:
        if not (free_variables(path) <= step.arguments.keys() and symbols_of(path) <= known):
            return True
        if evaluate(path, before, step.arguments):
            return True
    return False


def _is_drawn(model: Model, step: Step, before: Structure, variable: Var) -> bool:
    """Whether a step takes the branch with a `fresh`, and so uses the value up."""
    after, row = apply(model, step.action, before, step.arguments), (step.arguments[variable],)
    (used,) = (v for v in model.ghosts.variables if v.name == f"{variable.sort.name}.used")
    return all(row in after.relations[s] - before.relations[s] for s in symbols_in(used.stored))


def _call_event(
    painter: Painter,
    step: Step,
    before: Structure | None,
    site: CallSite,
    kind: calls.Kind,
    fields: Sequence[str],
) -> calls.CallEvent:
    is_answer = kind == "answered" and calls.result_of(painter.model, site)
    result = fields[-1] if is_answer else _returned(painter, step, before, site.returns)
    return calls.call_event(site, kind, painter.node(step), fields, result)


def _returned(painter: Painter, step: Step, before: Structure | None, output: str) -> str | None:
    """Return the result that the operation in a step puts into its `output`, if it has one."""
    model, result = painter.model, None
    fields = next(one.fields for one in model.outputs if one.name == output)
    if fields and before is not None:
        given = tuple(step.arguments[parameter] for parameter in step.action.parameters)
        for compiled in machine(model).effects(step.action):
            for row, _ in compiled(before, given) if compiled.effect.name == output else ():
                result = value_text(model, fields[0], row[0], painter.flat)
    return result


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
    lines += [title, *_indented([*painter.in_words(state)] or ["(as in the initial state)"])]
    if found.step is not None:
        lines += ["step", *_indented([str(describe_step(painter, found.step, found.before))])]
    if found.after is not None:
        after = painter.picture(found.after)
        lines.append("after")
        formulas = (f"{c}  (was {c.before})" for c in changes(before, after))
        changed = [f"* {line}" for line in painter.in_words(formulas, changed=True)]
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
        "step": None if found.step is None else _lone_step(painter, found.step, found.before),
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


def trace_text(model: Model, trace: Trace, found: Reachable | None = None) -> str:
    """Return an execution as numbered steps, each with what it wrote and sent."""
    return _listing(model, trace, shown_steps(model, trace, found), None)


def _listing(model: Model, trace: Trace, steps: Sequence[Shown], stable: int | None) -> str:
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    where = _instance(painter, trace.states[0], trace.parameters)
    where += [f"{place} = {value} at first" for place, value in painter.clocks.items()]
    lines = ["where", *_indented(where), "steps"]
    width, marker = len(str(len(steps))), ["  -- the network is stable from here on"]
    numbers = _numbers(steps)
    stable = None if stable is None else shown_before(numbers, stable)
    lines += marker * (stable == 0)
    for number, step in enumerate(steps, 1):
        lines.append(f"  {number:>{width}}. {step.text}")
        lines += [f"{'':{width + 6}}{effect}" for effect in (*step.told, *step.records)]
        lines += marker * (stable == number)
    return "\n".join((*lines, *history_lines(model, trace, numbers)))


def trace_diagram(
    model: Model, trace: Trace, width: int = 100, found: Reachable | None = None
) -> str:
    """Return an execution as a message-sequence diagram of at most `width` columns."""
    return _diagram(model, trace, shown_steps(model, trace, found), width)


def _diagram(
    model: Model,
    trace: Trace,
    steps: Sequence[Shown],
    width: int = 100,
    endless: Endless | None = None,
) -> str:
    naming, events = Naming.of(model, trace.states[0], trace.named), []
    for step in steps:
        text, crash = step.text, isinstance(trace.steps[step.steps[0]].action.trigger, Crashed)
        what = text.what.removeprefix("on ")
        event = Event("crash" if crash else "event", text.node, what, text.sender)
        event = event if step.call is None else call_arrow(step.call)
        what = ", ".join((event.text, *text.choices))
        events.append(replace(event, text=what + " (duplicate)" * (text.duplicate_of is not None)))
    taking_part = {e.node for e in events} | {e.sender for e in events if e.sender is not None}
    nodes = [
        naming(role.sort, node)
        for role in sorted(model.roles, key=lambda role: role.name in model.services)
        if role.sort is not None
        for node in trace.states[0].carriers[role.sort]
    ]
    nodes += model.enums.get(REAL_TIME, ())
    marks: dict[int, list[str]] = {}
    if endless is not None:
        since, again = (shown_before(_numbers(steps), n) for n in (endless.since, endless.again))
        marks = lasso_marks(since, again, len(steps), endless.stable)
    return diagram([node for node in nodes if node in taking_part], events, width, marks)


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


def trace_data(model: Model, trace: Trace, found: Reachable | None = None) -> Data:
    """Return an execution as JSON-ready data: elements, and steps with their changes."""
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    shown, steps = shown_steps(model, trace, found), list[Data]()
    endless = None if found is None else found.endless
    stable = endless.again if endless is not None and endless.stable else None
    ghosts = set[Symbol]() if found is None else _unrelated_ghosts(model, found)
    for one in shown:
        data = _step(painter, trace.steps[one.steps[-1]], one.text, one.call)
        if model.clocks is not None:
            data["now"] = one.text.now
        variables: dict[str, Data] = {change.place: change.after for change in one.changes}
        changed: dict[str, Data] = {"variables": variables, "records": [*one.records]}
        implied = [change.place for change in one.changes if change not in one.told]
        for index in (index for index in one.steps if trace.steps[index].action.changed & ghosts):
            before, after = trace.states[index : index + 2]
            unchanged = painter.picture(after.with_meanings(ghosts, before))
            implied += (change.place for change in changes(unchanged, painter.picture(after)))
        if implied:
            changed["implied"] = [*dict.fromkeys(implied)]
        changed["previous"] = {change.place: change.before for change in reversed(one.changes)}
        action = trace.steps[one.steps[-1]].action
        written = action.handler.startswith("on_") or _is_periodic(model, action)
        at = common.place(action.span) if written else None
        at = at if one.call is None else one.call.place
        steps.append(data | {"changed": changed, "place": to_builtins(at)})
    drawn = _diagram(model, trace, shown, endless=endless)
    return {
        "elements": _elements(painter, trace.states[0]),
        "parameters": dict(trace.parameters),
        "constants": dict(painter.constants(trace.states[0])),
        "initial": _initial(painter, trace.states),
        "steps": steps,
        "final": _state(painter, trace.states[-1]),
        "text": f"{_listing(model, trace, shown, stable)}\n\n{drawn}",
    }


def _is_periodic(model: Model, action: Action) -> bool:
    """Whether an action begins a round of an `every`."""
    is_handled = not (_is_ignored(action) or model.resumes(action))
    return isinstance(action.trigger, TimedOut) and is_handled


def _is_ignored(action: Action) -> bool:
    """Whether a step consumes an event unhandled. An operation's name may begin like its name."""
    match action.trigger:
        case Requested(request=name) | TimedOut(timer=name):
            return action.skips or action.handler == f"ignore_{name}"
        case Received():
            return action.skips or action.handler.startswith("ignore_")
        case _:
            return False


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
        if sort == REAL_TIME or not (
            described or sort in (painter.model.positions, painter.model.call_sort)
        ):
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


def _lone_step(painter: Painter, step: Step, before: Structure) -> Data:
    text = describe_step(painter, step, before)
    return _step(painter, step, text, calls.call_of(text.event) if text.event else None)


def _step(painter: Painter, step: Step, text: StepText, call: Call | None) -> dict[str, Data]:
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
        "duplicate_of": text.duplicate_of,
        "choices": list(text.choices),
        "arguments": arguments,
        **({} if call is None else {"call": to_builtins(call)}),
    }


def _plain(painter: Painter, variable: Var, value: Value) -> Data:
    return value if isinstance(value, bool) else painter.naming(variable.sort, value)
