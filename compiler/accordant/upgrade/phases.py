"""The obligations of a full stop, split by phase so that each part is simple.

Every action is in a phase, and has to preserve every property there. An action that needs the stop
to have happened, or not, is simplified with that knowledge, and so are the properties. After the
stop the formulas are then mostly the new version's own, so the cache has unsat cores to try first.
Where they differ in anything, such as a field or a sender of a message, they are other formulas.

Before the stop, the old invariants and the assertions get the old version's own formulas too: their
steps lose the guard that the node is old, which only adds steps, and the symbols are renamed one to
one. The other properties keep that guard.

The last phase also takes every node to be upgraded, since a full stop migrates all nodes before any
runs. A node that migrates later takes no step until then, and its migration touches no other node.
So the run is equivalent to one in which it migrates with the others, and stays down. A node that
had never started is one that first starts in the new version. Roles that `stop` are excepted:
their halted nodes never migrate.
"""

import re
from collections.abc import Callable, Mapping
from typing import Any, cast, get_args

from msgspec import Struct
from msgspec.structs import replace

from accordant.model.formulas.forms import transform
from accordant.model.system import (
    Action,
    Assertion,
    Axiom,
    Content,
    Forged,
    Model,
    Property,
    Update,
)
from accordant.model.term import (
    FALSE,
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    forall,
    negation,
    symbols_of,
)
from accordant.upgrade.composition import Composed
from accordant.upgrade.gates import symbol_of
from accordant.upgrade.result import Version

type Part = tuple[Model, Callable[[str], bool]]
"""Some actions, and which properties, by name, they are to preserve in this form."""


def phases(composed: Composed, model: Model) -> tuple[Model, list[Part]]:
    """Return models that together have the steps of `model`; the first has its initial state."""
    step = composed.steps[-1]
    if step.stopped is None:
        return model, []
    stopped = symbol_of(model.ghosts, step.stopped)
    roles = composed.versions[-1].compiled.protocol.roles
    migrating = {role.type.name for role in roles if not role.stops}
    flags = [symbol_of(role, step.flag) for role in model.roles if role.name in migrating]
    gated = tuple(
        action
        for action in model.actions
        if action.changed.isdisjoint((stopped, *flags))
        and action.name not in composed.upgrade_actions
        and stopped in symbols_of(action.guard)
        and not isinstance(action.trigger, Forged)
    )

    def phase(known: Mapping[Symbol, Term]) -> Model:
        actions = tuple(a for a in _given(gated, known) if not _is_disabled(a))
        return replace(model, actions=actions, properties=_given(model.properties, known))

    change = replace(model, actions=tuple(a for a in model.actions if a not in gated))
    before, after = phase({stopped: FALSE}), phase(dict.fromkeys((stopped, *flags), TRUE))
    old = {lemma.property.name for lemma in composed.lemmas if lemma.origin == "old"}
    layouts = {role.name: role for role in model.roles}

    def of_any_node(action: Action) -> Action:
        is_old = negation(Apply(symbol_of(layouts[action.role], step.flag), (action.node,)))
        return replace(action, guard=conjunction(c for c in conjuncts(action.guard) if c != is_old))

    own = replace(before, actions=tuple(map(of_any_node, before.actions)))
    rest = replace(before, actions=tuple(replace(a, assertions=()) for a in before.actions))
    others = {p.name for p in model.properties} - old
    return change, [
        (after, lambda name: True),
        (_named_as(composed.versions[-2], own), lambda name: name not in others),
        (rest, lambda name: name in others),
    ]


def until_stop(composed: Composed, model: Model) -> Model | None:
    """Return the model in which only migrations follow the last full stop, if there is one.

    No node starts in the new version, since it would take no step. The model has fewer initial
    states and steps, so each of its executions is one of `model`. It is only for searches.
    """
    step = composed.steps[-1]
    if step.stopped is None:
        return None
    axioms = list(model.axioms)
    for role in model.roles:
        if any(variable.name == step.born for variable in role.variables):
            born = symbol_of(role, step.born)
            node = Var("node", born.arguments[0])
            is_old = forall((node,), negation(Apply(born, (node,))))
            axioms.append(Axiom(f"{role.name} starts old", is_old, "assumption"))
    stopped = symbol_of(model.ghosts, step.stopped)
    running = negation(Apply(stopped, ()))
    upgrades = composed.upgrade_actions
    actions = []
    for action in model.actions:
        if action.name in upgrades:
            actions.append(action)
        elif not _is_disabled(_given(action, {stopped: FALSE})):
            actions.append(replace(action, guard=conjunction((running, action.guard))))
    return replace(model, axioms=tuple(axioms), actions=tuple(actions))


def _named_as(version: Version, model: Model) -> Model:
    """Return the model with the names that a version has for its state; the others swap names."""
    swaps: dict[str, str] = {}
    for (_, _, own), name in version.names.items():
        if own != name and own not in swaps and name not in swaps:
            swaps |= {own: name, name: own}
    done: dict[int, Any] = {}

    def visit(part: Any) -> Any:
        if isinstance(part, tuple):
            return tuple(map(visit, part))
        if not isinstance(part, Struct) or not type(part).__module__.startswith("accordant.model"):
            return part
        if id(part) not in done:
            fields = {name: visit(getattr(part, name)) for name in part.__struct_fields__}
            if isinstance(part, Symbol):
                fields["name"] = re.sub(r"\w+", lambda word: swaps.get(word[0], word[0]), part.name)
            done[id(part)] = replace(part, **fields)
        return done[id(part)]

    return cast(Model, visit(model))


def _is_disabled(action: Action) -> bool:
    parts = set(conjuncts(action.guard))
    return action.guard == FALSE or any(negation(part) in parts for part in parts)


def _given[T](part: T, known: Mapping[Symbol, Term]) -> T:
    """Return actions or properties with values in place of some symbols."""
    found: Any = part
    if isinstance(part, tuple):
        found = tuple(_given(one, known) for one in part)
    elif isinstance(part, Action | Assertion | Content | Property | Update):
        found = replace(
            part, **{n: _given(getattr(part, n), known) for n in part.__struct_fields__}
        )
    elif isinstance(part, get_args(Term)):
        found = transform(found, lambda atom: known.get(atom.symbol, atom))
    return cast(T, found)
