"""Sequential objects and `linearizable` declarations; `linearization_points` has the marks.

An object is checked like a single role. It must be a function from its state and a request to a
new state and one output, so most of what a role can do is an error in it.
"""

from collections.abc import Iterator
from typing import Final, cast

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.environment.channels import handling, tellers
from accordant.typecheck.names.declarations import is_object, kind_of
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.suggestions import listing, suggest_or_list
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import agree
from accordant.typecheck.tree.types import RoleType, has_collection
from accordant.typecheck.values.extremes import chooses, is_first

_SEQUENTIAL: Final = "an object only updates its variables and answers with `output`"
_TOTAL: Final = "an object answers every request: use `if`, and report a failure with an output"
_DETERMINISTIC: Final = "an object is deterministic: pass the value as a field of the request"
_FORBIDDEN: Final[dict[type, tuple[str, str]]] = {
    tree.Send: ("send", _SEQUENTIAL),
    tree.Reply: ("reply", _SEQUENTIAL),
    tree.Broadcast: ("broadcast", _SEQUENTIAL),
    tree.Become: ("become", "keep the state in a variable of an enum type"),
    tree.Arm: ("arm", _SEQUENTIAL),
    tree.Disarm: ("disarm", _SEQUENTIAL),
    tree.Require: ("require", _TOTAL),
    tree.Assume: ("assume", _TOTAL),
    tree.Assert: ("assert", "state it as an invariant, which can read the object's variables"),
    tree.Pick: ("pick", _DETERMINISTIC),
    tree.AskExpression: ("ask", _DETERMINISTIC),
    tree.Linearize: ("linearize", "mark the point in the role that implements the operation"),
}


def plain(declaration: tree.RoleDeclaration, diagnostics: Diagnostics) -> tree.RoleDeclaration:
    """Report what only a role can have, and return the object without the handlers that do."""
    for what, span, help_ in _misplaced(declaration):
        diagnostics.error(Code.BAD_OBJECT, f"an object can't have {what}", span, help_)
    kept = []
    for handler in declaration.handlers:
        problems = list(_forbidden(handler))
        if handler.event.kind != "request":
            help_ = "its operations are requests: write `on request R(…)`"
            problems = [("an object handles only requests", handler.event.span, help_)]
        elif handler.guard is not None:
            problems.append(
                ("a handler of an object can't have a guard", handler.guard.span, _TOTAL)
            )
        for message, span, help_ in problems:
            diagnostics.error(Code.BAD_OBJECT, message, span, help_)
        if not problems:
            kept.append(handler)
    for message, span, help_ in _forbidden(declaration.procedures):
        diagnostics.error(Code.BAD_OBJECT, message, span, help_)
    return replace(declaration, handlers=tuple(kept), timers=(), states=(), durable_state=None)


def _misplaced(declaration: tree.RoleDeclaration) -> Iterator[tuple[str, Span, str]]:
    for variable in declaration.variables:
        if variable.kind != "volatile":
            help_ = f"remove `{variable.kind}`: an object never crashes, and generates no code"
            yield f"a `{variable.kind}` variable", variable.name.span, help_
    for timer in declaration.timers:
        yield "timers", timer.name.span, _SEQUENTIAL
    first = declaration.states[0].name.span if declaration.states else declaration.durable_state
    if first is not None:
        yield "states", first, "keep the state in a variable of an enum type"


def _forbidden(code: object) -> Iterator[tuple[str, Span, str]]:
    for node in nodes(code):
        if type(node) in _FORBIDDEN:
            word, help_ = _FORBIDDEN[type(node)]
            if isinstance(node, tree.Assert) and node.outline:
                word = "invariant"
                help_ = "state it at the top level, where it can read the object's variables"
            yield f"`{word}` is not allowed in an object", cast("tree.Statement", node).span, help_


def check_operations(object_: checked.Role, diagnostics: Diagnostics) -> None:
    """Report a handler that is not a total function with exactly one output."""

    def report(message: str, span: Span, help_: str) -> None:
        diagnostics.error(Code.BAD_OBJECT, message, span, help_)

    for handler in object_.handlers:
        if handler.guard is not None:
            report("a handler of an object must match every request", handler.guard.span, _TOTAL)
        counts = _outputs(handler.body)
        if counts != {1}:
            report(
                "some path through this handler makes "
                + ("no output" if max(counts) < 2 else "more than one output"),
                handler.span,
                "an operation has exactly one answer: put one `output` on each path, outside loops",
            )
    statements = [s for handler in object_.handlers for s in walk.all_statements(handler.body)]
    expressions = [e for statement in statements for e in walk.own_expressions(statement)]
    expressions += [v.initial for v in object_.variables if v.initial is not None]
    for span in filter(None, map(chooses, expressions)):
        help_ = "keys may tie: compare the elements themselves, as tuples"
        what = "use `first`" if is_first(span) else "take `min` or `max` with a `key`"
        report(f"an object can't {what}", span, help_)
    parts = (part for expression in expressions for part in walk.everything(expression))
    outside = {
        node.variable.name: node.span
        for node in (*statements, *parts)
        if isinstance(node, checked.Read | checked.Assign | checked.Clear)
        and node.variable.role != object_.type
    }
    for name, span in outside.items():
        help_ = "an operation depends only on its request and the object's variables"
        report(f"`{name}` is not a variable of the object", span, help_)


def _outputs(body: tuple[checked.Statement, ...]) -> set[int]:
    """Return how many outputs a block can make; 2 stands for any more than one."""
    counts = {0}
    for statement in body:
        inner = {count for block in walk.inner_blocks(statement) for count in _outputs(block)}
        if isinstance(statement, checked.For) and inner != {0}:
            inner = {2}
        own = inner or {int(isinstance(statement, checked.Emit))}
        counts = {min(before + count, 2) for before in counts for count in own}
    return counts


def claims(symbols: Symbols) -> list[checked.Linearizable]:
    """Return the `linearizable` declarations whose object exists."""
    found: list[checked.Linearizable] = []
    for declaration in symbols.declarations.properties.values():
        if declaration.kind != "linearizable" or (claim := _claim(symbols, declaration)) is None:
            continue
        for other in found:
            common = [request.name for request in other.requests if request in claim.requests]
            common += [output.name for output in other.outputs if output in claim.outputs]
            if other.object == claim.object or common:
                name = claim.object if other.object == claim.object else common[0]
                symbols.diagnostics.error(
                    Code.BAD_LINEARIZATION,
                    f"`{name}` already belongs to `{other.name}`",
                    declaration.span,
                    "an object has one `linearizable`, and its own requests and outputs",
                    (Label(other.span, "declared here"),),
                )
                break
        found.append(claim)
    return found


def _claim(symbols: Symbols, declaration: tree.PropertyDeclaration) -> checked.Linearizable | None:
    assert isinstance(declaration.body, tree.NameExpression)
    name, declarations = declaration.body.name, symbols.declarations
    object_ = declarations.names.get(name.text)
    declarations.note(name)
    if not is_object(object_):
        known = [other.name.text for other in declarations.objects()]
        declarations.uses.unknown(name, known)
        symbols.diagnostics.error(
            Code.BAD_LINEARIZATION,
            f"there is no object `{name.text}`"
            if object_ is None
            else f"`{name.text}` is {kind_of(object_)}, not an object",
            name.span,
            suggest_or_list(name.text, known, "objects")
            if known
            else "declare the sequential specification: `object NAME:`, with its variables and a "
            "handler `on request R(…)` for each operation",
        )
        return None
    handled, made = handling([object_], "request"), tellers([object_])
    requests = tuple(r for r in symbols.requests.values() if r.name in handled)
    outputs = tuple(o for o in symbols.outputs.values() if o.name in made)
    problem = None
    if not object_.handlers:
        problem = f"{name.text} has no operations", f"write `on request R(…)` in {name.text}"
    elif missing := [request.name for request in requests if not request.roles]:
        problem = (
            f"no role handles request `{missing[0]}` of {name.text}",
            f"write `on request {missing[0]}(…)` in a role, or remove it from the object",
        )
    elif outputs and not any(output.roles for output in outputs):
        problem = (
            f"no role makes an output of {name.text}, so no operation ever ends",
            f"answer with `output {outputs[0].name}(…)` in a role",
        )
    if problem is not None:
        symbols.diagnostics.error(Code.BAD_LINEARIZATION, problem[0], name.span, problem[1])
    by = declaration.by
    if by is not None:
        _check_identifier(symbols, by, (*requests, *outputs))
    return checked.Linearizable(
        declaration.name.text,
        RoleType(name.text, object_.span),
        None if by is None else by.text,
        requests,
        outputs,
        declaration.doc,
        declaration.span,
    )


def _check_identifier(
    symbols: Symbols, by: tree.Name, events: tuple[checked.Request | checked.Output, ...]
) -> None:
    """Report it unless all requests and outputs have the field, with one type."""
    names = [[field.name for field in event.fields] for event in events]
    common = [name for own in names[:1] for name in own if all(name in other for other in names)]
    first: checked.Field | None = None
    for event in events:
        field = next((field for field in event.fields if field.name == by.text), None)
        first = first or field
        if field is None:
            symbols.declarations.uses.unknown(by, common)
            message = f"`{event.name}` has no field `{by.text}`"
            help_ = "every request and output of the object carries the identifier" + (
                f"; they all have {listing(common)}" if common else ": add it, or leave out `by`"
            )
        elif first is not None and not agree(first.type, field.type):
            message = f"`{by.text}` of `{event.name}` is of type {field.type}, not {first.type}"
            help_ = "give the identifier one type in all requests and outputs"
        elif has_collection(field.type):
            message = f"an identifier can't be of type {field.type}"
            help_ = "use a type without lists, sets and maps, such as `opaque Id`"
        else:
            continue
        label = Label(event.span, "declared here")
        symbols.diagnostics.error(Code.BAD_LINEARIZATION, message, by.span, help_, (label,))
        return


def is_read(handler: checked.Handler) -> bool:
    """Whether an operation of an object changes nothing."""
    body = walk.all_statements(handler.body)
    return not any(isinstance(one, checked.Assign | checked.Clear) for one in body)


def _can_name_a_read(protocol: checked.Protocol, mark: checked.Linearize) -> bool:
    claim = next(one for one in protocol.linearizables if one.name == mark.claim)
    objects = (one for one in protocol.objects if one.type == claim.object)
    events = (handler.event for one in objects for handler in one.handlers if is_read(handler))
    reads = {event.request.name for event in events if isinstance(event, checked.RequestEvent)}
    return any(
        request.name in reads and (claim.by is not None or mark.operation.type in request.roles)
        for request in claim.requests
    )


def _check_answers(protocol: checked.Protocol, loop: checked.For, diagnostics: Diagnostics) -> None:
    """Report an answer in a loop with marks. Without `by`, it ends the operation that they mark."""
    body = tuple(walk.all_statements(loop.body))
    marked = {one.claim for one in body if isinstance(one, checked.Linearize)}
    claims = (one for one in protocol.linearizables if one.name in marked and one.by is None)
    answers = {output.name for claim in claims for output in claim.outputs}
    for one in body:
        if isinstance(one, checked.Emit) and one.output.name in answers:
            diagnostics.error(
                Code.LOOP_DEPENDENCE,
                "this output ends an operation that another iteration may mark",
                one.span,
                "iterations run in parallel: mark in one loop, and answer after it",
            )


def check_marked(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Report marks that never apply, and formulas about an object that no mark ever changes."""
    if not protocol.objects:
        return
    found = list(checked.walk(replace(protocol, objects=())))
    marks = [node for node in found if isinstance(node, checked.Linearize)]
    for mark in marks:
        if mark.in_loop and not _can_name_a_read(protocol, mark):
            diagnostics.error(
                Code.LOOP_DEPENDENCE,
                "a loop can mark only reads, and this operation changes the object",
                mark.span,
                "iterations run in parallel, and updates need an order: mark each outside a loop",
            )
    for node in found:
        if isinstance(node, checked.For):
            _check_answers(protocol, node, diagnostics)
    marked = {mark.claim for mark in marks}
    tracked = {claim.object for claim in protocol.linearizables if claim.name in marked}
    idle = {object_.type for object_ in protocol.objects} - tracked
    for node in found:
        if (isinstance(node, checked.Operation) and node.claim not in marked) or (
            isinstance(node, checked.Read) and node.variable.role in idle
        ):
            diagnostics.error(
                Code.BAD_LINEARIZATION,
                f"`{node.span.text}` has a meaning only with linearization points",
                node.span,
                "declare the object `linearizable`, and write `linearize` in the handlers where "
                "operations take effect",
            )
            return
