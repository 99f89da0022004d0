"""Runs the real code on a concrete input, and compares what it does with what the model allows.

Nothing of the symbolic execution of the code is used here, so a difference that is reported does
not rest on it.
"""

import itertools
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from operator import itemgetter
from types import ModuleType
from typing import Any, Final

from accordant.validation import algebra, logic
from accordant.validation.actions import Handler
from accordant.validation.differences.concrete import (
    Objects,
    Refused,
    Total,
    bounded,
    held,
    shown,
    within,
)
from accordant.validation.differences.store import Layout
from accordant.validation.differences.witness import Inexact, Input
from accordant.validation.durability import Durability
from accordant.validation.events import WRAPPERS, Event, Vocabulary
from accordant.validation.indexing.concrete_index import ConcreteIndex
from accordant.validation.indexing.indexes import ATTRIBUTE
from accordant.validation.logic import NODE, Term, both, negate
from accordant.validation.python.nodes import Node
from accordant.validation.python.source import Unsupported
from accordant.validation.result import Difference
from accordant.validation.semantics import Semantics
from accordant.validation.types import MapType, Type
from accordant.validation.values import Atom, Map, Value, substituted
from accordant.validation.world import Variable, depth_of

_OPTIONS: Final = 200
"""With more possible picks than this, a difference is not confirmed."""

type _Choose = Callable[[list[Any]], Any]
"""Which of the allowed elements an index returns."""


class _Writes:
    """Stands among the model's effects for the writes, whose form is the code's choice."""

    def __repr__(self) -> str:
        return "Persist(…)"


class Confirmation:
    """Looks for differences in the class of one role."""

    def __init__(
        self,
        module: ModuleType,
        semantics: Semantics,
        vocabulary: Vocabulary,
        durability: Durability,
        node: Node,
    ) -> None:
        self.module, self.semantics, self.vocabulary = module, semantics, vocabulary
        self.durability, self.node = durability, node

    def step(
        self,
        event: Event,
        handlers: Sequence[Handler],
        direct: bool,
        given: Input,
        indexed: bool = False,
    ) -> Difference | None:
        """Return how a step differs from the model's, if it does."""

        def step(choose: _Choose | None) -> Difference | None:
            return _trying(lambda: Trial(self, given).step(event, handlers, direct, choose))

        if not indexed:
            return step(None)
        return step(itemgetter(0)) or step(itemgetter(-1))

    def constructor(
        self, expected: Mapping[str, Value], stored: Mapping[str, Term], given: Input
    ) -> Difference | None:
        """Return how a new node differs from the model's, given which variables are stored."""
        return _trying(lambda: Trial(self, given).constructor(expected, stored))


def _trying(run: Callable[[], Difference | None]) -> Difference | None:
    try:
        return run()
    except Inexact, Refused, Unsupported:
        return None


def _outcome(run: Callable[[], Any]) -> tuple[Any, str]:
    """Run code of the module; return its result, or else what it raises."""
    try:
        with bounded():
            return run(), ""
    except Exception as error:  # whatever it is, it is the code's behaviour
        return None, f"raises {type(error).__name__}" + (f": {error}" if str(error) else "")


def _prepared(run: Callable[[], Any]) -> Any:
    """Run code of the module that has to succeed before anything can be compared."""
    found, error = _outcome(run)
    if error:
        raise Refused
    return found


class Trial:
    """One concrete input, as objects of the module."""

    def __init__(self, of: Confirmation, given: Input) -> None:
        self._of, self._given, self._world = of, given, of.semantics.world
        self._module = of.module
        self._objects = objects = Objects(given, self._module, self._world.schema.source)
        self._id = objects.real(self._world.id)
        self._cluster = self._make_cluster()
        variables = self._world.variables
        self._constants = {n: self._constant(v) for n, v in variables.items() if v.kind == "const"}
        self._layouts = {
            name: Layout(name, variable.type, objects.real(of.semantics.absent[name]))
            for name, variable in variables.items()
            if name not in self._constants
        }
        self.before = {
            name: layout.places(objects.real(variables[name].value))
            for name, layout in self._layouts.items()
        }

    def _make_cluster(self) -> Any:
        world, real = self._world, self._objects.real
        given = {name: real(Atom(value)) for name, value in world.parameters.items()}
        for role, first in world.schema.first.items():
            node = logic.fresh(NODE)
            rows = self._given.rows((node,), world.is_node(role, node))
            given[role] = tuple(dict.fromkeys((real(first), *(real(Atom(r[node])) for r in rows))))
        given |= {name: self._constant(constant) for name, constant in world.shared.items()}
        cluster = object.__new__(self._module.Cluster)
        for name, field in self._of.node.cluster_fields():
            object.__setattr__(cluster, field, given[name])
        return cluster

    def _constant(self, constant: Variable) -> Any:
        def at(value: Value, type_: Type, keys: Sequence[Any]) -> Any:
            for key in keys:
                assert isinstance(value, Map)
                assert isinstance(type_, MapType)
                own = self._objects.symbolic(key, type_.key)
                value, type_ = algebra.entry(value, own), type_.value
            if depth_of(type_):
                return Total(lambda key: at(value, type_, (key,)))
            return self._objects.real(value)

        whole = self._of.semantics.constant(constant)
        if constant is self._world.shared.get(constant.name) and depth_of(constant.type) > 1:
            return Total(lambda keys: at(whole, constant.type, keys))
        return at(whole, constant.type, ())

    def _construct(self, writes: Sequence[Any]) -> Any:
        attributes = self._of.node.attributes
        later = {n: value for n, value in self._constants.items() if isinstance(value, Total)}
        given: dict[str, Any] = {
            attributes[n]: {} if n in later else v for n, v in self._constants.items()
        }
        node = getattr(self._module, self._of.node.class_.name)(
            self._id, self._cluster, iter(writes), **given
        )
        for name, value in later.items():
            setattr(node, attributes[name], value)
        return node

    def prepared_node(self) -> Any:
        """Return a node in the state before the step."""
        node, of = _prepared(lambda: self._construct(())), self._of.node
        for name in self._layouts:
            value = self._objects.real(self._world.variables[name].value)
            own = [value]
            if name in of.cached:
                own = [list(value), value if self._given.value(of.cached[name]) else None]
            for slot, content in zip(of.slots(name), own, strict=True):
                object.__setattr__(node, slot, content)
        return node

    def _values(self, node: Any) -> dict[str, Any]:
        attributes = self._of.node.attributes
        read = (partial(getattr, node, attributes[name], "unset") for name in self._layouts)
        return dict(zip(self._layouts, map(_prepared, read), strict=True))

    def state(self, node: Any) -> dict[str, str]:
        """Return the variables of a node as text."""
        values = self._values(node)
        self._given.integers.update(v for v in within([*values.values()]) if type(v) is int)
        return {name: self._layouts[name].text_of(value) for name, value in values.items()}

    def expected(self, variables: Mapping[str, Value]) -> dict[str, str]:
        """Return abstract variables as the same text."""
        return {
            n: layout.text(dict(self._places(n, variables[n], ())))
            for n, layout in self._layouts.items()
        }

    def _places(self, name: str, value: Value, keys: tuple[Any, ...]) -> Iterator[tuple[Any, Any]]:
        variable, real = self._world.variables[name], self._objects.real
        if len(keys) == depth_of(variable.type):
            yield keys, real(value)
            return
        assert isinstance(value, Map)
        inner: Value = value
        row, there = list[Term](), logic.TRUE
        for _ in range(depth_of(variable.type) - len(keys)):
            assert isinstance(inner, Map)
            row, there, inner = [*row, *inner.variables], both(there, inner.condition), inner.value
        differs = both(there, negate(algebra.equal(inner, self._of.semantics.absent[name])))
        own = (substituted(algebra.key_of(value), r) for r in self._given.rows(tuple(row), differs))
        for key in {shown(real(key)): key for key in own}.values():
            yield from self._places(name, algebra.entry(value, key), (*keys, real(key)))

    def _difference(
        self, state: Mapping[str, str], event: str, code: Sequence[str], model: Sequence[str]
    ) -> Difference:
        fields = (field for _, field in self._of.node.cluster_fields())
        cluster = ", ".join(f"{field}={shown(getattr(self._cluster, field))}" for field in fields)
        constants = ((name, shown(value)) for name, value in self._constants.items())
        setting = (("id", shown(self._id)), ("cluster", f"Cluster({cluster})"), *constants)
        return Difference(setting, tuple(state.items()), event, tuple(code), tuple(model))

    # --- constructors --------------------------------------------------------------------------

    def constructor(
        self, expected: Mapping[str, Value], stored: Mapping[str, Term]
    ) -> Difference | None:
        """Construct a node from stored writes, in two orders."""
        writes = [
            self._module.Write(name, *row)
            for name, there in stored.items()
            if self._given.value(there)
            for row in self._layouts[name].rows(
                self._objects.real(self._world.variables[name].value)
            )
        ]
        for order in (writes, writes[::-1]):
            node, error = _outcome(partial(self._construct, order))
            state = {} if error else self.state(node)
            due = self.expected(expected)
            problems = [error] if error else self._problems(node, None)
            if problems or state != due:
                names = [name for name in due if state.get(name, due[name]) != due[name]]
                code, model = (
                    [f"{name} = {side[name]}" for name in names] for side in (state, due)
                )
                call = f"{self._of.node.class_.name}(id, cluster, {shown(order)})"
                return self._difference({}, call, code + problems, model or ["a node of its own"])
        return None

    def _problems(self, node: Any, effects: Any) -> list[str]:
        """Return what is wrong with a node and its effects besides their values."""
        values, found = self._values(node), []
        owners: dict[int, str] = {}
        for name, value in (*values.items(), ("an effect", tuple(effects or ()))):
            for part in within(value):
                if type(part) in (set, dict, list) and (id(part) in owners or name not in values):
                    shared = f", which is part of {owners[id(part)]}" if id(part) in owners else ""
                    found.append(f"{name} holds the mutable {shown(part)}{shared}")
                owners.setdefault(id(part), name)
        kept = {"id": self._id, "cluster": self._cluster}
        kept |= {self._of.node.attributes[name]: value for name, value in self._constants.items()}
        for slot, value in kept.items():
            if (now := shown(getattr(node, slot, "unset"))) != shown(value):
                found.append(f"{slot} = {now}")
        for name in self._of.node.cached:
            items = getattr(node, self._of.node.slots(name)[0], None)
            if not isinstance(items, list) or tuple(items) != values[name]:
                found.append(f"{self._of.node.slots(name)[0]} = {shown(items)}")
        return found

    # --- steps ---------------------------------------------------------------------------------

    def run(self, event: Event, node: Any, direct: bool) -> tuple[str, Any, str]:
        """Take a step; return the call as text, its result, and what it raises."""
        real, given = self._objects.real, self._given
        parts = [real(part) for part in (event.content, event.sender) if part is not None]
        answers = {n: real(one.value) for n, one in event.answers.items() if given.value(one.given)}
        clock = (
            {} if self._world.schema.model.clocks is None else {"now": real(Atom(self._world.now))}
        )
        wrapper = getattr(self._module, WRAPPERS[event.method])
        texts = [
            *map(shown, parts if direct else [wrapper(*parts)]),
            *[shown(answers)] * bool(answers),
        ]
        texts += (f"{name}={value}" for name, value in clock.items())
        call = f"{event.method if direct else 'step'}({', '.join(texts)})"

        def step() -> Any:
            made = [type(parts[0])(*held(parts[0])), *parts[1:]] if parts else []
            if direct:
                return getattr(node, event.method)(*made, answers, **clock)
            return node.step(wrapper(*made), answers, **clock)

        return call, *_outcome(step)

    def _keep_indexes(self, node: Any, choose: _Choose) -> None:
        def rows(name: str) -> list[tuple[Any, ...]]:
            value = getattr(node, self._of.node.attributes[name])
            return list(self._layouts[name].keys(value))

        index = ConcreteIndex(node, self._of.node.service.indexes, rows, choose)
        node.__class__ = type(
            type(node).__name__, (type(node),), {"__slots__": (), ATTRIBUTE: index}
        )

    def step(
        self, event: Event, handlers: Sequence[Handler], direct: bool, choose: _Choose | None = None
    ) -> Difference | None:
        """Take a step, and compare it with each that the model allows; `choose` adds indexes."""
        node = self.prepared_node()
        if choose is not None:
            self._keep_indexes(node, choose)
        before = self.state(node)
        exactly = {name: shown(value) for name, value in self._values(node).items()}
        call, result, error = self.run(event, node, direct)
        if choose is not None:
            call += ", with indexes"
        after = self.state(node)
        self._given.integers.update(v for v in within(result) if type(v) is int)
        effects = result if isinstance(result, list) else []
        problems = [error] if error else self._problems(node, effects)
        problems += self._stored(node, effects) if not problems else []
        model: list[str] | None = None
        for state, due, ordered in self._allowed(event, handlers, effects):
            same = (
                (result is None)
                if due is None
                else isinstance(result, list)
                and (self._groups(effects, ordered) == self._groups(due, ordered))
            )
            if same and state == after and not problems:
                return None
            writes = any(state[name] != before[name] for name in self._of.durability.variables)
            model = model or _lines(before, state, [_Writes(), *(due or ())] if writes else due)
        assert model is not None
        if any(problem.startswith("after a restart") for problem in problems):
            model.append("after a restart, the durable variables have their new values")
        code = _lines(before, after, result)[: -1 if error else None]
        return self._difference(exactly, call, code + problems, model)

    def _allowed(
        self, event: Event, handlers: Sequence[Handler], effects: Sequence[Any]
    ) -> Iterator[tuple[dict[str, str], list[Any] | None, bool]]:
        """Yield the model's results, and whether the order of their effects is determined."""
        given, unchanged = self._given, self.expected(self._of.semantics.before)
        rows = {
            handler: list(
                itertools.islice(given.rows(handler.parameters, handler.step.guard), _OPTIONS)
            )
            for handler in handlers
        }
        if any(len(own) == _OPTIONS or (own and h.action.raises) for h, own in rows.items()):
            raise Inexact
        if any(isinstance(effect, self._module.Ask) for effect in effects):
            for key, answer in event.answers.items():
                row, question, valid = algebra.generic(
                    self._of.vocabulary.questions[answer.question]
                )
                due = logic.any_of(handler.asks(question, key, {}) for handler in handlers)
                for own in given.rows(row, both(valid, due, negate(event.answer(key).given))):
                    fields = [self._objects.real(substituted(question, own))]
                    fields += [key] * (key != answer.question)
                    with suppress(TypeError):  # the module's `Ask` has no key
                        yield unchanged, [self._module.Ask(*fields)], True
        taker = next((handler for handler in handlers if rows[handler]), None)
        if taker is None:
            yield unchanged, None, True
            return
        ordered = all(loop.ordered for effect in taker.action.effects for loop in effect.loops)
        steps = [taker.step.at(values) for values in rows[taker]]
        if not all(given.value(step.premises) for step in steps):
            raise Inexact  # the proof excludes this state
        for step in steps:
            yield self.expected(step.variables), list(self._objects.each(step.effects)), ordered

    def _groups(
        self, effects: Sequence[Any], ordered: bool
    ) -> tuple[Counter[str], dict[str, list[str]]]:
        """Return the effects but for the writes: as a multiset, and in order where that matters."""
        fifo = {class_.name for class_ in self._of.vocabulary.fifo if class_ is not None}
        others = [effect for effect in effects if not isinstance(effect, self._module.Persist)]
        sequences: dict[str, list[str]] = {}
        for effect in others if ordered else ():
            if isinstance(effect, self._module.Send) and type(effect.message).__name__ not in fifo:
                continue
            subject = getattr(effect, "timer", None) or getattr(effect, "receiver", None)
            sequences.setdefault(shown(subject), []).append(shown(effect))
        return Counter(map(shown, others)), sequences

    def _stored(self, node: Any, effects: Sequence[Any]) -> list[str]:
        """Return what a store would lose or get wrong."""
        persists = [one for one in effects if isinstance(one, self._module.Persist)]
        if persists and (len(persists) > 1 or persists[0] is not effects[0]):
            return ["`Persist` is not the first effect"]
        writes = list(held(persists[0].writes)) if persists else []
        durable, state = self._of.durability.variables, self.state(node)
        strays = [
            w
            for w in writes
            if not isinstance(w, self._module.Write) or shown(w.variable)[1:-1] not in durable
        ]
        found = [f"{shown(write)} is no write of a durable variable" for write in strays]
        for name in durable if not strays else ():
            own = [write for write in writes if write.variable == name]
            layout = self._layouts[name]
            texts = (layout.after(self.before[name], own, compacts) for compacts in (False, True))
            found += (f"after a restart, {name} = {text}" for text in {*texts} - {state[name]})
        return sorted(found)


def _lines(before: Mapping[str, str], after: Mapping[str, str], result: Any) -> list[str]:
    """Return the changed variables, and a last line with the result."""
    changed = [f"{name} = {value}" for name, value in after.items() if value != before[name]]
    return [*changed, f"returns {shown(result)}"]
