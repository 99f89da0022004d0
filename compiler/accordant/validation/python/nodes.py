"""Runs a role's class symbolically: its constructor, and one step from any state.

These are the base case and the step of an induction. A step starts from a newly constructed node
whose variables are replaced by unknown values of their types. That covers every real node only if
no step changes anything else. So `Run.intact` compares all other slots with their values before the
step: code that kept a hidden counter, or left a list's cache stale, would fail there.
"""

import ast
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial

from accordant.validation import algebra, logic
from accordant.validation.algebra import merge
from accordant.validation.durability import Durability
from accordant.validation.events import WRAPPERS, Event, Vocabulary
from accordant.validation.indexing.indexes import declared
from accordant.validation.indexing.searches import SearchingInterpreter, Service
from accordant.validation.logic import BOOL, FALSE, NODE, TRUE, Term
from accordant.validation.python.builtins import Arguments
from accordant.validation.python.interpreter import Interpreter
from accordant.validation.python.library import SharedFunction, Stored
from accordant.validation.python.operations import Table
from accordant.validation.python.paths import Fault, PathEnded
from accordant.validation.python.source import Unsupported, plain
from accordant.validation.semantics import Semantics
from accordant.validation.values import (
    NONE,
    NOTHING,
    UNBOUND,
    Atom,
    Constant,
    Item,
    Loop,
    Map,
    Object,
    Product,
    Reference,
    Set,
    Stream,
    Value,
    is_none,
    without_none,
)
from accordant.validation.world import Variable, abstract, depth_of, entry_type


@dataclass(frozen=True, slots=True)
class Run:
    """What code did, wherever it has none of the `faults`.

    `variables` are Python values. `intact` says that the rest of the node is as it should be.
    `direct` is false if `step` did more than to call the method for the event. `reads_index`
    is whether the code has looked for the runtime's indexes.
    """

    faults: tuple[Fault, ...]
    result: Value
    variables: Mapping[str, Value]
    intact: Term
    choices: tuple[tuple[str, Term, Value], ...] = ()
    direct: bool = True
    reads_index: bool = False


class Node:
    """The class of a role.

    A variable is a slot, or a property over a list and its cache. `cached` says for each such
    property whether the cache is filled before the step.
    """

    def __init__(self, semantics: Semantics, vocabulary: Vocabulary) -> None:
        self._world, self._vocabulary = semantics.world, vocabulary
        self._source = semantics.schema.source
        self.class_ = semantics.schema.named("ROLES", self._world.role.type.name)
        self.attributes: dict[str, str] = plain(self._source.table("VARIABLES", self.class_))
        if self.attributes.keys() != self._world.variables.keys():
            raise Unsupported(f"`{self.class_.name}.VARIABLES` are not the variables of the spec")
        self.cached = {
            name: logic.constant("cached", BOOL)
            for name, attribute in self.attributes.items()
            if attribute in self.class_.getters
        }
        slots = [slot for name in self.attributes for slot in self.slots(name)]
        if len(set(slots)) < len(slots) or not set(slots) <= set(self.class_.slots):
            raise Unsupported(f"the variables of `{self.class_.name}` do not have their own slots")
        self._cluster = self._make_cluster()
        durability = Durability(semantics, vocabulary)
        self.service = Service(declared(self.class_), self.attributes, semantics, durability)
        for name in ("__init__", "step", *WRAPPERS):
            self._check_default(self.class_.methods.get(name), name == "__init__")

    def _check_default(self, method: ast.FunctionDef | None, constructor: bool) -> None:
        """Check that a driver may leave out the stored writes or the answers, if it has none."""
        if method is None:
            return
        defaults = [self._source.constants.get(ast.unparse(d), d) for d in method.args.defaults]
        last = [parameter.arg for parameter in method.args.args[-1:]]
        expected = ["durable", "()"] if constructor else ["answers", "{}"]
        if [*last, *map(ast.unparse, defaults)] != expected:
            raise Unsupported(
                f"the last parameter of `{method.name}` is not what drivers expect", method
            )

    def slots(self, name: str) -> tuple[str, ...]:
        """Return the slot of a variable, or those of a list and its cache."""
        attribute = self.attributes[name]
        if name not in self.cached:
            return (attribute,)
        found = [
            next((s for s in self.class_.slots if s.rstrip("_") == f"_{attribute}_{part}"), "")
            for part in ("items", "whole")
        ]
        return tuple(found)

    def cluster_fields(self) -> Iterator[tuple[str, str]]:
        """Yield the spec's name and the field of `Cluster` of each role, parameter and constant."""
        yield from plain(self._source.table("CLUSTER_FIELDS")).items()
        if self._world.shared:
            yield from plain(self._source.table("SHARED_CONSTANTS")).items()

    def _make_cluster(self) -> Product:
        world, class_ = self._world, self._source.class_of("Cluster")
        given: dict[str, Value] = {name: Atom(value) for name, value in world.parameters.items()}
        for role, first in world.schema.first.items():
            node = logic.fresh(NODE)
            loop = Loop((node,), world.is_node(role, node), (Item(TRUE, Atom(node)),))
            given[role] = Stream((loop,), first=first)
        for name, constant in world.shared.items():
            function = Constant(SharedFunction(partial(_applied, constant)))
            given[name] = function if depth_of(constant.type) else constant.value
        fields = {field: given.get(name, UNBOUND) for name, field in self.cluster_fields()}
        if class_.kind != "record" or fields.keys() != class_.fields.keys() - {"_"}:
            raise Unsupported("the fields of `Cluster` are not those of the spec")
        return Product(tuple(fields.get(field, NONE) for field in class_.fields), class_)

    def _construct(self, interpreter: Interpreter, stored: Stored) -> Reference:
        world = self._world
        constants = {
            self.attributes[name]: variable.value
            for name, variable in world.variables.items()
            if variable.kind == "const"
        }
        given = Arguments.of(world.id, self._cluster, Constant(stored), **constants)
        node = interpreter.call(Constant(self.class_), given)
        assert isinstance(node, Reference)
        return node

    def construct(self, stored: Stored) -> Run:
        """Run the constructor."""

        def run(interpreter: Interpreter) -> Run:
            node = self._construct(interpreter, stored)
            pristine = _object(interpreter, self._construct(interpreter, Stored(())))
            return self._result(interpreter, node, pristine, NONE)

        return self._attempt(run)

    def rebuilt(self, value: Value) -> Run:
        """Run the constructor of a record's class on its fields, with mutable sets and maps."""
        assert isinstance(value, Product)

        def run(interpreter: Interpreter) -> Run:
            fields = (
                interpreter.allocate(replace(part, mutable=True))
                if isinstance(part, Set | Map)
                else part
                for part in value.parts
            )
            made = interpreter.call(Constant(value.class_), Arguments.of(*fields))
            return Run((), interpreter.immutable(made), {}, TRUE)

        return self._attempt(run)

    def step(self, event: Event, direct: bool = False, indexed: bool = False) -> Run:
        """Run `step`, or if `direct` the method for the event; if `indexed`, with the indexes."""
        interpreter, node, rewind = self._in_any_state
        rewind()

        def run(_: Interpreter) -> Run:
            if node is None:
                raise PathEnded
            if indexed:
                interpreter.keep_indexes(node)
            start = _object(interpreter, node)
            parts = [part for part in (event.content, event.sender) if part is not None]
            if isinstance(event.content, Product):
                class_ = Constant(event.content.class_)
                parts[0] = interpreter.call(class_, Arguments.of(*event.content.parts))
            answers = Constant(Table({n: (a.given, a.value) for n, a in event.answers.items()}))
            clock = (
                {} if self._world.schema.model.clocks is None else {"now": Atom(self._world.now)}
            )
            own = Arguments.of(*parts, answers, **clock)
            whole = Arguments.of(
                self._vocabulary.make(WRAPPERS[event.method], *parts), answers, **clock
            )
            interpreter.calls.clear()
            interpreter.choices.clear()
            method = interpreter.attribute(node, event.method if direct else "step")
            result = interpreter.call(method, own if direct else whole)
            passed_on = any(
                (call.name, call.arguments.positional, call.arguments.keywords, call.result)
                == (event.method, own.positional, own.keywords, result)
                and call.before[node.cell] is start
                and call.after == interpreter.heap
                for call in interpreter.calls
            )
            found = self._result(interpreter, node, start, interpreter.snapshot(result))
            return replace(found, direct=direct or passed_on)

        return replace(self._attempt(run, interpreter), reads_index=interpreter.reads_index)

    def in_state(self, values: Mapping[str, Value]) -> tuple[SearchingInterpreter, Reference]:
        """Return an interpreter with a node, some of whose variables have the given values."""
        interpreter, node, rewind = self._in_any_state
        rewind()
        if node is None:
            raise Unsupported("the constructor does not return")
        slots = dict(_object(interpreter, node).slots)
        for name, value in values.items():
            variable = replace(self._world.variables[name], value=value)
            slots.update(zip(self.slots(name), self._represented(variable), strict=True))
        interpreter.heap[node.cell] = Object(self.class_, slots)
        return interpreter, node

    @cached_property
    def _in_any_state(self) -> tuple[SearchingInterpreter, Reference | None, Callable[[], None]]:
        """An interpreter with a node whose variables have any values, and what returns to there.

        All steps start from it, so the constructor runs once and not for each event. Its faults
        are part of that state. There is no node if no path gets through the constructor.
        """
        interpreter = SearchingInterpreter(self.service)

        def prepare() -> Reference:
            node = self._construct(interpreter, Stored(()))
            slots = dict(_object(interpreter, node).slots)
            for name, variable in self._world.variables.items():
                slots.update(zip(self.slots(name), self._represented(variable), strict=True))
            interpreter.heap[node.cell] = Object(self.class_, slots)
            return node

        if (end := interpreter.attempt(TRUE, prepare)) is None:
            return interpreter, None, interpreter.checkpoint()
        assert isinstance(end.value, Reference)
        interpreter.condition = end.condition
        interpreter.heap = dict(end.heap)
        return interpreter, end.value, interpreter.checkpoint()

    def _represented(self, variable: Variable) -> tuple[Value, ...]:
        if variable.name not in self.cached:
            return (variable.value,)
        items = replace(algebra.as_sequence(variable.value), mutable=True)
        return items, merge(self.cached[variable.name], variable.value, NONE)

    def _attempt(self, run: Callable[[Interpreter], Run], used: Interpreter | None = None) -> Run:
        interpreter = used or Interpreter(self._source)
        found: list[Run] = []
        interpreter.attempt(TRUE, lambda: found.append(run(interpreter)))
        before = {name: variable.value for name, variable in self._world.variables.items()}
        last = found[0] if found else Run((), NOTHING, before, TRUE)
        return replace(last, faults=tuple(interpreter.faults), choices=tuple(interpreter.choices))

    def _result(
        self, interpreter: Interpreter, node: Reference, start: Object, result: Value
    ) -> Run:
        """Read the variables as a driver would, and compare the other slots with `start`."""
        slots, variables, intact = dict(_object(interpreter, node).slots), {}, []
        for name, attribute in self.attributes.items():
            own = [slots.pop(slot) for slot in self.slots(name)]
            variables[name] = own[0]
            if name in self.cached:
                variables[name] = value = interpreter.snapshot(
                    interpreter.attribute(node, attribute)
                )
                items = replace(algebra.as_sequence(value), mutable=True)
                intact.append(algebra.equal(own[0], items, exact=True))
                filled = algebra.equal(without_none(own[1]), value, exact=True)
                intact.append(logic.either(is_none(own[1]), filled))
        expected = {**start.slots, "id": self._world.id, "cluster": self._cluster}
        intact += (_same(value, expected[slot]) for slot, value in slots.items())
        return Run((), result, variables, logic.all_of(intact))


def _same(value: Value, expected: Value) -> Term:
    if isinstance(value, Constant) and isinstance(expected, Constant):
        return TRUE if value.value == expected.value else FALSE
    return algebra.equal(value, expected, exact=True)


def _object(interpreter: Interpreter, node: Reference) -> Object:
    found = interpreter.content(node)
    assert isinstance(found, Object)
    return found


def _applied(function: Variable, key: Value) -> Value:
    """Return the value of a shared function; several arguments are a tuple."""
    value = abstract(
        function.value, function.type, algebra.default(entry_type(function.type)) or NOTHING
    )
    depth = depth_of(function.type)
    arguments = key.parts if depth > 1 and isinstance(key, Product) else (key,)
    if len(arguments) != depth:
        raise Unsupported("a shared function is applied to another number of arguments")
    for argument in arguments:
        assert isinstance(value, Map)
        value = algebra.entry(value, argument)
    return value
