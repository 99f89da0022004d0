"""A handler's messages, outputs and timer operations, and what they do to the running timers.

An action's updates say which messages have ever been sent, but not in which order or how often.
Links, validation and conformance checking need that too. So each statement is also kept as an
`Effect`: `for p in peers: if p != self: send Ping to p` is one effect with the variable `p`, under
the condition `p in peers and p != self`.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.lower.actions.assignments import Loop
from accordant.lower.terms.values import (
    Columns,
    Names,
    OptionValue,
    SetValue,
    SymbolicValue,
    flatten,
)
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.system import Branch, Effect, EffectKind, Elements, TimerLayout, Update
from accordant.model.term import Apply, Sort, Term, Var, conjunction, disjunction, equal, negation


class Effects:
    """Collects the effects of one handler of `node`, in program order."""

    def __init__(self, node: Var, names: Names) -> None:
        self._node = node
        self._names = names
        self._found: list[tuple[Effect, Sequence[SymbolicValue]]] = []
        self.branches: list[Branch] = []

    def add(
        self,
        kind: EffectKind,
        name: str,
        arguments: Sequence[SymbolicValue],
        path: Term,
        loop: Loop,
        receiver: Term | Sort | None = None,
    ) -> Effect:
        """Add a statement that runs in each round of `loop` in which `path` holds.

        Return its effect, as yet without fields.
        """
        rounds = (*loop.variables, *loop.positions)
        condition = conjunction((loop.condition, loop.placed, path))
        effect = Effect(kind, name, rounds, condition, (), receiver, loop.iterations)
        self._found.append((effect, arguments))
        return self._found[-1][0]

    def branch(self, span: Span, outcome: bool, path: Term, loop: Loop) -> None:
        """Note that the condition at `span` has this outcome in the rounds where `path` holds."""
        condition = conjunction((loop.condition, path))
        self.branches.append(Branch(outcome, tuple(loop.variables), condition, span))

    def lowered(self) -> Iterator[Effect]:
        """Yield the effects, as the model has them."""
        for effect, arguments in self._found:
            yield replace(effect, fields=tuple(map(self._field, arguments)))

    def _field(self, value: SymbolicValue) -> Columns | Elements:
        if not isinstance(value, OptionValue | SetValue):
            return flatten(value)
        variables = self._names.for_shape(value.shape)
        has = value.some if isinstance(value, OptionValue) else value.contains
        return Elements(variables, has(variables))

    def timers(self) -> set[str]:
        """Return the names of the timers that the handler arms or disarms."""
        return {effect.name for effect, _ in self._found if effect.kind not in ("send", "output")}

    def arming(
        self, timers: Sequence[TimerLayout], fired: tuple[str, Columns] | None = None
    ) -> Iterator[Update]:
        """Yield how the role's `timers` change. `fired`: the one that fired, and its fields."""
        for timer in timers:
            columns = _columns(timer)
            before: Term = Apply(timer.armed, columns)
            value = before
            if fired is not None and fired[0] == timer.name:
                own = zip(columns, (self._node, *fired[1]), strict=True)
                value = conjunction((value, negation(conjunction(equal(c, v) for c, v in own))))
            for kind, these in self._operations(timer):
                if kind == "disarm":
                    value = conjunction((value, negation(these)))
                else:
                    value = disjunction((value, these))
            if value != before:
                yield Update(timer.armed, columns, value)

    def restarts(self, timers: Sequence[TimerLayout]) -> Iterator[Update]:
        """Yield which of the role's `timers` lose their deadline: by a plain `arm`, or `disarm`."""
        for timer in timers:
            rows = [these for kind, these in self._operations(timer) if kind != "arm if idle"]
            if rows:
                yield Update(timer.armed, _columns(timer), disjunction(rows))

    def _operations(self, timer: TimerLayout) -> Iterator[tuple[EffectKind, Term]]:
        """Yield the operations on a timer, each with the formula for the rows that it affects."""
        for effect, arguments in self._found:
            if effect.name == timer.name and effect.kind not in ("send", "output"):
                row = (self._node, *(column for value in arguments for column in flatten(value)))
                same = [equal(c, value) for c, value in zip(_columns(timer), row, strict=True)]
                yield effect.kind, exists_conjunction(effect.rounds, [*same, effect.condition])


def _columns(timer: TimerLayout) -> tuple[Var, ...]:
    return tuple(Var(f"column {n}", sort) for n, sort in enumerate(timer.armed.arguments))
