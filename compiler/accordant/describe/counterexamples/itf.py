"""Executions in the Informal Trace Format (ITF) of Apalache and Quint: values as JSON data.

An option is a set of at most one element, as in the TLA+ export. The reader for Python fails on a
tag `None` and on a field `from`.

A state has these variables:

- `Role.x`: a map from each node to its `x`; top-level ghosts and constants have their own names.
- `sent.M`, `requested.R`, `output.O`: a set of records with `fields`, and `sender` and `receiver`,
  or `node`. A broadcast's receiver is the text `every ROLE`. Requests and outputs are there if a
  claim mentions them.
- `accordant::pending`, `accordant::clocks`: the messages in flight on `fifo` and `at most once`
  links; clocks and deadlines, as text.
- `mbt::actionTaken`, `accordant::step`: the action that led to the state, and that step as the
  report prints it.

Nodes, enum members, and opaque and ordered values are strings, with the names of the report. A
union is a variant with its case as the tag. A map with integer or list keys can omit entries that
have the default. A liveness counterexample has a `loop`, unless its values grow with each
repetition.
"""

from collections.abc import Iterable, Iterator
from typing import Any, assert_never, cast

from accordant.describe.counterexamples.clocks import deadlines, readings
from accordant.describe.counterexamples.executions import shown_steps
from accordant.describe.counterexamples.states import Painter, map_keys, value_at
from accordant.finite.domains import Row, Structure, Value, rank
from accordant.finite.reference import set_rows
from accordant.finite.steps import apply
from accordant.model import layout
from accordant.model.sorts import IntegerSort, ListSort, MapSort, SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort
from accordant.verdict import Reachable

type Itf = Any
"""A value, as data for JSON."""


def itf_trace(model: Model, execution: Reachable, source: str) -> dict[str, Itf]:
    """Return an execution of the spec at `source`, with every variable in every state."""
    trace, lasso = execution.trace, execution.endless
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    steps = shown_steps(model, trace, execution)
    actions = ("init", *(trace.steps[one.steps[-1]].action.name for one in steps))
    texts = ("", *(str(one.text) for one in steps))
    passed = [trace.states[0]]
    for one in steps if model.calls else ():  # they may be in another order
        passed.append(passed[-1])
        for step in (trace.steps[index] for index in one.steps):
            passed[-1] = apply(model, step.action, passed[-1], step.arguments)
    states = [
        {
            "#meta": {"index": index},
            "mbt::actionTaken": actions[index],
            "accordant::step": texts[index],
            **dict(_State(painter, state).variables()),
        }
        for index, state in enumerate(passed if model.calls else trace.states)
    ]
    meta = {"generator": "accordant", "format": "ITF", "source": source, "claim": execution.name}
    where = [*painter.elements(trace.states[0]), *(f"{n} = {v}" for n, v in trace.parameters)]
    loop, again = {}, sum(lasso is not None and one.steps[0] < lasso.again for one in steps)
    if lasso is not None and lasso.raised:  # ITF's loop returns to the same state
        where.append(f"the steps after state {again} repeat with greater values")
    elif lasso is not None and lasso.is_excerpt:
        where.append(f"steps like those after state {again} repeat at later times")
    elif lasso is not None:
        loop["loop"] = again
    return {
        "#meta": meta | {"description": "; ".join(where)},
        "vars": [*states[0]][1:],
        "states": states,
        **loop,
    }


class _State:
    def __init__(self, painter: Painter, state: Structure) -> None:
        self._painter, self._state = painter, state
        self._sorts = {declared.sort: declared for declared in painter.model.sorts}

    def variables(self) -> Iterator[tuple[str, Itf]]:
        painter, model, state = self._painter, self._painter.model, self._state
        for role in (*model.roles, model.ghosts):
            for one in role.variables:
                if role.sort is None and one.name in painter.hidden:
                    continue
                if role.sort is None:
                    yield one.name, self._stored(one.stored, ())
                else:
                    entries = [
                        (self._value(role.sort, node), self._stored(one.stored, (node,)))
                        for node in state.carriers[role.sort]
                    ]
                    yield f"{role.name}.{one.name}", _map(entries)
        for verb, signature in painter.signatures():
            if signature.histories:
                rows = ((h, row) for h in signature.histories for row in painter.recorded(h, state))
                records = [self._record(verb, signature, *row) for row in rows]
                yield f"{verb}.{signature.name}", {"#set": records}
        if any(link.pending for link in model.links):
            copies = painter.pending(state)
            records = [_case(copy[0].name, self._record("sent", *copy)) for copy in copies]
            yield "accordant::pending", records
        if model.clocks is not None:
            times = (read(model, state, painter.naming) for read in (readings, deadlines))
            yield "accordant::clocks", _map(pair for pairs in times for pair in pairs)

    def _record(
        self, verb: str, signature: layout.SignatureLayout, history: layout.History, row: Row
    ) -> Itf:
        record = {"sender" if verb == "sent" else "node": self._value(history.sender, row[0])}
        if verb == "sent" and history.receiver is not None:
            record["receiver"] = self._value(history.receiver, row[1])
        elif verb == "sent" and history.broadcast_to is not None:
            record["receiver"] = f"every {history.broadcast_to.name}"
        fields = {}
        for field, some, columns in signature.split(history, row):
            content = [self._flat(field.shape, columns)] if some else []
            fields[field.name] = {"#set": content} if field.optional else content[0]
        return record | {"fields": fields}

    def _stored(self, stored: layout.Stored, prefix: Row) -> Itf:
        state = self._state
        match stored:
            case layout.StoredLeaf(symbol):
                return self._value(symbol.result, value_at(symbol, prefix, state))
            case layout.StoredVariant(symbols, variant):
                return self._flat(variant, tuple(value_at(s, prefix, state) for s in symbols))
            case layout.StoredOption(symbol, shape) | layout.StoredSet(symbol, shape):
                rows = [self._flat(shape, r) for r in self._painter.below(symbol, prefix, state)]
                return {"#set": rows}
            case layout.StoredProduct():
                return _product(stored, [self._stored(part, prefix) for part in stored.parts])
            case layout.StoredMap(key, value):
                keys = map_keys(stored, prefix, state)
                return _map((self._flat(key, k), self._stored(value, prefix + k)) for k in keys)
        assert_never(stored)

    def _flat(self, shape: layout.Flat, row: Iterable[Value]) -> Itf:
        columns = iter(row)
        match shape:
            case layout.Leaf(sort):
                return self._value(sort, next(columns))
            case layout.Product(parts):
                return _product(shape, [self._flat(part, columns) for part in parts])
            case layout.Variant():
                tag = self._value(shape.tag, next(columns))
                cases = [self._flat(case, columns) for case in shape.cases]
                if shape.name is None:
                    return {"#set": cases if tag else []}
                return _case(tag, cases[shape.labels.index(tag)])
        assert_never(shape)

    def _value(self, sort: Sort, value: Value) -> Itf:
        if sort == BOOL:
            return bool(value)
        rows = cast(Any, value)
        match declared := self._sorts[sort]:
            case IntegerSort():
                return {"#bigint": str(value)}
            case SetSort():
                rows = sorted(set_rows(declared, self._state, value), key=rank)
                return {"#set": [self._flat(declared.element, row) for row in rows]}
            case ListSort():
                return [self._flat(declared.element, row) for row in rows]
            case MapSort():
                entries = [(self._flat(declared.key, k), v) for k, v in sorted(rows, key=rank)]
                if declared.value is None:
                    return {"#set": [key for key, _ in entries]}
                return _map((key, self._flat(declared.value, row)) for key, row in entries)
            case _:
                return self._painter.naming(sort, value)


def _product(shape: layout.Product | layout.StoredProduct, parts: list[Itf]) -> Itf:
    return dict(zip(shape.names, parts, strict=True)) if shape.record else {"#tup": parts}


def _map(entries: Iterable[tuple[Itf, Itf]]) -> Itf:
    return {"#map": [list(entry) for entry in entries]}


def _case(tag: str, value: Itf) -> Itf:
    return {"tag": tag, "value": value}
