"""Formulas about more than one state: `old(e)`, `a before b`, `repeated(a)` and `leads to`.

`old` is pushed down to the reads of state. In `n.term >= old(n.term + 1)`, only the second read of
`term` is marked, and `n` is the same node in both states. A name from a pattern stands for an
expression, so it would silently change its value under `old`. It is refused there.

A test of an option holds only in the state where it was made. So in `n.leader != none leads to Q`,
the goal `Q` may not assume that `n.leader` has a value.

`lower/claims/temporal.py` adds the ghosts that remember the past.
"""

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context, all_of
from accordant.typecheck.names.mentions import names
from accordant.typecheck.rules import narrowing
from accordant.typecheck.tree import checked, find_nodes, terms, walk
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import BOOL, MapType, SetType, components


def old(place: Context, argument: tree.Expression, span: Span) -> checked.Expression:
    """Return an expression that reads the state before a step."""
    if place.symbols.earlier is not None:
        with place.scope.knowing(place.scope.known.in_any_state()):
            return place.symbols.earlier(place.scope, place.mode, argument)
    if not place.steps:
        return place.error(
            Code.BAD_TEMPORAL,
            "`old` can stand only in the text of a `safety` property or a named `invariant`",
            span,
            "pass `old(…)` to a definition or function as an argument; in a handler, keep the "
            "earlier value with `let`",
        )
    for name in names(argument):
        binding = place.scope.find(name.text)
        if binding is not None and not isinstance(
            place.scope.value_of(binding, name.span), checked.Local
        ):
            return place.error(
                Code.BAD_TEMPORAL,
                f"`{name.text}` is bound by a pattern outside `old`",
                name.span,
                "move the pattern inside, or bind the name with a quantifier: "
                f"`forall {name.text}: T: e = some {name.text} implies …`",
            )
    with place.scope.knowing(place.scope.known.in_earlier_state()):
        return _earlier(place.infer(argument))


def _earlier(node: checked.Expression) -> checked.Expression:
    def rule(part: object) -> object:
        if isinstance(part, checked.CallDefinition):
            if part.definition.history:
                return replace(part, old=True)
            body = _earlier(part.definition.body)
            return replace(part, definition=replace(part.definition, body=body))
        return replace(part, old=True) if isinstance(part, checked.Observed) else part

    return walk.rewritten(node, rule)


def leads_to(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    """Return `P leads to Q` as an `implies`. The tests in `P` say nothing of the state of `Q`.

    A name that a pattern in `P` takes from the state keeps that value, so it becomes a variable of
    the claim if `Q` uses it.
    """
    scope = place.scope
    variables: list[checked.Binding] = []
    with scope.nested():
        premises = [place.matching(node.left)]
        for name in names(node.right):
            if (binding := scope.find(name.text)) is None:
                continue
            value = scope.value_of(binding, binding.span)
            if any(map(narrowing.reads_state, walk.everything(value))):
                scope.detach(binding)
                variables.append(binding)
                premises.append(terms.equals(checked.Local(binding, binding.span), value))
        with scope.knowing(scope.known.in_any_state()):
            goal = place.check(node.right, BOOL)
    claim = checked.Logical("implies", all_of(premises), goal, node.span)
    return checked.Quantified("forall", tuple(variables), claim, node.span) if variables else claim


def check_history(history: checked.Definition, diagnostics: Diagnostics) -> None:
    """Report the parameters and the parts of a body that a history can't have."""
    for parameter in history.parameters:
        if isinstance(parameter.type, SetType | MapType):
            diagnostics.error(
                Code.BAD_TEMPORAL,
                f"a history can't have a parameter of type {parameter.type}",
                parameter.span,
                "record the elements one by one, as in `history had(x: T): x in s`",
            )
    unrecorded = (
        *(checked.Pending, checked.PendingSum, checked.Ahead),
        *(checked.Now, checked.Deadline, checked.Age, checked.Operation),
    )
    for part in walk.everything(history.body):
        if isinstance(part, unrecorded):
            diagnostics.error(
                Code.BAD_TEMPORAL,
                f"the history `{history.name}` can't record `{part.span.text}`",
                part.span,
                "a history reads variables, ghosts, `sent`, `requested` and `output`; "
                "assign anything else to a ghost in a handler",
            )
            break


def recalled(place: Context, nodes: tuple[tree.Expression, ...], span: Span) -> checked.Expression:
    """Return `repeated(a)` for one event, and `a before b` for two."""
    events = [_event(place, node, len(nodes) == 1) for node in nodes]
    known = tuple(event for event in events if event is not None)
    if len(known) < len(events):
        return failure(span)
    return all_of((*known, checked.Recalled(known, span)))


def _event(place: Context, node: tree.Expression, counted: bool) -> checked.Sent | None:
    word = "`repeated`" if counted else "`before`"
    if not isinstance(node, tree.SentExpression):
        message = f"{word} takes events, not other formulas"
        help_ = "write `sent M(…)`, `requested R(…)` or `output O(…)`"
        place.error(Code.BAD_TEMPORAL, message, node.span, help_)
        return None
    mark = len(place.diagnostics.items)
    event = place.infer(node)
    if len(place.diagnostics.items) > mark or broken(event.type):
        return None
    if not isinstance(event, checked.Sent):
        message, help_ = f"under {word}, `_` can only stand for a whole field", "bind a variable"
    elif counted and isinstance(event.subject, checked.Message) and event.receiver is None:
        message = "`repeated` needs the receiver of a message"
        help_ = f"write `{node.span.text} to n`, for a quantified node `n`"
    elif any(
        isinstance(type_, SetType | MapType)
        for argument in walk.parts(event)
        for type_ in components(argument.type)
    ):
        message = f"under {word}, an event can't be selected by a set or map"
        help_ = "write `_` for that field"
    else:
        return event
    place.error(Code.BAD_TEMPORAL, message, node.span, help_)
    return None


def check_handlers(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Report `before` and `repeated` in handlers: they are known only between steps."""
    found = {n.span: None for n in find_nodes.find(checked.Recalled, protocol.roles)}
    for span in found:
        diagnostics.error(
            Code.BAD_TEMPORAL,
            "a role can't use `before` or `repeated`",
            span,
            "state it in a property, or record what the handler needs in a ghost variable",
        )
