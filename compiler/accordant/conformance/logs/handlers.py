"""The model's actions as steps of one node, which read and write only that node's variables.

The search keeps the network itself. Ghosts, `assume` and timer deadlines are removed, and each
reading of a clock becomes an input. Every removal only adds behaviour, so a log that these steps
cannot explain has no execution in the model either. Steps of different nodes then commute.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import NamedTuple

from accordant_runtime.contract import Module
from accordant_runtime.types import Types
from msgspec.structs import replace

from accordant.conformance.actions import event_shapes, trigger_name
from accordant.finite.runs import ghosts
from accordant.model import system
from accordant.model.formulas import forms
from accordant.model.formulas.substitute import substitute
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves, symbols_in
from accordant.model.slicing import without_unused_quorums
from accordant.model.system import Action, Choice, Effect, Elements, Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Equal,
    Number,
    Sort,
    Term,
    Var,
    arithmetic,
    conjunction,
    conjuncts,
    free_variables,
    symbols_of,
)

_KINDS = {
    system.Received: "receive",
    system.Requested: "request",
    system.TimedOut: "timeout",
    system.Started: "start",
    system.Recovered: "restart",
    system.Crashed: "crash",
}
_NOW = Var("clock reading", INT)


def event_of(action: Action) -> tuple[str, str] | None:
    """Return the kind and name of an action's trigger; None for a tick or a forged message."""
    kind = _KINDS.get(type(action.trigger))
    return None if kind is None else (kind, trigger_name(action))


def local_model(model: Model) -> Model:
    """Return the model with local actions, and without the symbols that these do not use."""
    actions = tuple(
        _local(model, action)
        for action in model.actions
        if (event := event_of(action)) is not None
        and not action.raises
        and (not action.skips or event[0] in ("start", "restart"))
    )
    read = {symbol for action in actions for term in _terms(action) for symbol in symbols_of(term)}
    dropped = (ghosts(model) | {s for s in model.symbols if s.is_history}) - read
    return without_unused_quorums(
        replace(
            model,
            actions=actions,
            symbols=tuple(symbol for symbol in model.symbols if symbol not in dropped),
            initial=tuple(update for update in model.initial if update.symbol not in dropped),
            properties=(),
            linearizabilities=(),
        )
    )


def _local(model: Model, action: Action) -> Action:
    assumed, ghost = conjuncts(action.assumption), ghosts(model)

    def is_local(term: Term) -> bool:
        parts = action.unfolded(term)
        return term not in assumed and not (
            any(s.kind in ("sent", "pending", "deadline") for p in parts for s in symbols_of(p))
            or any(v.sort == model.positions for v in free_variables(term))
        )

    own = ("variable", "phase")
    local = replace(
        action,
        guard=conjunction(filter(is_local, conjuncts(action.enabling))),
        updates=tuple(u for u in action.updates if u.symbol.kind in own and u.symbol not in ghost),
        effects=tuple(effect for effect in action.effects if effect.kind in ("send", "output")),
        assumption=TRUE,
        sets=TRUE,
        above=conjunction(filter(is_local, conjuncts(action.above))),
        assertions=(),
        arming=(),
        restarts=(),
    )
    if model.clocks is not None and (clock := model.clocks.clock_of(action.node.sort)):
        exact = arithmetic("*", _NOW, Number(model.clocks.units))
        for old, new in (
            (model.clocks.reading(action.node), _NOW),
            (Apply(clock, (action.node,)), exact),
        ):
            local = _rewritten(local, lambda term, o=old, n=new: forms.replace(term, {o: n}))
        now = Choice("ask", "now", (_NOW,))
        local = replace(local, parameters=(*local.parameters, _NOW), choices=(*local.choices, now))
    used = {action.node}.union(*map(free_variables, _terms(replace(local, contents=()))))
    contents = []
    for content in reversed(local.contents):
        if not used.isdisjoint(content.variables):
            contents.append(content)
            used |= free_variables(content.formula)
    return replace(
        local,
        contents=tuple(reversed(contents)),
        parameters=tuple(v for v in local.parameters if v in used),
        fresh=tuple(v for v in local.fresh if v in used),
    )


def _rewritten(action: Action, change: Callable[..., Term]) -> Action:
    def effect(one: Effect) -> Effect:
        fields = tuple(
            replace(f, formula=change(f.formula)) if isinstance(f, Elements) else (*map(change, f),)
            for f in one.fields
        )
        to = one.receiver
        to = to if to is None or isinstance(to, Sort) else change(to)
        return replace(one, condition=change(one.condition), fields=fields, receiver=to)

    return replace(
        action,
        guard=change(action.guard),
        above=change(action.above),
        contents=tuple(replace(c, formula=change(c.formula)) for c in action.contents),
        updates=tuple(replace(u, value=change(u.value)) for u in action.updates),
        effects=tuple(map(effect, action.effects)),
    )


def _terms(action: Action) -> list[Term]:
    found: list[Term] = []

    def note(term: Term) -> Term:
        found.append(term)
        return term

    _rewritten(action, note)
    return found


class Input(NamedTuple):
    """Parameters that hold one value from outside: part of a field, an answer, or a `pick`."""

    variables: tuple[Var, ...]
    shape: Leaf | Variant


class Handler:
    """A local action, and what the search needs to know about its inputs.

    `copies` says where an input appears unchanged in an effect that every such step has: the
    effect, the field and the column. The guard limits a `stored` input to what the node holds.
    Whether it is enabled depends on the variables in `tests`, and what it does on those in `needs`.
    It `overwrites` others, whatever they were.
    """

    def __init__(self, model: Model, module: Module, types: Types, action: Action) -> None:
        self.action = action
        self.fields = getattr(action.trigger, "fields", ())
        self.sender: Var | None = getattr(action.trigger, "sender", None)
        self.takers = action.takers
        asked = tuple(choice for choice in action.choices if choice.variables != (_NOW,))
        shapes = event_shapes(types, module, replace(action, choices=asked))
        inputs: list[Input] = []
        for field, shape in zip(self.fields, shapes.fields, strict=True):
            if field.present is None:
                inputs += _split(field.variables, shape)
            else:
                inputs.append(Input((field.present, *field.variables), Variant(BOOL, (shape,), ())))
        self.trigger_inputs = tuple(inputs)
        self.answers: list[Input] = []
        for choice in action.choices:
            if choice.kind == "ask":
                shape = shapes.answers[choice.name] if choice in asked else Leaf(INT)
                self.answers += _split(choice.variables, shape)
            else:
                inputs += [Input((v,), Leaf(v.sort)) for v in choice.variables if v in action.fresh]
        used = set(action.parameters)
        self.answers = [one for one in self.answers if not used.isdisjoint(one.variables)]
        self.inputs = [one for one in inputs if not used.isdisjoint(one.variables)] + self.answers
        names = [(effect.kind, effect.name) for effect in action.effects]
        self.emits = frozenset(names)
        self.certain = [e for e in action.effects if e.condition == TRUE and not e.rounds]
        self.copies: dict[Var, list[tuple[Effect, int, int]]] = {}
        for effect in self.certain:
            if names.count((effect.kind, effect.name)) == 1:
                for index, terms in enumerate(effect.fields):
                    for column, term in enumerate(() if isinstance(terms, Elements) else terms):
                        if isinstance(term, Var):
                            self.copies.setdefault(term, []).append((effect, index, column))
        self.stored = _stored(model, action)
        # A crash only resets variables: what it reads of one cannot affect any other.
        read = [action.guard] if isinstance(action.trigger, system.Crashed) else _terms(action)
        self.reads = {symbol for term in read for symbol in symbols_of(term)}
        role = next(role for role in model.roles if role.name == action.role)
        symbols = {variable.name: set(symbols_in(variable.stored)) for variable in role.variables}

        def variables(terms: Iterable[Term]) -> set[str]:
            found = {symbol for term in terms for symbol in symbols_of(term)}
            return {name for name, own in symbols.items() if own & found}

        contents = {v for content in action.contents for v in content.variables}
        direct = contents.isdisjoint(free_variables(action.guard))
        self.tests = variables([action.guard, *(c.formula for c in action.contents if not direct)])
        written = (substitute(u.value, {u.formals[0]: action.node}) for u in action.updates)
        self.needs = variables([*_terms(replace(action, updates=())), *written])
        self.needs |= {n for n, own in symbols.items() if set() < own & action.changed < own}
        self.overwrites = {n for n, own in symbols.items() if own & action.changed} - self.needs

    def precondition(self, known: Collection[Var]) -> Term:
        """Return the part of the guard that mentions only `known` parameters."""
        parts = conjuncts(self.action.guard)
        return conjunction(part for part in parts if free_variables(part) <= set(known))


def _split(variables: tuple[Var, ...], shape: Flat) -> Iterator[Input]:
    if not isinstance(shape, Product):
        yield Input(variables, shape)
        return
    for part in shape.parts:
        width = len(leaves(part))
        yield from _split(variables[:width], part)
        variables = variables[width:]


def _stored(model: Model, action: Action) -> frozenset[Term]:
    """Return the parameters that must equal a variable of the node, or be in one of its sets."""
    empty = {update.symbol for update in model.initial if update.value == FALSE}
    found: set[Term] = set()
    for part in conjuncts(action.guard):
        if isinstance(part, Apply) and part.symbol in empty:
            found.update(part.arguments)
        elif isinstance(part, Equal):
            for one, other in (part.left, part.right), (part.right, part.left):
                if free_variables(other) <= {action.node}:
                    found.add(one)
    atomic = {declaration.sort for declaration in model.sorts if declaration.atomic}
    return frozenset(term for term in found if term.sort in atomic)
