"""An execution of the model as a schedule for the generated code.

The steps are the same; what differs is the names of elements. Nodes and opaque values keep
theirs. An ordered value has no name in the code: the code makes it where the model picks it. So
the schedule grows step by step, each prefix is run on the code, and what the node then has in
its variables tells which value of the code an element of the model is. Where the model's order
and the code's would differ, the nodes are named the other way round.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice, pairwise, permutations, product
from typing import Any, assert_never, cast

from accordant_runtime.codec import Codec
from accordant_runtime.contract import NANOSECONDS, REAL_TIME, Module
from accordant_runtime.schedule import Schedule, encode_step, loads
from accordant_runtime.shared import SHARED, shared_constants
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.simulation.replay import ReplayError, replay
from accordant_runtime.step import PICKS, picked
from msgspec.structs import replace

from accordant.conformance.actions import field_shape, flat_shape
from accordant.describe.counterexamples.states import map_keys, value_at
from accordant.finite.domains import Row, Structure, Value
from accordant.finite.domains import constants as rigid_constants
from accordant.finite.reference import carrier, set_rows
from accordant.finite.steps import enabled, refused
from accordant.model.clocks import Ticked
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    Variant,
    leaves,
    symbols_in,
)
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, OrderedSort, RoleSort, SetSort
from accordant.model.system import (
    Crashed,
    FieldParameters,
    Forged,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    TimedOut,
)
from accordant.model.term import INT, Sort, Symbol, Var
from accordant.verdict import Step, Trace

Json = Any

_NAMINGS = 720
"""The most ways to name the nodes that are tried. Six nodes of a role have so many."""

_TRIES = 200
"""How many combinations of the picks of services are tried."""


class _DifferentChoice(Exception):
    """The code chooses another value than the model, and this naming does not bridge that."""


def schedule_of(model: Model, trace: Trace, module: Module) -> Schedule | None:
    """Return `trace` as a schedule that `module` can run. It ends where an `assert` fails.

    None if the code never makes the choices of this execution: it picks the least value it
    can make, the model any. The picks of services are found by backtracking.
    """
    for naming in islice(_namings(model, trace.states[0]), _NAMINGS):
        picks: list[int] = []
        for _ in range(_TRIES):
            converter = _Converter(model, trace, module, naming)
            try:
                return converter.convert(picks)
            except _DifferentChoice:
                picks = converter.picks
            while picks and picks[-1] == PICKS - 1:
                picks.pop()
            if not picks:
                break
            picks[-1] += 1
    return None


def constants_of(
    model: Model, state: Structure, module: Module, members: Mapping[str, Sequence[str]]
) -> dict[str, dict[str, Json]]:
    """Return the constants that a state gives to the nodes of each role, by node and name.

    The shared constants are under the key `SHARED`.
    """
    naming = {
        (role.sort, node): name
        for role in model.roles
        if role.sort is not None
        for node, name in zip(state.carriers[role.sort], members[role.sort.name], strict=True)
    }
    converter = _Converter(model, Trace((state,), ()), module, naming)
    shared = converter.shared(state)
    return dict(converter.constants(state)) | ({SHARED: shared} if shared else {})


def _namings(model: Model, start: Structure) -> Iterator[dict[tuple[Sort, Value], str]]:
    """Yield the ways to name nodes: in every order those that own ordered values or are picked.

    The same goes for the nodes and opaque values of a loop that sends on a fifo link, because the
    code iterates a set in the order of their names.
    """
    iterated = {
        pending.symbol.arguments[column]
        for link in model.links
        if link.order == "fifo"
        for pending in link.pending
        for loop in pending.loops
        for column in loop.columns
    }
    picks = (one for action in model.actions for one in action.choices if one.kind == "pick")
    picked = {variable.sort for one in picks for variable in one.variables}
    owners = {owner.result for owner in model.owners.values()} | iterated | picked
    roles = [declaration.sort for declaration in model.sorts_of(RoleSort)]
    roles += [d.sort for d in model.sorts_of(OpaqueSort) if d.sort in iterated]
    orders = [
        islice(permutations(start.carriers[role]), _NAMINGS if role in owners else 1)
        for role in roles
    ]
    for order in product(*orders):
        yield {
            (role, node): str(name)
            for role, names in zip(roles, order, strict=True)
            for node, name in zip(start.carriers[role], names, strict=True)
        }


def _present(shape: Variant, values: Iterator[Value]) -> tuple[str | bool, Flat, Row] | None:
    """Consume the columns of a variant; return its case as `Variant.split` does, or None."""
    tag, *payload = islice(values, len(leaves(shape)))
    return next((case for case in shape.split(payload) if case[0] == tag), None)


class _Converter:
    def __init__(
        self, model: Model, trace: Trace, module: Module, naming: Mapping[tuple[Sort, Value], str]
    ) -> None:
        self.model = model
        self.trace = trace
        self.module = module
        self.codec = Codec(module)
        self.picks: list[int] = []  # of the steps so far in which a service picks
        self.ordered = [sort for sort in model.orders if sort != model.positions]
        self.sets = {d.sort: d for d in model.sorts_of(SetSort)}
        self.lists = {d.sort: d for d in model.sorts_of(ListSort)}
        self.maps = {d.sort: d for d in model.sorts_of(MapSort)}
        self.known: dict[tuple[Sort, Value], Json] = dict(naming)
        start = trace.states[0]
        # The values that clients name and constants have come from outside, in the model's order.
        named = {
            sort
            for request in model.requests
            if not self.codec.types.calls.hides(module.REQUESTS[request.name])
            for field in request.fields
            for sort in self._inside(leaves(field.shape))
        }
        given = {
            sort for s in rigid_constants(model) for sort in self._inside((*s.arguments, s.result))
        }
        for declaration in model.sorts_of(OrderedSort):
            if declaration.sort == model.positions:
                continue
            sort, elements = declaration.sort, start.carriers[declaration.sort]
            zero = module.ORDEREDS[sort.name]
            if declaration.next is not None:
                self.known |= {(sort, element): rank for rank, element in enumerate(elements)}
            elif declaration.owner is None and sort in named | given:
                for rank, element in enumerate(elements):
                    self.known[sort, element] = self.codec.encode(type(zero)(rank))
            elif declaration.owner is not None and sort in given:
                owner = start.functions[declaration.owner]
                for rank, element in enumerate(elements[1:], 1):
                    node = self.known[declaration.owner.result, owner[element,]]
                    self.known[sort, element] = [rank, node]
                self.known[sort, elements[0]] = self.codec.encode(zero)
            else:
                self.known[sort, elements[0]] = self.codec.encode(zero)
        self.signatures: dict[tuple[str, str], list[Flat]] = {
            **{("message", m.name): [f.shape for f in m.fields] for m in model.messages},
            **{("request", r.name): [f.shape for f in r.fields] for r in model.requests},
        }

    def _inside(self, sorts: Sequence[Sort]) -> Iterator[Sort]:
        """Yield sorts, and those of the values that their lists, sets and maps hold."""
        for sort in sorts:
            yield sort
            if (of := self.lists.get(sort) or self.sets.get(sort)) is not None:
                yield from self._inside(leaves(of.element))
            elif (entries := self.maps.get(sort)) is not None:
                yield from self._inside((*leaves(entries.key), *entries.value_sorts))

    def convert(self, picks: Sequence[int]) -> Schedule:
        steps: list[Json] = []
        skipped: set[int] = set()  # the code ignores these, and so does the model
        schedule = self._schedule(steps)
        passed = 0
        for step, (before, after) in zip(
            self.trace.steps, pairwise(self.trace.states), strict=True
        ):
            if isinstance(trigger := step.action.trigger, Ticked):
                passed += cast("int", step.arguments[trigger.amount])
                steps.append({"step": "tick", "clocks": self._clocks(after, passed)})
                schedule = self._schedule(steps)
                continue
            steps.extend(self._step(self._with_earlier_answers(step, before)))
            asked = (
                self.module.REQUESTS[trigger.request] if isinstance(trigger, Requested) else None
            )
            if asked is not None and self.codec.types.calls.picks(asked):
                self.picks.append(next(iter(picks[len(self.picks) :]), 0))
                steps[-1]["pick"] = self.picks[-1]
            schedule = self._schedule(steps)
            try:
                result = replay(self.module, schedule)
            except ReplayError as error:
                raise _DifferentChoice(str(error)) from None
            if self.model.clocks is not None:  # the replay has filled in `now`
                schedule = schedule.with_steps(steps_of(result.records))
                steps = [encode_step(self.codec, taken) for taken in schedule.steps]
            if result.failed is not None:
                return schedule
            if step.action.skips:
                skipped.add(len(steps) - 1)
            if set(result.ignored) != skipped:
                raise _DifferentChoice("a step was ignored")
            node = self._value(step.action.node.sort, step.arguments[step.action.node])
            code = result.nodes[node]
            if code is not None:
                self._learn_from(step, code, after)
                self._check_picks(step, code)
        return schedule

    # --- steps -----------------------------------------------------------------------------

    def _schedule(self, steps: Sequence[Json]) -> Schedule:
        start = self.trace.states[0]
        totals = {
            role.name: [self._value(role.sort, node) for node in start.carriers[role.sort]]
            for role in self.model.roles
            if role.sort is not None
        }
        header: dict[str, Json] = {
            "protocol": self.module.PROTOCOL,
            "spec_sha256": self.module.SPEC_SHA256,
            "cluster": {role: sorted(names) for role, names in totals.items()},
            "parameters": dict(self.trace.parameters),
            "constants": dict(self.constants(start)),
            "shared": self.shared(start),
            "steps": list(steps),
        }
        if self.model.clocks is not None:
            header["clocks"] = self._clocks(start, 0)
        return loads(self.module, json.dumps(header))

    def _clocks(self, state: Structure, passed: int) -> dict[str, int]:
        """Return the readings in nanoseconds. A clock that the model lacks shows real time."""
        layout, readings = self.model.clocks, {}
        assert layout is not None
        for role in self.model.roles:
            assert role.sort is not None
            clock = layout.clock_of(role.sort)
            for node in state.carriers[role.sort]:
                exact = None if clock is None else cast("int", value_at(clock, (node,), state))
                reading = passed if exact is None else exact * NANOSECONDS // layout.units
                readings[self._value(role.sort, node)] = reading
        return readings | ({REAL_TIME: passed} if layout.within else {})

    def shared(self, start: Structure) -> dict[str, Json]:
        """Return the shared constants that the state has, by name."""
        constants, found = shared_constants(self.module), {}
        for variable in self.model.ghosts.variables:
            stored = variable.stored
            known = all(s in start.relations or s in start.functions for s in symbols_in(stored))
            if variable.kind != "const" or not known:
                continue
            if constants[variable.name].arguments:
                entries = self._entries(stored, (), start)
                found[variable.name] = {"entries": [[k if k[1:] else k[0], v] for k, v in entries]}
            else:
                found[variable.name] = self._constant(stored, (), start)
        return found

    def _entries(self, stored: Stored, row: Row, start: Structure) -> Iterator[tuple[Json, Json]]:
        """Yield the arguments and values of a shared function.

        The code and the model fill the gaps among integers differently, so every integer of the
        execution gets an entry.
        """
        if not isinstance(stored, StoredMap):
            yield [], self._constant(stored, row, start)
            return
        keys = dict.fromkeys(map_keys(stored, row, start))
        if INT in (sorts := leaves(stored.key)):
            columns = (self._integers if s == INT else carrier(start, s) for s in sorts)
            keys |= dict.fromkeys(product(*columns))
        for key in keys:
            for rest, value in self._entries(stored.value, (*row, *key), start):
                yield [self._flat(stored.key, iter(key)), *rest], value

    @cached_property
    def _integers(self) -> list[int]:
        """The integers in the arguments of the steps and in the variables."""
        values = [value for step in self.trace.steps for value in step.arguments.values()]
        for state in self.trace.states:
            values += [value for table in state.functions.values() for value in table.values()]
        return sorted({0, *(value for value in values if type(value) is int)})

    def constants(self, start: Structure) -> Iterator[tuple[str, dict[str, Json]]]:
        """Yield the constants of each node that has some, by name."""
        for role in self.model.roles:
            assert role.sort is not None
            constants = [variable for variable in role.variables if variable.kind == "const"]
            for node in start.carriers[role.sort] if constants else ():
                yield (
                    self._value(role.sort, node),
                    {v.name: self._constant(v.stored, (node,), start) for v in constants},
                )

    def _constant(self, stored: Stored, row: Row, state: Structure) -> Json:
        match stored:
            case StoredLeaf(symbol=symbol):
                return self._value(symbol.result, value_at(symbol, row, state))
            case StoredVariant(symbols=symbols, shape=shape):
                return self._flat(shape, (value_at(symbol, row, state) for symbol in symbols))
            case StoredProduct(parts=parts):
                return [self._constant(part, row, state) for part in parts]
            case StoredOption(symbol=symbol, content=content):
                found = self._rows(symbol, row, state)
                return self._flat(content, iter(found[0])) if found else None
            case StoredSet(symbol=symbol, element=element):
                return [self._flat(element, iter(r)) for r in self._rows(symbol, row, state)]
            case StoredMap(key=key, value=value):
                keys = map_keys(stored, row, state)
                return [
                    [self._flat(key, iter(k)), self._constant(value, (*row, *k), state)]
                    for k in keys
                ]
        assert_never(stored)

    @staticmethod
    def _rows(symbol: Symbol, prefix: Row, state: Structure) -> list[Row]:
        width = len(prefix)
        return sorted(
            (row[width:] for row in state.relations[symbol] if row[:width] == prefix), key=repr
        )

    def _with_earlier_answers(self, step: Step, state: Structure) -> Step:
        """Return a step with answers for which the earlier handlers decline, if there are any."""
        actions, action = self.model.actions, step.action
        if action.span is None or action.skips or action not in actions:
            return step
        whole = refused(actions[: actions.index(action)], action)
        if whole.choices == action.choices:
            return step
        whole = replace(whole, name=f"{action.name} after the questions")
        found = next(iter(enabled(self.model, whole, state, step.arguments)), None)
        return step if found is None else Step(whole, found)

    def _step(self, step: Step) -> Iterator[Json]:
        action, arguments = step.action, step.arguments
        node = self._value(action.node.sort, arguments[action.node])
        match action.trigger:
            case Received(message=name, sender=sender, fields=fields):
                layout = self.signatures["message", name]
                data = {
                    "step": "deliver",
                    "from": self._value(sender.sort, arguments[sender]),
                    "to": node,
                    "message": {name: self._fields(layout, fields, arguments)},
                }
            case Requested(request=name, fields=fields):
                layout = self.signatures["request", name]
                data = {
                    "step": "request",
                    "node": node,
                    "request": {name: self._fields(layout, fields, arguments)},
                }
            case TimedOut(timer=name, fields=fields):
                parts = self.codec.types.of_class(self.module.TIMERS[action.role, name]).parts
                values = self._fields(list(map(field_shape, parts, fields)), fields, arguments)
                data = {"step": "timeout", "node": node, "timer": {name: values}}
            case Started():
                data = {"step": "start", "node": node}
            case Recovered():
                data = {"step": "recover", "node": node}
            case Crashed(stops=True):
                yield {"step": "crash", "node": node}
                return
            case Crashed():
                yield {"step": "crash", "node": node}
                data = {"step": "restart", "node": node}
            case Forged(message=name, role=role, receiver=receiver, fields=fields):
                message = {name: self._fields(self.signatures["message", name], fields, arguments)}
                receivers = (
                    self.trace.states[0].carriers[role]
                    if receiver is None
                    else (arguments[receiver],)
                )
                for each in receivers:
                    to = self._value(role, each)
                    yield {"step": "forge", "node": node, "to": to, "message": message}
                return
            case Ticked():
                raise AssertionError("a tick is not a step of a node")
            case _:
                assert_never(action.trigger)
        answers = {
            choice.key: self._answer(choice.name, choice.variables, arguments)
            for choice in action.choices
            if choice.kind == "ask"
        }
        yield data | ({"answers": answers} if answers else {})

    def _fields(
        self,
        shapes: Sequence[Flat],
        fields: Sequence[FieldParameters],
        arguments: Mapping[Var, Value],
    ) -> list[Json]:
        found: list[Json] = []
        for shape, parameters in zip(shapes, fields, strict=True):
            if parameters.present is not None and not arguments[parameters.present]:
                found.append(None)
            else:
                values = iter([arguments[variable] for variable in parameters.variables])
                found.append(self._flat(shape, values))
        return found

    def _answer(self, name: str, variables: Sequence[Var], arguments: Mapping[Var, Value]) -> Json:
        shape = flat_shape(self.codec.types.answers()[name], (v.sort for v in variables))
        return self._flat(shape, (arguments[variable] for variable in variables))

    def _flat(self, shape: Flat, values: Iterator[Value]) -> Json:
        match shape:
            case Leaf(sort=sort):
                return self._value(sort, next(values))
            case Product(parts=parts):
                return [self._flat(part, values) for part in parts]
            case Variant():
                if (present := _present(shape, values)) is None:
                    return None
                label, case, own = present
                content = self._flat(case, iter(own))
                return content if shape.name is None else {label: content}
        assert_never(shape)

    def _value(self, sort: Sort, element: Value) -> Json:
        if (sort, element) in self.known:
            return self.known[sort, element]
        declaration = self.sets.get(sort)
        if declaration is not None:
            rows = set_rows(declaration, self.trace.states[0], element)
            return [self._flat(declaration.element, iter(row)) for row in sorted(rows, key=repr)]
        if sort in self.lists:
            of = self.lists[sort].element
            return [self._flat(of, iter(row)) for row in cast("Sequence[Row]", element)]
        if sort in self.maps:
            key, inner = self.maps[sort].key, self.maps[sort].value
            entry = key if inner is None else Product((key, inner))
            entries = cast("frozenset[tuple[Row, Row]]", element)
            return sorted((self._flat(entry, iter(k + v)) for k, v in entries), key=json.dumps)
        if sort in self.ordered:
            raise _DifferentChoice(f"{element} is not a value that the code has created")
        return element

    # --- what the code chose -----------------------------------------------------------------

    def _learn_from(self, step: Step, code: object, after: Structure) -> None:
        role = next(layout for layout in self.model.roles if layout.name == step.action.role)
        prefix: Row = (step.arguments[step.action.node],)
        attributes: Mapping[str, str] = self.module.ROLES[role.name].VARIABLES
        for variable in role.variables:
            if variable.name in attributes and variable.kind != "const":
                value = getattr(code, attributes[variable.name])
                self._learn(variable.stored, prefix, value, after)
        self._check_order(after)

    def _check_picks(self, step: Step, code: object) -> None:
        """Compare a service's picks with the model's, which has those of other branches too."""
        picks = [choice.variables for choice in step.action.choices if choice.kind == "pick"]
        if picked(code) and all(len(v) == 1 and v[0].sort not in self.ordered for v in picks):
            rest = (self._value(v.sort, step.arguments[v]) for (v,) in picks)
            self._agree(True, all(self.codec.encode(value) in rest for value in picked(code)))

    def _learn(self, stored: Stored, row: Row, value: Any, state: Structure) -> None:
        match stored:
            case StoredLeaf(symbol=symbol):
                self._bind(symbol.result, value_at(symbol, row, state), value)
            case StoredVariant(symbols=symbols, shape=shape):
                self._bind_flat(shape, (value_at(symbol, row, state) for symbol in symbols), value)
            case StoredProduct(parts=parts):
                for part, inner in zip(parts, self._parts(value), strict=True):
                    self._learn(part, row, inner, state)
            case StoredOption(symbol=symbol, content=content):
                rows = self._rows(symbol, row, state)
                self._agree(bool(rows), value is not None)
                if rows:
                    self._bind_flat(content, iter(rows[0]), value)
            case StoredMap(key=Leaf(sort=sort), value=inner_stored):
                entries = {json.dumps(self.codec.encode(k)): v for k, v in value.items()}
                for (element,) in map_keys(stored, row, state):
                    if sort not in self.ordered or (sort, element) in self.known:
                        entry = json.dumps(self._value(sort, element))
                        if entry in entries:
                            self._learn(inner_stored, (*row, element), entries[entry], state)
            case StoredSet(symbol=symbol, element=element):
                # Ordered values in it have been in a variable or message of their own.
                if all(sort not in self.ordered for sort in self._inside(leaves(element))):
                    rows = self._rows(symbol, row, state)
                    elements = [self._flat(element, iter(r)) for r in rows]
                    self._agree(sorted(elements, key=json.dumps), self.codec.encode(value))
            case StoredMap():
                pass  # so have those in a map whose keys have several parts
            case _:
                assert_never(stored)

    def _bind_flat(self, shape: Flat, values: Iterator[Value], value: Any) -> None:
        match shape:
            case Leaf(sort=sort):
                self._bind(sort, next(values), value)
            case Product(parts=parts):
                for part, inner in zip(parts, self._parts(value), strict=True):
                    self._bind_flat(part, values, inner)
            case Variant():
                present = _present(shape, values)
                self._agree(present is None, value is None)
                if present is not None:
                    label, case, own = present
                    if shape.name is not None:
                        self._agree([label], list(self.codec.encode(value)))
                    self._bind_flat(case, iter(own), value)
            case _:
                assert_never(shape)

    @staticmethod
    def _parts(value: Any) -> list[Any]:
        if isinstance(value, tuple):
            return list(value)
        return [getattr(value, name) for name in type(value).__dataclass_fields__]

    def _bind(self, sort: Sort, element: Value, value: Any) -> None:
        if sort in self.lists:
            rows = cast("Sequence[Row]", element)
            self._agree(len(rows), len(value))
            for row, member in zip(rows, value, strict=True):
                self._bind_flat(self.lists[sort].element, iter(row), member)
            return
        encoded = self.codec.encode(value)
        if sort in self.ordered:
            self.known.setdefault((sort, element), encoded)
        self._agree(self._value(sort, element), encoded)

    @staticmethod
    def _agree(model: Json, code: Json) -> None:
        if model != code:
            raise _DifferentChoice(f"{model} in the model is {code} in the code")

    def _check_order(self, state: Structure) -> None:
        for sort in self.ordered:
            carrier = [(sort, element) for element in state.carriers[sort]]
            made = [self.known[key] for key in carrier if key in self.known]
            if any(not a < b for a, b in pairwise(made)):
                raise _DifferentChoice(f"the code orders values of {sort} differently")
