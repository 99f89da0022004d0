"""Sequential objects: each handler becomes an action over the object's own symbols.

These actions are no steps of the protocol. Model checking composes them, and the checker of
recorded histories evaluates them. The marks have become ghost code before (see
`linearization_points`).
"""

import dataclasses
from collections.abc import Iterator

from msgspec.structs import replace

from accordant.lower.actions.events import bind_fields
from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.actions.limits import too_large
from accordant.lower.actions.sharing import NeedsSharing
from accordant.lower.claims.linearization_points import Marks, as_ghost_code, ghost_of, lemma_name
from accordant.lower.state.defaults import initial_value
from accordant.lower.state.storage import Storage, store
from accordant.lower.state.updates import define
from accordant.lower.terms.values import Names
from accordant.model.layout import VariableLayout, symbols_in
from accordant.model.objects import Stage
from accordant.model.system import Action, Linearizability, Model, Requested, Update
from accordant.model.term import BOOL, TRUE, conjunction
from accordant.typecheck.tree import checked


def with_objects(storage: Storage, protocol: checked.Protocol, model: Model) -> Model:
    """Return the model with its claims of linearizability, which take over their properties."""
    if not protocol.linearizables:
        return model
    claims = tuple(_claim(storage, protocol, claim, model) for claim in protocol.linearizables)
    taken = {name for claim in claims for name in (claim.name, lemma_name(claim.name))}
    properties = tuple(p for p in model.properties if p.name not in taken)
    return replace(model, properties=properties, linearizabilities=claims)


def _claim(
    storage: Storage, protocol: checked.Protocol, claim: checked.Linearizable, model: Model
) -> Linearizability:
    (object_,) = (one for one in protocol.objects if one.type == claim.object)
    variables = [ghost_of(variable) for variable in object_.variables]
    layouts = [_layout(storage, variable) for variable in variables]
    constants = [variable for variable in storage.ghosts.variables if variable.kind == "const"]
    alone = dataclasses.replace(
        storage, ghosts=replace(storage.ghosts, variables=(*constants, *layouts))
    )
    initial: list[Update] = []
    for variable, layout in zip(variables, layouts, strict=True):
        names = Names()
        value = initial_value(alone, variable, names)
        initial += (Update(*parts) for parts in define(layout.stored, (), value, names))
    handlers = as_ghost_code(object_.handlers, object_)
    properties = {property_.name: property_ for property_ in model.properties}
    lemma = properties.get(lemma_name(claim.name))
    return Linearizability(
        name=claim.name,
        object=claim.object.name,
        by=claim.by,
        initial=tuple(initial),
        operations=tuple(_operation(alone, claim.object.name, handler) for handler in handlers),
        outputs=tuple(output.name for output in claim.outputs),
        marks=properties.get(claim.name),
        lemma=lemma,
        stages=() if lemma is None else tuple(_stages(storage, Marks(protocol, claim), claim)),
        span=claim.span,
    )


def _layout(storage: Storage, variable: checked.Variable) -> VariableLayout:
    name = variable.name
    stored = store(f"ghost.{name}", variable.type, (), True, name, "", storage.shapes)
    return VariableLayout(name, "ghost", stored, variable.span)


def _stages(storage: Storage, marks: Marks, claim: checked.Linearizable) -> Iterator[Stage]:
    for variable in marks.ghosts:
        (symbol,) = symbols_in(storage.variable("", variable.name).stored)
        table = next((t for t in marks.tables.values() if t.variable == variable), None)
        if table is None or table.word == "answered":
            yield Stage(symbol)
            continue
        types = (table.key, *(field.type for field in table.fields))
        names = [field.name for field in table.subject.fields]
        position = None if claim.by is None else names.index(claim.by)
        shapes = tuple(map(storage.shapes.of, types))
        yield Stage(symbol, f"{table.word} {table.subject.name}", shapes, position)


def _operation(storage: Storage, object_: str, handler: checked.Handler) -> Action:
    try:
        try:
            return _lowered(storage, object_, handler, sharing=False)
        except NeedsSharing:
            return _lowered(storage, object_, handler, sharing=True)
    except RecursionError:
        raise too_large(handler.span) from None


def _lowered(storage: Storage, object_: str, handler: checked.Handler, sharing: bool) -> Action:
    names, event = Names(), handler.event
    assert isinstance(event, checked.RequestEvent)
    node = names.fresh("self", BOOL)  # an object is no node, and nothing mentions this
    scope = HandlerScope(storage, names, "", node, handler.span, sharing)
    fields, _ = bind_fields(scope, event.request.fields, event.patterns)
    scope.run(handler.body, TRUE)
    defined = [assertion.formula for assertion in scope.obligations.take()]
    return Action(
        name=f"{object_}.{handler.name}",
        role=object_,
        handler=handler.name,
        node=node,
        trigger=Requested(event.request.name, fields),
        choices=tuple(scope.choices),
        contents=tuple(scope.contents),
        parameters=tuple(scope.parameters),
        guard=conjunction((*scope.guard, *defined)),
        updates=tuple(scope.updates()),
        assertions=(),
        span=handler.span,
        fresh=tuple(scope.fresh),
        above=conjunction(scope.above),
        effects=tuple(scope.effects.lowered()),
    )
