"""Executions of the model, in the terms of the interpreter."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import count, product
from typing import cast

from accordant import verdict
from accordant.finite.domains import OTHER, lookup, rank
from accordant.finite.reference import carrier
from accordant.interpreter.machine import Claim, Machine, SpecStep
from accordant.interpreter.proposals import constant_type
from accordant.interpreter.spec import OF_CALLS, Spec
from accordant.interpreter.state import SHARED, Instance
from accordant.interpreter.values import NONE, Map, Type, Value, default
from accordant.model import layout, sorts, system
from accordant.model.term import Sort, Var
from accordant.syntax import tree

_Column = tuple[Value, Sort]


class Reader:
    """Reads one trace."""

    def __init__(self, machine: Machine, model: system.Model, trace: verdict.Trace) -> None:
        self.machine, self.model, self.trace = machine, model, trace
        self.first = trace.states[0]
        self.sorts = {one.sort: one for one in model.sorts}
        self.numbers: dict[str, dict[Value, int]] = {}
        self._calls = {
            getattr(call, kind): (kind, call)
            for call in model.calls
            for kind in (*OF_CALLS, "lands")
        }
        self._public = {one.request: one for one in model.public}
        nodes = count()
        for one in model.sorts:
            if isinstance(one, sorts.RoleSort | sorts.OpaqueSort | sorts.OrderedSort):
                elements = trace.states[-1].carriers[one.sort]
                numbers = nodes if isinstance(one, sorts.RoleSort) else count()
                self.numbers[one.sort.name] = dict(zip(elements, numbers, strict=False))

    def instance(self, truncated: bool) -> Instance:
        """Return the instance; if `truncated`, ordered types have only the trace's values."""
        first, instance = self.first, Instance({}, {SHARED: dict(self.trace.parameters)})
        for spec in self.machine.specs:
            self._configure(spec, instance, truncated)
        for sort, owner in self.model.owners.items():
            owners = (first.functions[owner][value,] for value in first.carriers[sort])
            instance.owners[sort.name] = tuple(self.numbers[owner.result.name][n] for n in owners)
        for bound in self.model.byzantine:
            instance.faulty |= {
                self.numbers[bound.role.name][n] for (n,) in first.relations[bound.faulty]
            }
        instance.clocks = self._clocks(0)
        return instance

    def _configure(self, spec: Spec, instance: Instance, truncated: bool) -> None:
        """Add the elements of a spec's types, and its constants."""
        kinds = ("role", "opaque", *(("ordered", "counter") if truncated else ()))
        for name, declared in spec.declared.items():
            if name in self.numbers and spec.named(name).kind in kinds:
                instance.elements[name] = tuple(self.numbers[name].values())
            elif isinstance(declared, tree.OpaqueDeclaration):
                instance.elements[name] = (0,)
        for role in (self.model.ghosts, *self.model.roles):
            nodes = self.numbers[role.name].items() if role.sort else [(None, SHARED)]
            declarations = spec.roles[role.name].variables if role.sort else spec.declared.values()
            written = {one.name.text: one for one in declarations}
            for element, holder in nodes:
                values = instance.constants.setdefault(holder, {})
                for variable in role.variables:
                    if variable.kind == "const" and variable.name in written:
                        type_ = constant_type(spec, written[variable.name])
                        row = (element,) if role.sort else ()
                        values[variable.name] = self._stored(variable.stored, row, type_)

    def _clocks(self, index: int) -> dict[int, Fraction]:
        if (clocks := self.model.clocks) is None:
            return {}
        return {
            self.numbers[clock.arguments[0].name][node]: Fraction(cast("int", units), clocks.units)
            for clock in clocks.clocks
            for (node,), units in self.trace.states[index].functions[clock].items()
        }

    def require_complete(self, claim: Claim) -> None:
        """Raise `Undecided` if the model asks more of a claim than the interpreter evaluates."""

    # --- values ------------------------------------------------------------------------

    def _flat(self, columns: Iterator[_Column], type_: Type) -> Value:
        """Read a value of a type from the next columns."""
        if type_.kind == "tuple":
            return tuple([self._flat(columns, part) for part in type_.parts])
        value, sort = next(columns)
        declared = self.sorts.get(sort)
        if type_.kind == "union":
            number = [c.name for c in type_.parts].index(value) if type_.name else int(value)
            cases = [self._flat(columns, case) for case in type_.parts]
            return (number, *cases[number])
        if isinstance(declared, sorts.SetSort | sorts.QuorumSort):
            rows = (row[:-1] for row in self.first.relations[declared.member] if row[-1] == value)
            return frozenset(self._row(r, declared.member.arguments, type_.parts[0]) for r in rows)
        if isinstance(declared, sorts.ListSort):
            return tuple(
                self._row(r, layout.leaves(declared.element), type_.parts[0]) for r in value
            )
        if isinstance(declared, sorts.MapSort):
            keys = [self._row(k, layout.leaves(declared.key), type_.parts[0]) for k, _ in value]
            if type_.kind == "set":
                return frozenset(keys)
            values = [self._row(v, declared.value_sorts, type_.parts[1]) for _, v in value]
            return Map(zip(keys, values, strict=True), default(type_.parts[1]))
        return self.numbers[type_.name][value] if type_.name else value

    def _row(self, row: Iterable[Value], columns: Iterable[Sort], type_: Type) -> Value:
        return self._flat(zip(row, columns, strict=False), type_)

    def _stored(self, stored: layout.Stored, row: tuple[Value, ...], type_: Type) -> Value:
        """Read a constant, or its part for the node and keys in `row`."""
        first = self.first
        match stored:
            case layout.StoredProduct(parts):
                return tuple(
                    self._stored(p, row, t) for p, t in zip(parts, type_.parts, strict=True)
                )
            case layout.StoredOption(symbol) | layout.StoredSet(symbol):
                is_set = isinstance(stored, layout.StoredSet)
                inner = type_.parts[0] if is_set else type_.parts[1].parts[0]
                rows = (r[len(row) :] for r in first.relations[symbol] if r[: len(row)] == row)
                found = [self._row(r, symbol.arguments[len(row) :], inner) for r in rows]
                return frozenset(found) if is_set else (1, found[0]) if found else NONE
            case layout.StoredMap(key, value):
                return self._stored_map(layout.leaves(key), value, row, type_)
        symbols = list(layout.symbols_in(stored))
        values = [
            row in first.relations[s]
            if s in first.relations
            else lookup(s, first.functions[s], row)
            for s in symbols
        ]
        return self._row(values, [symbol.result for symbol in symbols], type_)

    def _stored_map(
        self, key: Sequence[Sort], value: layout.Stored, row: tuple[Value, ...], type_: Type
    ) -> Map:
        first = self.first
        tables = [
            first.relations.get(s) or first.functions.get(s, ()) for s in layout.symbols_in(value)
        ]
        used = {r[len(row) : len(row) + len(key)] for table in tables for r in table}
        sparse = [any(one.is_sparse_in(s) for one in layout.symbols_in(value)) for s in key]
        columns = [
            sorted({one[i] for one in used} - {OTHER}, key=rank) if sparse[i] else carrier(first, s)
            for i, s in enumerate(key)
        ]
        entries = [
            (self._row(k, key, type_.parts[0]), self._stored(value, row + k, type_.parts[1]))
            for k in product(*columns)
        ]
        entries.sort(key=lambda entry: entry[1] != default(type_.parts[1]))  # keys can have filler
        other = tuple(OTHER if sparse[i] else column[-1] for i, column in enumerate(columns))
        rest = None if any(sparse) else default(type_.parts[1])
        return Map(
            entries, self._stored(value, row + other, type_.parts[1]) if rest is None else rest
        )

    # --- steps -------------------------------------------------------------------------

    def _given(self, step: verdict.Step, variables: Iterable[Var], type_: Type) -> Value:
        return self._flat(((step.arguments[v], v.sort) for v in variables), type_)

    def _node(self, step: verdict.Step, variable: Var) -> int:
        return self.numbers[variable.sort.name][step.arguments[variable]]

    def choices(self, step: verdict.Step, word: str, type_: Type) -> list[Value]:
        """Return the values of this type that a step of the model chooses in this way."""
        if word == "lost":  # a call that can land has been delayed in a step of its own
            return [True]
        if word == "call":
            fields = getattr(step.action.trigger, "fields", ())
            return [self._field(step, field, type_) for field in fields[:1]]
        found = []
        for choice in step.action.choices:
            if choice.kind != "ask":
                fits = word in ("pick", "min", "max")
            elif choice.name in self.model.fresh_questions:
                fits = word == "fresh" and choice.variables[0].sort.name == type_.name
            else:
                fits = word == f"ask {choice.name}"
            if fits:
                with suppress(LookupError, TypeError, ValueError, StopIteration):  # another type
                    found.append(self._given(step, choice.variables, type_))
        return list(dict.fromkeys(found))

    def steps(self, index: int) -> list[SpecStep]:
        """Return the interpreter's steps for one of the model: several for a forged broadcast."""
        step = self.trace.steps[index]
        action, trigger = step.action, step.action.trigger
        if isinstance(trigger, system.Ticked):
            before, after = self._clocks(index), self._clocks(index + 1)
            gains = (after.get(n, 0) - before.get(n, 0) for n in range(max(after, default=-1) + 1))
            time = Fraction(cast("int", step.arguments[trigger.amount]), 10**6)
            return [SpecStep("tick", arguments=tuple(gains), time=time)]
        peers: list[int | None] = [None]
        match trigger:
            case system.Received(name, sender):
                kind, peers = "message", [self._node(step, sender)]
            case system.Forged(name, role, receiver):
                kind, peers = "forge", [*self.numbers[role.name].values()]
                peers = peers if receiver is None else [self._node(step, receiver)]
            case system.Requested(name, fields) if name in self._calls:
                return [self._call(index, *self._calls[name], fields)]
            case system.Requested(name, fields) if name in self._public:
                return [self._public_call(index, self._public[name], fields)]
            case system.Requested(name):
                kind = "request"
            case system.TimedOut(name):
                kind = "timeout"
            case _:
                words = {system.Started: "start", system.Recovered: "recover"}
                kind, name = words.get(type(trigger), "crash"), ""
        node = self._node(step, action.node)
        return self._events(index, [SpecStep(kind, node, name, (), peer) for peer in peers])

    def _call(
        self, index: int, kind: str, call: system.CallSite, fields: Sequence[system.FieldParameters]
    ) -> SpecStep:
        """Return a step of a call. In the model, the service's steps begin with their caller."""
        step = self.trace.steps[index]
        role, name = (call.service, call.operation) if kind == "lands" else (call.role, call.label)
        node, skipped = step.action.node, {"runs": 1, "delayed": 2}.get(kind, 0)
        if skipped:
            (node,) = fields[skipped - 1].variables
        event = SpecStep(kind, self._node(step, node), name)
        spec = self._spec_of(index, role, event)
        pairs = zip(fields[skipped:], spec.event(role, kind, name).parts, strict=True)
        return event._replace(
            arguments=tuple(self._argument(spec, step, *pair) for pair in pairs),
            handler=None if kind == "lands" else spec.sites[role][name].task.handler,
            old=spec is not self.machine.spec,
        )

    def _public_call(
        self, index: int, public: system.PublicOperation, fields: Sequence[system.FieldParameters]
    ) -> SpecStep:
        step = self.trace.steps[index]
        event = SpecStep("public", self._node(step, step.action.node), public.operation)
        spec = self._spec_of(index, public.service, event)
        pairs = zip(fields, spec.event(public.service, event.kind, event.name).parts, strict=True)
        arguments = tuple(self._argument(spec, step, *pair) for pair in pairs)
        return event._replace(arguments=arguments, old=spec is not self.machine.spec)

    def _spec_of(self, index: int, role: str, event: SpecStep) -> Spec:
        """Return the version in which a step of a call happens."""
        return self.machine.spec

    def _argument(
        self, spec: Spec, step: verdict.Step, field: system.FieldParameters, type_: Type
    ) -> Value:
        return self._field(step, field, type_)

    def _events(self, index: int, events: list[SpecStep]) -> list[SpecStep]:
        """Return the events of a step of the model with their arguments and handler."""
        step, first = self.trace.steps[index], events[0]
        action = step.action
        types = self.machine.spec.event(action.role, first.kind, first.name).parts
        pairs = zip(getattr(action.trigger, "fields", ()), types, strict=True)
        arguments = tuple(self._field(step, *pair) for pair in pairs)
        handlers = self.machine.handlers.get((action.role, first.kind, first.name), [])
        line = None if action.skips or action.span is None else action.span.line
        handler = self._handler(self.machine.spec, action, handlers, first, [line])
        return [event._replace(arguments=arguments, handler=handler) for event in events]

    def _handler(
        self,
        spec: Spec,
        action: system.Action,
        handlers: Sequence[tree.Handler],
        event: SpecStep,
        lines: Sequence[int | None],
    ) -> tree.Handler | None:
        """Return the handler in one of the `lines`, or that of the task which a timeout wakes."""
        if event.kind == "timeout" and event.name in spec.sites.get(action.role, ()):
            return None if action.skips else handlers[0]
        written = [one for one in handlers if one.span.line in lines]
        if len(written) > 1:  # the copies of a handler for several roles
            written = [one for one in written if self._accepts_sender(one, event)]
        found = next(iter(written), None)
        if found is not None and found.event.delay:  # a second action refuses to start `every`
            own = (a for a in self.model.actions if a.span == action.span and not a.raises)
            first = next(a for a in own if a.trigger == action.trigger)
            return found if first.name == action.name else None
        return found

    def _accepts_sender(self, handler: tree.Handler, event: SpecStep) -> bool:
        role = handler.event.sender_role
        return role is None or event.peer in self.numbers[role.text].values()

    def _field(self, step: verdict.Step, field: system.FieldParameters, type_: Type) -> Value:
        if field.present is None:
            return self._given(step, field.variables, type_)
        present = step.arguments[field.present]
        return (1, *self._given(step, field.variables, type_.parts[1])) if present else NONE
