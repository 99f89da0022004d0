"""Takes an execution of the model in the interpreter, and compares variables and claims."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence, Set
from fractions import Fraction
from itertools import count, islice
from typing import Any

from accordant.describe.counterexamples.states import map_keys, value_at
from accordant.finite.domains.structure import Row, Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import enabled
from accordant.interpreter import Machine
from accordant.interpreter.machine import Impossible
from accordant.interpreter.machine import SpecStep as Event
from accordant.interpreter.state import CLOCK, SHARED, Instance, State
from accordant.interpreter.statements import Failed
from accordant.interpreter.values import NONE, Undecided
from accordant.lower.terms.context import INDEX
from accordant.model import layout, system
from accordant.model.sorts import EnumSort, ListSort, MapSort, SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort
from accordant.modelcheck.executions.replaying import broken_assertions, chosen
from accordant.pipeline.checks.interpreted_traces import Reader
from accordant.verdict import Step, Trace

_STRICTER = re.compile(r" *(clear|assert|assume|g) ")
"""Lines where the model wants indexes in range that the interpreter does not read: for all keys of
a `clear`, and in formulas, such as the value of the ghost `g`."""


class Disagreement(Exception):
    pass


class Lockstep:
    """For specs with one role, and one handler for each event."""

    def __init__(self, machine: Machine, model: Model, counts: Counter[str]) -> None:
        self.machine, self.model, self.counts = machine, model, counts
        self.claims = list(machine.claims())
        (self.role,) = model.roles

    def compare(self, trace: Trace, false: Sequence[Set[str]]) -> None:
        """`false` has the properties that the evaluator finds false in each state."""
        self.start = start = trace.states[0]
        self.reader = Reader(self.machine, self.model, trace)
        state = self.machine.initial(self._instance())
        if not self._agrees(state, start):
            raise Disagreement(f"the initial states differ: {state.variables}")
        self._claims(state, false[0], {"state"}, 0)
        for fact in self.model.facts:
            claim = next(c for c in self.claims if c.name == fact.name)
            if claim.holds(state) != evaluate(fact.formula, start, {}):
                raise Disagreement(f"the fact {fact.name} differs")
        for number, step in enumerate(trace.steps, 1):
            fails = broken_assertions(trace.states[number - 1], step)
            lines = (a.span for a in step.action.assertions if a.name in fails and INDEX in a.name)
            if any(_STRICTER.match(s.source.text.splitlines()[s.line - 1]) for s in lines):
                raise Undecided("the model is stricter about an index")
            found = list(self._successors(state, step, trace.states[number]))
            if None in found and (fails or self._raises(step, trace.states[number - 1])):
                return
            same = (s for s in found if s and self._agrees(s, trace.states[number]) and not fails)
            if (after := next(same, None)) is None:
                states = [s and s.variables for s in found]
                raise Disagreement(f"step {number} leads to {states}; asserts fail: {fails}")
            state, is_tick = after, isinstance(step.action.trigger, system.Ticked)
            about = {"state"} if is_tick or step.action.skips else {"state", "step"}
            self._claims(state, false[number], about, number, false[number - 1])
            self.counts["steps compared"] += 1

    def _raises(self, step: Step, state: Structure) -> bool:
        """Whether the model also has the step in which code raises before it takes this event."""
        given = chosen(step.action, step.arguments)
        return any(
            any(enabled(self.model, a, state, {v: given[v] for v in a.parameters if v in given}))
            for a in self.model.actions
            if a.raises and a.trigger == step.action.trigger
        )

    def _claims(
        self, state: State, false: Set[str], about: Set[str], number: int, before: Set[str] = set()
    ) -> None:
        for claim in self.claims:
            if claim.about in about and not (claim.about == "step" and claim.name in before):
                try:
                    holds = claim.holds(state)
                except Undecided:
                    self.counts["values of claims undecided"] += 1
                    continue
                self.counts["values of claims compared"] += 1
                if holds == (claim.name in false):
                    raise Disagreement(f"{claim.name} is {holds} in state {number}")

    def _instance(self) -> Instance:
        start, sorts = self.start, (d.sort for d in self.model.sorts if d.atomic)
        elements = {s.name: tuple(range(len(start.carriers[s]))) for s in sorts}
        shared = (v for v in self.model.ghosts.variables if v.kind == "const")
        constants = {v.name: self._stored(v.stored, (), start) for v in shared}
        return Instance(elements, {SHARED: constants}, clocks=self._clocks(start))

    def _clocks(self, state: Structure) -> dict[int, Fraction]:
        clocks = self.model.clocks
        if clocks is None or (clock := clocks.clock_of(self.role.sort)) is None:
            return {}
        nodes = enumerate(state.carriers[self.role.sort])
        return {i: Fraction(value_at(clock, (node,), state), clocks.units) for i, node in nodes}

    def _successors(self, state: State, step: Step, after: Structure) -> Iterator[State | None]:
        """Yield the state after each choice of a `pick`; None where the code fails."""
        event, choices = self._event(state, step, after), 1
        for number in count():
            if number >= choices:
                return

            def choose(word: str, type_: Any, options: Sequence[Any], number: int = number) -> Any:
                nonlocal choices
                # The model's own choice comes first: another can differ only in what it sends.
                taken = self.reader.choices(step, word, type_)
                options = sorted(options, key=lambda option: option not in taken)
                choices = len(options)
                return options[number]

            try:
                yield self.machine.take(state, event, choose)
            except Failed:
                yield None
            except Impossible:
                continue

    def _event(self, state: State, step: Step, after: Structure) -> Event:
        trigger, given = step.action.trigger, step.arguments
        if isinstance(trigger, system.Ticked):
            gains = (now - state.get(node, CLOCK) for node, now in self._clocks(after).items())
            return Event("tick", arguments=tuple(gains))
        node, peer = self._value(self.role.sort, given[step.action.node]), None
        match trigger:
            case system.Received(message=name, sender=sender):
                kind, peer = "message", self._value(sender.sort, given[sender])
            case system.Requested(request=name):
                kind = "request"
            case system.TimedOut(timer=name):
                kind = "timeout"
            case _:
                kind, name = "crash" if isinstance(trigger, system.Crashed) else "recover", ""
        values = []
        for signature in (
            s for s in (*self.model.messages, *self.model.requests) if s.name == name
        ):
            for field, one in zip(signature.fields, trigger.fields, strict=True):
                value = self._flat(field.shape, iter([given[v] for v in one.variables]))
                present = one.present
                values.append(value if present is None else (1, value) if given[present] else NONE)
        event = Event(kind, node, name, tuple(values), peer)
        handlers = () if step.action.skips else self.machine.handlers_for(state, event)
        return event._replace(handler=next(iter(handlers), None))

    # --- the model's values as the interpreter has them -----------------------------------------

    def _agrees(self, state: State, structure: Structure) -> bool:
        nodes = enumerate(structure.carriers[self.role.sort])
        holders = [(SHARED, self.model.ghosts, ()), *((i, self.role, (n,)) for i, n in nodes)]
        return all(
            self._same(variable.stored, row, structure, state.get(holder, variable.name))
            for holder, role, row in holders
            for variable in role.variables
            if variable.name in ("u", "v", "g")
        )

    def _same(self, stored: layout.Stored, row: Row, state: Structure, value: Any) -> bool:
        if not isinstance(stored, layout.StoredMap):
            return self._stored(stored, row, state) == getattr(value, "entries", value)
        keys = {self._flat(stored.key, iter(key)): key for key in map_keys(stored, row, state)}
        return value.entries.keys() <= keys.keys() and all(
            self._same(stored.value, (*row, *key), state, value[own]) for own, key in keys.items()
        )

    def _stored(self, stored: layout.Stored, row: Row, state: Structure) -> Any:
        match stored:
            case layout.StoredLeaf(symbol=symbol):
                return self._value(symbol.result, value_at(symbol, row, state))
            case layout.StoredVariant(symbols=symbols, shape=shape):
                return self._flat(shape, (value_at(symbol, row, state) for symbol in symbols))
            case layout.StoredProduct(parts=parts):
                return tuple(self._stored(part, row, state) for part in parts)
        rows = [r[len(row) :] for r in state.relations[stored.symbol] if r[: len(row)] == row]
        if isinstance(stored, layout.StoredSet):
            return frozenset(self._flat(stored.element, iter(r)) for r in rows)
        return (1, *(self._flat(stored.content, iter(r)) for r in rows)) if rows else NONE

    def _flat(self, shape: layout.Flat, columns: Iterator[Any]) -> Any:
        if isinstance(shape, layout.Leaf):
            return self._value(shape.sort, next(columns))
        if isinstance(shape, layout.Product):
            return tuple(self._flat(part, columns) for part in shape.parts)
        tag, *payload = islice(columns, len(layout.leaves(shape)))
        for number, (label, case, own) in enumerate(shape.split(payload)):
            if label == tag:
                content = self._flat(case, iter(own))
                return (1, content) if shape.name is None else (number, *content)
        return NONE

    def _value(self, sort: Sort, element: Any) -> Any:
        if sort in (BOOL, INT):
            return element
        match self.model.sort(sort.name):
            case EnumSort(elements=members):
                return (members.index(element),)
            case ListSort(element=shape):
                return tuple(self._flat(shape, iter(row)) for row in element)
            case SetSort(element=shape):
                return frozenset(self._flat(shape, iter(row)) for row in element)
            case MapSort(key=key, value=None):
                return frozenset(self._flat(key, iter(k)) for k, _ in element)
            case MapSort(key=key, value=value):
                return {self._flat(key, iter(k)): self._flat(value, iter(v)) for k, v in element}
        return self.start.carriers[sort].index(element)
