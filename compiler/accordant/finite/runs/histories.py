"""Client histories of a claim of linearizability, and its object as a function on states."""

from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.finite.domains import Row, Structure, Value, first_value
from accordant.finite.steps import Machine, extend, initial_structure
from accordant.model.layout import FieldLayout, Flat
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Linearizability, Model, Requested
from accordant.model.term import BOOL, Var

type Signal = tuple[str, Row]
"""A request or output: its name, and its fields as `Occurrences` yields them."""


@dataclass(slots=True)
class Call:
    """An operation: its request at `node`, and its first answer if it has one."""

    node: Value
    role: str
    request: Signal
    invoked: int
    answer: Signal | None = None
    answered: int | None = None

    @property
    def interval(self) -> tuple[int, int | None]:
        """Its start and end, on a scale on which operations that meet in one step overlap."""
        return 2 * self.invoked, None if self.answered is None else 2 * self.answered + 1


@dataclass(frozen=True, slots=True)
class Stray:
    """An output for no operation, or one that differs from the answer that `call` already has."""

    node: Value
    role: str
    output: Signal
    time: int
    call: Call | None


class History:
    """The operations of one execution, in the order of their requests."""

    def __init__(self, machine: Machine, claim: Linearizability) -> None:
        self.claim = claim
        self.calls: list[Call] = []
        self.strays: list[Stray] = []
        self._machine = machine
        self._requests = claim.requests
        self._current: dict[Hashable, Call] = {}
        model = machine.model
        self._faulty = {byzantine.role: byzantine.faulty for byzantine in model.byzantine}
        self._keys = {
            one.name: index
            for one in (*model.requests, *model.outputs)
            for index, field in enumerate(one.fields)
            if field.name == claim.by
        }

    def record(
        self, action: Action, arguments: Mapping[Var, Value], before: Structure, time: int
    ) -> None:
        """Add the request and the outputs of a step, given the state before it."""
        node, trigger = arguments[action.node], action.trigger
        if isinstance(trigger, Requested) and trigger.request in self._requests:
            request = trigger.request, tuple(_fields(trigger, arguments))
            key = self._key(action, node, request)
            if self.claim.by is None or key not in self._current:
                self._current[key] = Call(node, action.role, request, time)
                self.calls.append(self._current[key])
        faulty = self._faulty.get(action.node.sort)
        if faulty is not None and (node,) in before.relations[faulty]:
            return
        for output in _outputs(self._machine, self.claim, action, arguments, before):
            call = self._current.get(self._key(action, node, output))
            if call is not None and call.answer is None:
                call.answer, call.answered = output, time
            elif call is None or call.answer != output:
                self.strays.append(Stray(node, action.role, output, time, call))

    def _key(self, action: Action, node: Value, signal: Signal) -> Hashable:
        return (action.role, node) if self.claim.by is None else signal[1][self._keys[signal[0]]]


def _fields(trigger: Requested, arguments: Mapping[Var, Value]) -> Iterator[Value]:
    for field in trigger.fields:
        row = tuple(arguments[variable] for variable in field.variables)
        yield row if field.present is None else frozenset([row] if arguments[field.present] else [])


def _outputs(
    machine: Machine,
    claim: Linearizability,
    action: Action,
    arguments: Mapping[Var, Value],
    before: Structure,
) -> Iterator[Signal]:
    for compiled in machine.effects(action):
        effect = compiled.effect
        if effect.kind == "output" and effect.name in claim.outputs:
            values = tuple(arguments[parameter] for parameter in action.parameters)
            yield from ((effect.name, fields) for fields, _ in compiled(before, values))


def signal_text(
    model: Model, signal: Signal, is_request: bool, text: Callable[[Flat, Row], str]
) -> str:
    """Return a request or output as a spec writes it; `text` writes a flat value."""
    layout = next(
        s for s in (model.requests if is_request else model.outputs) if s.name == signal[0]
    )
    parts = [value_text(model, f, v, text) for f, v in zip(layout.fields, signal[1], strict=True)]
    return f"{layout.name}({', '.join(parts)})" if parts else layout.name


def value_text(
    model: Model, field: FieldLayout, value: Value, text: Callable[[Flat, Row], str]
) -> str:
    """Return the value that an effect has for a field."""
    if isinstance(value, tuple):
        return text(field.shape, value)
    assert isinstance(value, frozenset)
    if field.member is None:
        return next((f"some {text(field.shape, row)}" for row in value), "none")
    declaration = model.sort(field.member.arguments[-1].name)
    assert isinstance(declaration, SetSort)
    return f"{{{', '.join(sorted(text(declaration.element, row) for row in value))}}}"


class SequentialObject:
    """The object of a claim over the values of one execution. Its states are numbers.

    It is a `SequentialModel` of `accordant_runtime.history`, whose results are `Signal`s.
    """

    initial = 0

    def __init__(self, model: Model, claim: Linearizability, state: Structure, calls: int) -> None:
        """`state` has all values of the execution, and `calls` is its number of operations."""
        self._own = [update.symbol for update in claim.initial]
        rigid = (symbol for symbol in model.symbols if not symbol.mutable)
        alone = replace(
            model, symbols=(*rigid, *self._own), initial=claim.initial, actions=claim.operations
        )
        fixed = Structure(
            state.carriers,
            {symbol: rows for symbol, rows in state.relations.items() if not symbol.mutable},
            {symbol: rows for symbol, rows in state.functions.items() if not symbol.mutable},
        )
        first = initial_structure(alone, fixed)
        counted = [v.sort for action in claim.operations for v in action.fresh]
        for sort in counted * calls:  # the object may count further than any node did
            first = extend(alone, first, sort, len(first.carriers[sort]))
        self._claim, self._machine, self._actions = claim, Machine(alone), claim.requests
        self._states, self._numbers = [first], {self._content(first): 0}
        self._known: dict[tuple[Hashable, str, Row], tuple[int, Signal | None]] = {}
        self.reads = frozenset(name for name, a in self._actions.items() if not a.updates)

    def part(self, name: str, arguments: Row) -> Hashable:
        """Return the same for all operations: an object is not divided."""
        return None

    def step(self, state: Hashable, name: str, arguments: Row) -> tuple[Hashable, Signal | None]:
        """Return the next state and the output; None where the object's code is not defined."""
        if (state, name, arguments) not in self._known:
            assert isinstance(state, int)
            self._known[state, name, arguments] = self._step(state, self._actions[name], arguments)
        return self._known[state, name, arguments]

    def _step(self, number: int, action: Action, fields: Row) -> tuple[int, Signal | None]:
        assert isinstance(action.trigger, Requested)
        state, known = self._states[number], dict[Var, Value]({action.node: False})
        for field, value in zip(action.trigger.fields, fields, strict=True):
            row = value
            if field.present is not None:
                assert isinstance(value, frozenset)
                known[field.present] = bool(value)
                row = next(iter(value), tuple(_any(state, v) for v in field.variables))
            assert isinstance(row, tuple)
            known.update(zip(field.variables, row, strict=True))
        for arguments in self._machine.enabled(action, state, known):
            output = next(_outputs(self._machine, self._claim, action, arguments, state), None)
            if action.updates:
                after = self._machine.apply(action, state, arguments)
                number = self._numbers.setdefault(self._content(after), len(self._states))
                if number == len(self._states):
                    self._states.append(after)
            return number, output
        return number, None

    def _content(self, state: Structure) -> Hashable:
        return tuple(
            frozenset(state.relations[s] if s.result == BOOL else state.functions[s].items())
            for s in self._own
        )


def _any(state: Structure, variable: Var) -> Value:
    return False if variable.sort == BOOL else first_value(state.carriers, variable.sort)
