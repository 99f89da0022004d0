"""Linearizability: the operations of an execution, and the ghosts of linearization points."""

from collections.abc import Callable
from dataclasses import dataclass, field
from math import inf

from accordant.interpreter.scope import Code, Run
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import Activation, Frame, State
from accordant.interpreter.values import Type, Undecided, Undefined, Value, join

Row = tuple[Value, ...]


@dataclass(slots=True)
class Operation:
    """A request and its answer, each as a name and fields, and the steps in which they happened."""

    request: Row
    invoked: int
    answer: Row | None = None
    answered: float = inf


@dataclass(slots=True)
class Claim:
    """A `linearizable` property. `handlers` are the object's, by request; `reads` assign nothing.

    `initial` has the object's first variables. An operation's *key* is its identifier or its node.
    """

    spec: Spec
    name: str
    object: str
    by: str | None
    outputs: list[str]
    initial: Callable[[State], dict[str, Value]]
    handlers: dict[str, Run] = field(default_factory=dict)
    reads: set[str] = field(default_factory=set)

    def key(self, name: str, row: Row) -> Value:
        """Return the key of a request or output."""
        return row[0] if self.by is None else row[2 + self.spec.named(name).labels.index(self.by)]

    def key_type(self) -> Type | None:
        """Return the type of the identifiers, if there are any."""
        fields = self.spec.named(next(iter(self.handlers)))
        return None if self.by is None else fields.parts[fields.labels.index(self.by)]

    def apply(self, state: State, variables: dict[str, Value], request: Row) -> tuple[Value, Row]:
        """Return the object's variables after a request, and its answer."""
        own = state.successor()
        own.variables[self.object] = variables
        activation = Activation((None, None, *request[1:]), lambda _, __, options: options[0])
        try:
            self.handlers[request[0]](Frame(own, self.object, {}, activation))
        except Undefined:
            raise Undecided(f"{self.object} evaluates an undefined value") from None
        return own.variables[self.object], own.events["result", ""][-1].row

    def forget(self, state: State, kind: str, key: Value, but: Row = ()) -> None:
        """Remove the rows of a key from `invoked` or `linearized`."""
        for name in self.handlers if kind == "invoked" else self.outputs:
            state.events[kind, name] = tuple(
                event
                for event in state.events.get((kind, name), ())
                if self.key(name, event.row) != key or (name, *event.row[2:]) == but
            )

    def earlier(self, state: State, name: str, row: Row) -> set[Row]:
        """Return the accepted requests that have the identifier of this one."""
        return {
            (other, *event.row[2:])
            for other in self.handlers
            for event in state.events.get(("requested", other), ())
            if self.by is not None and self.key(other, event.row) == self.key(name, row)
        }

    def holds(self, state: State) -> bool:
        """Whether the history so far is linearizable."""
        history = [
            (event.step, kind == "output", name, event.row)
            for kind, names in (("requested", self.handlers), ("output", self.outputs))
            for name in names
            for event in state.events.get((kind, name), ())
            if kind == "requested" or event.row[0] not in state.instance.faulty
        ]
        operations: list[Operation] = []
        latest: dict[Value, Operation] = {}
        for step, is_output, name, row in sorted(history, key=lambda entry: entry[:2]):
            key, said = self.key(name, row), (name, *row[2:])
            if not is_output:
                if self.by is None or key not in latest:
                    latest[key] = Operation(said, step)
                    operations.append(latest[key])
            elif key not in latest or latest[key].answer not in (None, said):
                return False
            elif latest[key].answer is None:
                latest[key].answer, latest[key].answered = said, step
        wanted = [o for o in operations if o.answer or o.request[0] not in self.reads]
        return self._orders(state, self.initial(state), wanted, set())

    def _orders(
        self, state: State, variables: dict[str, Value], rest: list[Operation], seen: set[Row]
    ) -> bool:
        """Whether the object can answer the `rest` in an order that respects real time."""
        first_answer = min((operation.answered for operation in rest), default=inf)
        situation = (tuple(variables.values()), tuple(map(id, rest)))
        if first_answer == inf or situation in seen:
            return first_answer == inf
        seen.add(situation)
        for operation in sorted(rest, key=lambda one: one.answered):
            if operation.invoked <= first_answer:
                after, answer = self.apply(state, variables, operation.request)
                others = [other for other in rest if other is not operation]
                if operation.answer in (None, answer) and self._orders(state, after, others, seen):
                    return True
        return False


def claims(spec: Spec) -> list[Claim]:
    """Return the `linearizable` properties of a spec."""
    return list(spec.compiled.get(Claim, ()))


def request(spec: Spec, state: State, name: str, row: Row) -> bool:
    """Record a request. Return whether clients can make it: they do not reuse an identifier."""
    for claim in claims(spec):
        if name in claim.handlers:
            earlier = claim.earlier(state, name, row)
            if earlier - {(name, *row[2:])}:
                return False
            if claim.by is None:
                claim.forget(state, "invoked", row[0])
                claim.forget(state, "linearized", row[0])
            if not earlier:
                state.record("invoked", name, row)
    state.record("requested", name, row)
    return True


def output(spec: Spec, state: State, name: str, row: Row) -> None:
    """Record an output. Without identifiers, an answer ends the node's operation."""
    state.record("output", name, row)
    for claim in claims(spec):
        if name in claim.outputs and claim.by is None and row[0] not in state.instance.faulty:
            claim.forget(state, "invoked", row[0])
            claim.forget(state, "linearized", row[0], but=(name, *row[2:]))


def mark(spec: Spec, frame: Frame, operation: Code | None) -> None:
    """Run `linearize`: apply an operation to the ghost object, if it is invoked.

    In a parallel loop it applies only a read.
    """
    assert frame.activation is not None
    state, row = frame.state, frame.activation.row
    for claim in () if state.mixed else claims(spec):
        if operation is not None:
            wanted = claim.key_type()
            fits = join(wanted, operation.type) if wanted else operation.type.kind == "role"
            key = operation.run(frame) if fits else None
        elif claim.by is None:
            key = frame.sender
        else:
            handled = frame.activation.request
            key = claim.key(handled, row) if handled in claim.handlers else None
        for name in claim.handlers:
            if frame.activation.parallel and name not in claim.reads:
                continue
            for invoked in state.events.get(("invoked", name), ()):
                if claim.key(name, invoked.row) == key:
                    variables, asked = state.variables[claim.object], (name, *invoked.row[2:])
                    state.variables[claim.object], answer = claim.apply(state, variables, asked)
                    result = (invoked.row[0], None, *answer[1:])
                    if claim.key(answer[0], result) == key:
                        state.record("linearized", answer[0], result)
                    if name not in claim.reads:
                        claim.forget(state, "invoked", key)
