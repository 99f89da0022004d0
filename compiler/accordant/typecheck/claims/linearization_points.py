"""Linearization points, and formulas about operations and the state of an object."""

from msgspec.structs import replace

from accordant.diagnostics import Code, Label
from accordant.syntax import tree
from accordant.typecheck.claims import events
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_object
from accordant.typecheck.names.suggestions import listing
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import RoleType, Type


def object_named(place: Context, node: tree.Expression) -> checked.Expression | None:
    """Return the object that stands before a dot, by name or as `self`; None if it is none."""
    if not isinstance(node, tree.NameExpression) or place.scope.find(node.name.text):
        return None
    role, name, declarations = place.role, node.name.text, place.symbols.declarations
    if role is not None and name in place.symbols.variables.get(role.name, {}):
        return None
    if (
        role is not None
        and name in ("self", role.name)
        and is_object(declarations.names[role.name])
    ):
        return checked.SelfNode(role, node.span)
    declaration = declarations.names.get(name)
    if not is_object(declaration):
        return None
    declarations.note(node.name)
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.GHOST_IN_CODE,
            f"`{name}` is an object, and code can't read it",
            node.span,
            "an object is a specification: use it in properties and in assignments to ghosts",
            (Label(declaration.name.span, "declared here"),),
        )
    return checked.SingleNode(RoleType(name, declaration.span), node.span)


def _identifier(claim: checked.Linearizable) -> Type:
    """Return the type of the field after `by`."""
    fields = (field for request in claim.requests for field in request.fields)
    return next((field.type for field in fields if field.name == claim.by), ERROR)


def _roles(claim: checked.Linearizable) -> list[RoleType]:
    """Return the roles whose nodes accept operations."""
    return list(dict.fromkeys(role for request in claim.requests for role in request.roles))


def _has_failed(place: Context) -> bool:
    """Whether a `linearizable` declaration has an error, from which others would follow."""
    properties = place.symbols.declarations.properties.values()
    return sum(p.kind == "linearizable" for p in properties) > len(place.symbols.claims)


def linearize(
    place: Context, node: tree.Linearize, event: checked.Event | None
) -> checked.Statement | None:
    """Return a mark; `event` is that of its handler."""
    claims = place.symbols.claims
    if not claims:
        if not _has_failed(place):
            help_ = "write `linearizable NAME: Object`, for an `object` that specifies the requests"
            message = "`linearize` needs a `linearizable` declaration"
            place.error(Code.BAD_LINEARIZATION, message, node.span, help_)
        return None
    handled = [
        claim
        for claim in claims
        if isinstance(event, checked.RequestEvent) and event.request in claim.requests
    ]
    if node.operation is None:
        return _own(place, node, handled, event)
    hint = _identifier(claims[0]) if len(claims) == 1 and claims[0].by else None
    value = place.infer(node.operation, hint)
    wanted = {c.name: [_identifier(c)] if c.by else list(_roles(c)) for c in claims}
    if broken(value.type) or any(not ts or broken(ts[0]) for ts in wanted.values()):
        return None
    fitting = [claim for claim in claims if value.type in wanted[claim.name]]
    if not fitting:
        claim = (handled or claims)[0]
        place.error(
            Code.BAD_LINEARIZATION,
            f"this should name an operation of `{claim.name}`, but it is of type {value.type}",
            node.operation.span,
            f"give its `{claim.by}`, of type {_identifier(claim)}"
            if claim.by
            else f"give the node that accepted it, of {listing(map(str, _roles(claim)))}; or name "
            "operations by a field, with `by FIELD`",
            (Label(claim.span, "declared here"),),
        )
        return None
    return _mark(place, node, [claim for claim in fitting if claim in handled] or fitting, value)


def _own(
    place: Context,
    node: tree.Linearize,
    handled: list[checked.Linearizable],
    event: checked.Event | None,
) -> checked.Statement | None:
    """Return a bare `linearize`: of the request that is handled, or of this node's operation."""
    assert place.role is not None
    if handled and handled[0].by and isinstance(event, checked.RequestEvent):
        for field, pattern in zip(event.request.fields, event.patterns, strict=False):
            if field.name == handled[0].by and isinstance(pattern, checked.BindPattern):
                return _mark(place, node, handled, checked.Local(pattern.binding, node.span))
    candidates = handled or place.symbols.claims
    own = [claim for claim in candidates if claim.by is None and place.role in _roles(claim)]
    if own:
        return _mark(place, node, own, checked.SelfNode(place.role, node.span))
    claim = candidates[0]
    place.error(
        Code.BAD_LINEARIZATION,
        "`linearize` needs the identifier of the operation here"
        if claim.by
        else f"{place.role} accepts no operation of `{claim.name}`",
        node.span,
        f"write `linearize {claim.by}`, with the `{claim.by}` of its request"
        if claim.by
        else "write `linearize n`, for the node `n` that accepted the request",
        (Label(claim.span, "declared here"),),
    )
    return None


def _mark(
    place: Context,
    node: tree.Linearize,
    claims: list[checked.Linearizable],
    value: checked.Expression,
) -> checked.Statement:
    if len(claims) > 1:
        place.error(
            Code.BAD_LINEARIZATION,
            f"this mark could belong to each of {listing(claim.name for claim in claims)}",
            node.span,
            "identify the operations of each object by a field of its own type, with `by FIELD`",
        )
    return checked.Linearize(claims[0].name, value, node.span)


def with_marks_of_reads(body: tuple[checked.Statement, ...]) -> tuple[checked.Statement, ...]:
    """Return the body of a parallel loop, whose marks know that they are in one."""

    def changed(one: checked.Statement) -> checked.Statement:
        if isinstance(one, checked.Linearize):
            return replace(one, in_loop=True)
        if isinstance(one, checked.Perform):
            return replace(one, body=with_marks_of_reads(one.body))
        if isinstance(one, checked.If):
            branches = tuple(replace(b, body=with_marks_of_reads(b.body)) for b in one.branches)
            return checked.If(branches, with_marks_of_reads(one.otherwise), one.span)
        return one

    has_mark = any(isinstance(one, checked.Linearize) for one in walk.all_statements(body))
    return tuple(map(changed, body)) if has_mark else body


def operation(place: Context, node: tree.SentExpression) -> checked.Expression:
    """Return `invoked R(…) at n` or `linearized O(…) at n`."""
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"code can't see which operations are {node.kind}",
            node.span,
            "only properties and ghosts can; keep what a node needs in a variable",
        )
    symbols = place.symbols
    subject = (
        symbols.request(node.message) if node.kind == "invoked" else symbols.output(node.message)
    )
    if subject is None:
        return failure(node.span)
    event, wildcards = events.event(place, node, subject)
    claim = next((c for c in symbols.claims if subject in (*c.requests, *c.outputs)), None)
    if claim is None:
        if _has_failed(place):
            return failure(node.span)
        return place.error(
            Code.BAD_LINEARIZATION,
            f"`{subject.name}` belongs to no linearizable object",
            node.span,
            f"for its history, write `{'requested' if node.kind == 'invoked' else 'output'} "
            f"{subject.name}(…)`",
        )
    at = event.sender
    if at is not None and claim.by is not None:
        return place.error(
            Code.BAD_LINEARIZATION,
            f"an operation of `{claim.name}` is identified by `{claim.by}`, and has no node",
            at.span,
            f"remove `at {at.span.text}`",
        )
    if at is not None and not broken(at.type) and at.type not in _roles(claim):
        return place.error(
            Code.BAD_LINEARIZATION,
            f"{at.type} accepts no operation of `{claim.name}`",
            at.span,
            f"name a node of {listing(map(str, _roles(claim)))}",
        )
    found = checked.Operation(claim.name, subject, event.arguments, at, node.span)
    return events.for_some(wildcards, found)
