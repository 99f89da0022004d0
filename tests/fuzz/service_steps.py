"""Walks through a spec in the interpreter and in the model at once.

In each pair of states, both must have the same events of calls. For one event, each successor on
either side must have an equal one on the other. So an execution that the model lacks is found, as
is one that only the model has.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import product
from random import Random
from typing import Any

from accordant.deadline import Deadline
from accordant.finite.domains.collections import computed_sorts
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import carrier
from accordant.finite.steps.successors import machine as evaluator
from accordant.interpreter import Machine
from accordant.interpreter.domains import holders
from accordant.interpreter.machine import SpecStep as Event
from accordant.interpreter.scope import Code
from accordant.interpreter.spec import OF_CALLS
from accordant.interpreter.state import PHASE, SHARED, TASKS, Frame, State
from accordant.interpreter.statements import Failed, Impossible
from accordant.interpreter.task_formulas import awaits_type, of_task
from accordant.interpreter.values import NONE, Map, Type, Undecided, default, set_of, tuple_of
from accordant.model import layout, system
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model
from accordant.model.term import Sort
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.sizes.scenario_carriers import small_sets
from accordant.modelcheck.sizes.scope import Sizes, carriers, with_parameters
from accordant.pipeline.checks.interpreted import _outcomes
from accordant.pipeline.checks.interpreted_traces import Reader
from accordant.verdict import Step, Trace

from tests.fuzz.lockstep import Disagreement

_WEIGHTS = {"runs": 5, "answered": 7, "unknown": 1.5, "delayed": 1, "lands": 2, "crash": 0.2}
_WEIGHTS |= {"request": 2, "timeout": 2, "message": 1.5, "start": 4, "recover": 4, "tick": 3}


class Values(Reader):
    """Reads the states of a model, and compares them with the interpreter's."""

    def __init__(self, machine: Machine, model: Model, start: Structure) -> None:
        super().__init__(machine, model, Trace((start,), ()))
        self._read: dict[str, tuple[list[object], Any]] = {}
        self._parts = list(self._compared())

    def _flat(self, columns: Iterator[Any], type_: Type) -> Any:
        if type_.kind == "union" and type_ == awaits_type(self.machine.spec):
            return (type_.case(next(columns)[0]),)
        return super()._flat(columns, type_)

    def _compared(self) -> Iterator[tuple[str, Any, Any, Type, Any]]:
        """Yield each variable's name, layout, first columns, type, and value in the interpreter."""
        spec, model = self.machine.spec, self.model
        ghosts = {one.name: one.stored for one in model.ghosts.variables}
        for role in model.roles:
            stored = {one.name: one.stored for one in role.variables}
            for element, node in self.numbers[role.name].items():
                for one in spec.roles[role.name].variables:
                    name = one.name.text
                    read = lambda f, node=node, name=name: f.state.get(node, name)  # noqa: E731
                    type_ = spec.type(one.type)
                    for group in spec.group(role.name):
                        read = partial(self._of_groups, spec.roles[role.name], name, type_)
                        type_ = Type("map", "", (group, type_))
                    yield f"{element}.{name}", stored[name], (element,), type_, read
                for task in (one for one in model.tasks if one.role == role.name):
                    who = Code(spec.named(role.name), lambda _, node=node: node)
                    for name in (*task.variables, *task.mailbox, *task.ghosts):
                        own, member = spec.tasks[role.name][task.name], name.rpartition(".")[2]
                        code, kept = of_task(spec, who, own, member), stored.get(name)
                        if code.type.kind != "any":
                            kept = kept or ghosts[name].value
                            if own.keys and not isinstance(kept, layout.StoredMap):
                                continue
                            yield f"{element}.{name}", kept, (element,), code.type, code.run
        types = {f"{name}.used": spec.named(name) for name in spec.drawn}
        for service, name in self.machine.tasks.operations:
            types[f"{service}.{name}"] = tuple_of(spec.event(service, "lands", name).parts)
        for name, type_ in ((n, t) for n, t in types.items() if n in ghosts):

            def rows(f: Frame, name: str = name) -> Any:
                found = f.state.get(SHARED, name)
                return frozenset(r[0] if type(r) is tuple and not r[1:] else r for r in found)

            yield name, ghosts[name], (), set_of(type_), rows

    def _of_groups(self, service: Any, name: str, type_: Type, frame: Frame) -> Map:
        """Return a variable of all instances of a service, as the map that the model has."""
        groups = holders(self.machine.spec, frame.state, service)
        return Map(((one.name, frame.state.get(one, name)) for one in groups), default(type_))

    def _stored_map(self, key: Any, value: Any, row: Any, type_: Type) -> Map:
        found = super()._stored_map(key, value, row, type_)
        rest = default(type_.parts[1])
        return found if rest is None else Map(found.entries.items(), rest)

    def of_model(self, structure: Structure) -> dict[str, Any]:
        """Return the variables and the outputs."""
        self.first, found = structure, {}
        for name, stored, row, type_, _ in self._parts:
            tables = [
                structure.relations.get(s) or structure.functions.get(s)
                for s in layout.symbols_in(stored)
            ]
            if name not in self._read or tables != self._read[name][0]:
                self._read[name] = tables, self._stored(stored, row, type_)
            found[name] = self._read[name][1]
        return found

    def of_interpreter(self, state: State) -> dict[str, Any]:
        found = {}
        for name, _, _, _, read in self._parts:
            try:
                found[name] = read(Frame(state))
            except Undecided:
                continue
        return found

    def emitted(self, step: Step, before: Structure) -> Counter[Any]:
        """Return the outputs and messages of a step of the model, as `emitted` does."""
        found, spec = Counter[Any](), self.machine.spec
        given = tuple(step.arguments[one] for one in step.action.parameters)
        for occurrences in evaluator(self.model).effects(step.action):
            effect = occurrences.effect
            if effect.kind in ("send", "output") and effect.name in spec.declared:
                (own,), (type_,) = effect.fields, spec.named(effect.name).parts
                for (value,), to in occurrences(before, given):
                    receiver = None if to is None else self.numbers["N"][to]
                    found[effect.name, receiver, self._emitted(own, value, type_)] += 1
        return found

    def _emitted(self, field: Any, value: Any, type_: Type) -> Any:
        if not isinstance(field, system.Elements):
            return self._row(value, [term.sort for term in field], type_)
        inner = type_.parts[0] if type_.kind == "set" else type_.parts[1].parts[0]
        rows = [self._row(row, [v.sort for v in field.variables], inner) for row in value]
        return frozenset(rows) if type_.kind == "set" else (1, *rows) if rows else NONE


def emitted(state: State) -> Counter[Any]:
    """Return the name, receiver and only field of each output and message of the last step."""
    return Counter(
        (name, *event.row[1:])
        for (kind, name), events in state.events.items()
        for event in events
        if kind in ("sent", "output") and event.step == state.number
    )


def differences(ours: Mapping[str, Any], theirs: Mapping[str, Any]) -> list[str]:
    """Describe where the interpreter's values are not the model's."""

    def shown(value: Any) -> Any:
        return value.entries if isinstance(value, Map) else value

    different = (name for name, value in ours.items() if value != theirs[name])
    return [f"{n} is {shown(ours[n])}, in the model {shown(theirs[n])}" for n in different]


def first_state(model: Model, nodes: int) -> Structure:
    sizes = Sizes(role=nodes, opaque=2, ordered=4, set=4, integer=2, length=2)
    scope = next(with_parameters(model, tuple(sizes.by_name(model, {"Id": 4}).items())))
    known = dict(carriers(model, scope))
    known |= {d.sort: small_sets(d.element, known) for d in model.sorts_of(SetSort)}
    return next(starts(model, known, {}, deadline=Deadline(None)))


def _key(event: Event) -> Event:
    return event._replace(handler=None)


class Walk:
    """`false` collects the claims that are false in some state, with an execution that shows it."""

    def __init__(self, machine: Machine, model: Model, random: Random, counts: Counter[str]):
        self.machine, self.model, self.random, self.counts = machine, model, random, counts
        self.start = first_state(model, random.choice((1, 1, 2)))
        self.values, self.engine = Values(machine, model, self.start), evaluator(model)
        self.claims, self.false = list(machine.claims()), dict[str, Trace]()
        waiting = {one.waiting for one in model.outlines if one.waiting}
        assert waiting <= {claim.name for claim in self.claims}
        hidden = {getattr(c, kind) for c in model.calls for kind in (*OF_CALLS, "lands")}
        self.calls = [a for a in model.actions if getattr(a.trigger, "request", "") in hidden]
        self.others: dict[tuple[type, str], list[Action]] = defaultdict(list)
        for action in (one for one in model.actions if one not in self.calls):
            trigger = action.trigger
            name = next((getattr(trigger, n) for n in _NAMES if hasattr(trigger, n)), "")
            self.others[type(trigger), name].append(action)
        self._inputs: dict[Sort, list[Any]] = {}
        self._computed = computed_sorts(model)
        self._events: dict[object, Event] = {}
        self.taken: list[Event] = []

    def run(self, length: int) -> int:
        """Take one execution, until no task has run for a while. Return its length.

        Raises `Disagreement`.
        """
        self.values.first, self.values.trace = self.start, Trace((self.start,), ())
        self.state = self.machine.initial(self.values.instance(truncated=False))
        self.nodes = [holder for holder in self.state.variables if isinstance(holder, int)]
        self.states, self.steps, self.taken = [self.start], list[Step](), []
        self.weights = {kind: w * self.random.choice((0.5, 1, 2)) for kind, w in _WEIGHTS.items()}
        idle = 0
        for number in range(1, length):
            idle = 0 if any(self.machine.tasks.possible(self.state)) else idle + 1
            if idle > 7 + 7 * bool(self.model.clocks) or not self._step():
                return number
        return length

    # --- the model's side ---

    def _event(self, step: Step, before: Structure) -> Event:
        values = self.values
        if isinstance(step.action.trigger, system.Ticked):
            after = self.engine.apply(step.action, before, step.arguments)
            values.trace = Trace((before, after), (step,))
            return values.steps(0)[0]
        key = (step.action.name, *step.arguments.values())
        if key not in self._events:
            values.trace = Trace((before, before), (step,))
            self._events[key] = _key(values.steps(0)[0])
        return self._events[key]

    def _enabled(self, actions: Sequence[Action], known: Any = None) -> dict[Event, list[Step]]:
        found, now = defaultdict(list), self.states[-1]
        for action in actions:
            for arguments in self.engine.enabled(action, now, known(action) if known else {}):
                step = Step(action, arguments)
                found[self._event(step, now)].append(step)
        return found

    def _request(self, actions: Sequence[Action]) -> tuple[Event, list[Step]]:
        """Return a random request or timeout, whether or not the model takes it."""
        now, first = self.states[-1], actions[0]

        def inputs(action: Action) -> Iterator[Any]:
            yield action.node
            for one in action.trigger.fields:
                yield from one.variables if one.present is None else (one.present, *one.variables)

        chosen = [self.random.choice(self._small(v.sort)) for v in inputs(first)]
        event = self._event(Step(first, dict(zip(inputs(first), chosen, strict=True))), now)
        # The columns of an absent case have fixed values, so the model may want other ones.
        for row in (chosen, *self._others(first, list(inputs(first)), event)):
            found = self._enabled(
                actions, lambda a, row=row: dict(zip(inputs(a), row, strict=True))
            )
            if found:
                return event, found[event]
        return event, []

    def _small(self, sort: Sort) -> list[Any]:
        """Return the values of a sort, but no integers that durations add, nor the last counter."""

        def is_small(value: Any) -> bool:
            if isinstance(value, tuple):
                return all(map(is_small, value))
            return type(value) is not int or sort not in self._computed or abs(value) <= 2

        if sort not in self._inputs:
            values = list(filter(is_small, carrier(self.start, sort)))
            self._inputs[sort] = values[:-1] if sort in self.model.orders else values
        return self._inputs[sort]

    def _others(self, action: Action, inputs: Sequence[Any], event: Event) -> Iterator[Any]:
        types = self.machine.spec.event(action.role, event.kind, event.name).parts
        if any(one.kind == "union" and any(case.parts for case in one.parts) for one in types):
            now = self.start
            for row in product(*(self._small(v.sort) for v in inputs)):
                if self._event(Step(action, dict(zip(inputs, row, strict=True))), now) == event:
                    yield row

    def _fails(self, step: Step) -> bool:
        values = [step.arguments[one] for one in step.action.parameters]
        holds = self.engine.assertions(step.action).values()
        return not all(one(self.states[-1], *values) for one in holds)

    def _take(self, step: Step) -> None:
        self.states.append(self.engine.apply(step.action, self.states[-1], step.arguments))
        self.steps.append(step)

    # --- both sides ---

    def _choose(self) -> tuple[Event, list[Step]] | None:
        """Return an event, and the model's steps for it."""
        calls = self._enabled(self.calls)
        ours = [Event(*one) for one in self.machine.tasks.possible(self.state)]
        phases = self.state.variables
        ours = [
            e
            for e in ours
            if e.kind in ("runs", "delayed", "lands") or phases[e.node][PHASE] == "up"
        ]
        # An event that only one side has comes first. It can be harmless, as a late read is.
        odd = [e for e in dict.fromkeys((*calls, *ours)) if (e in calls) != (e in ours)]
        odd = [e for e in odd if e.kind != "timeout"]
        options: list[Any] = [*calls, *(e for e in ours if e.kind == "timeout"), *self.others]
        kinds = [one.kind if isinstance(one, Event) else _KINDS[one[0]] for one in options]
        (chosen,) = self.random.choices(options, [self._weight(kind, bool(ours)) for kind in kinds])
        if odd and self.random.random() < 0.5:
            chosen = self.random.choice(odd)
        if isinstance(chosen, Event) and chosen.kind == "timeout":
            return chosen, self._enabled(self.others[system.TimedOut, chosen.name])[chosen]
        if isinstance(chosen, Event):
            return chosen, calls.get(chosen, [])
        actions, (trigger, name) = self.others[chosen], chosen
        if trigger in (system.Requested, system.TimedOut):
            return self._request(actions) if actions else None
        found = self._enabled(actions)
        if trigger is system.Received:
            sent = (one.row for one in self.state.events.get(("sent", name), ()))
            events = [Event("message", to, name, tuple(row), by) for by, to, *row in sent]
        elif trigger is system.Ticked:
            events = []
        else:
            nodes = self.state.instance.elements[actions[0].role]
            events = [Event(_KINDS[trigger], node) for node in nodes]
        events = list(dict.fromkeys((*found, *events)))
        return (event := self.random.choice(events), found[event]) if events else None

    def _weight(self, kind: str, waiting: bool) -> float:
        """Favour events that can happen, and crashes while a task is `waiting`."""
        phases = {self.state.get(node, PHASE) for node in self.nodes}
        factors = {
            "start": 3 if "new" in phases else 0.02,
            "recover": 3 if "down" in phases else 0.02,
            "message": 1 if any(key[0] == "sent" for key in self.state.events) else 0.02,
            "crash": 3 if waiting else 1,
            "request": 0.5 if waiting else 1,
        }
        return self.weights[kind] * factors.get(kind, 1)

    def _successors(self, event: Event, identity: int | None) -> Iterator[State | Failed]:
        """Yield all that the interpreter makes of an event. Abandoned calls get the `identity`."""
        handlers = self.machine.handlers_for(self.state, event)
        ignores = event.kind not in ("request", *OF_CALLS)

        def given(word: str, _: Type) -> list[Any]:
            if word == "call" and identity is not None:
                return [identity]
            return [identity is None] if word == "lost" else []

        for handler in (*handlers, *[None] * ignores):
            step = event._replace(handler=handler)
            for outcome in _outcomes(self.machine, self.state, step, given):
                if not isinstance(outcome, Impossible):
                    yield outcome

    def _delay(self, event: Event) -> int | None:
        """Perhaps delay in the model the open calls that an event abandons; return the identity."""
        role = self.machine.role_of(self.state.instance, event.node)
        if event.kind not in ("unknown", "crash") or role.stops or self.random.random() < 0.3:
            return None
        identity = self.random.choice(self.state.instance.elements["Call"])
        for (_, keys), task in self.state.get(event.node, TASKS).items():
            wanted = Event("delayed", event.node, task.label, (*keys, *task.arguments))
            if event.kind == "crash" or wanted == event._replace(kind="delayed"):
                actions = [a for a in self.calls if a.trigger.request.endswith(".delayed")]
                for step in self._enabled(actions)[wanted]:
                    if self.values.choices(step, "call", Type("opaque", "Call")) == [identity]:
                        self._take(step)
                        break
        return identity

    def _step(self) -> bool:
        """Compare the successors for one event, and take one. Return whether the walk goes on."""
        if (chosen := self._choose()) is None:
            return True
        event, steps = chosen
        self.taken.append(event)
        identity = self._delay(event) if steps and event.node >= 0 else None
        ours = list(self._successors(event, identity))
        if any(isinstance(one, Failed) for one in ours) != any(map(self._fails, steps)):
            if not steps and self.state.variables[SHARED].get("Id.used"):
                return False  # the model's step may lack a fresh value that comes after the failure
            raise Disagreement(f"only one side fails an assertion: {ours}")
        now, values = self.states[-1], self.values
        before = values.of_model(now)
        mine = [(s, values.of_interpreter(s)) for s in ours if isinstance(s, State)]
        theirs = []
        for step in steps:
            if self._fails(step):
                names = self.engine.assertions(step.action)
                trace = Trace((*self.states, now), (*self.steps, step))
                self.false.setdefault(next(iter(names)) if len(names) == 1 else "", trace)
                continue
            after = self.engine.apply(step.action, now, step.arguments)
            theirs.append((step, values.of_model(after), values.emitted(step, now)))
        pairs = [
            (state, step)
            for state, seen in mine
            for step, found, history in theirs
            if not differences(seen, found) and history == emitted(state)
        ]
        for state, seen in mine:
            if all(state is not other for other, _ in pairs):
                if not differences(seen, before) and self._is_idle(state, event):
                    self.state = state if event.kind == "lands" else self.state
                    continue
                why = [differences(seen, found) or history for _, found, history in theirs]
                raise Disagreement(f"the model lacks a step: {why}, {emitted(state)}")
        for step, found, history in theirs:
            if all(step is not other for _, other in pairs):
                why = [differences(seen, found) or emitted(s) for s, seen in mine]
                raise Disagreement(f"the interpreter lacks {step.action.name}: {why}, {history}")
        if not pairs:
            self.taken = self.taken[: None if event.kind == "lands" else -1]
            return identity is None
        _, step = self.random.choice(pairs)
        # Where the comparison cannot tell states apart, the model's choices do.
        values.trace = Trace((now, now), (step,))
        fitting = [s for s, other in pairs if other is step]
        if any(not one.is_like(fitting[0]) for one in fitting):
            fitting = [
                s for s in self._guided(event, step, identity) if any(map(s.is_like, fitting))
            ]
        if not fitting or any(not one.is_like(fitting[0]) for one in fitting):
            self.counts["walks that end in an ambiguous state"] += 1
            return False
        self.state = fitting[0]
        self._take(step)
        self.counts[f"steps compared: {event.kind}"] += 1
        self._claims()
        return True

    def _guided(self, event: Event, step: Step, identity: int | None) -> Iterator[State]:
        def given(word: str, type_: Type) -> list[Any]:
            if word in ("lost", "call") and identity is not None:
                return [identity if word == "call" else False]
            return self.values.choices(step, word, type_)

        outcomes = _outcomes(self.machine, self.state, self.values.steps(0)[0], given)
        return (one for one in outcomes if isinstance(one, State))

    def _is_idle(self, state: State, event: Event) -> bool:
        """Whether a step that changes no variable does nothing else either."""
        parts = ((node, part) for node in self.nodes for part in (TASKS, PHASE))
        timed = event.kind == "timeout" and self.model.clocks is not None
        return not (timed or emitted(state)) and all(
            state.get(*p) == self.state.get(*p) for p in parts
        )

    def _claims(self) -> None:
        now = self.states[-1]
        for claim in self.claims:
            # The model has no claim for an outline whose awaits no path reaches.
            is_dead = "while waiting" in claim.name and claim.name not in self.engine.properties
            holds = is_dead or bool(self.engine.properties[claim.name](now))
            if claim.holds(self.state) != holds:
                raise Disagreement(f"{claim.name} is {holds} in the model")
            if not holds and claim.name not in self.false:
                self.false[claim.name] = Trace(tuple(self.states), tuple(self.steps))


_NAMES = ("request", "message", "timer")
_KINDS = {
    system.Requested: "request",
    system.Received: "message",
    system.TimedOut: "timeout",
    system.Started: "start",
    system.Recovered: "recover",
    system.Crashed: "crash",
    system.Ticked: "tick",
}
