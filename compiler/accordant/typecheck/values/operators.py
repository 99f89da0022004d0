"""Operators: connectives, comparisons, membership, and tests with `is`."""

from dataclasses import replace
from typing import cast

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.claims import extreme_comparisons, temporal
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.suggestions import NOTHING
from accordant.typecheck.rules import undefined
from accordant.typecheck.tasks.presence import in_scope
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.error_type import ERROR, agree, broken
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    EnumType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    Type,
    UnionType,
    has_order,
)
from accordant.typecheck.values import integers, lists, maps, patterns, sets

ORDERS = "only `int`, types declared `ordered` or `counter`, and tuples of these have an order"


def operation(
    place: Context,
    node: tree.UnaryExpression | tree.BinaryExpression,
    hint: Type | None = None,
) -> checked.Expression:
    """Return the expression for an operator; `hint` is the type that would fit here."""
    match node:
        case tree.UnaryExpression(operator="not", operand=operand):
            return checked.Not(place.check(operand, BOOL), node.span)
        case tree.UnaryExpression(operand=operand):
            return integers.negated(place.check(operand, INT), node)
        case tree.BinaryExpression(leads=True):
            return temporal.leads_to(place, node)
        case tree.BinaryExpression(operator="and" | "implies" as operator):
            with place.scope.nested():
                left = place.matching(node.left)
                right = joint(place, left, node) or place.check(node.right, BOOL)
            return checked.Logical(operator, left, right, node.span)
        case tree.BinaryExpression(operator="or"):
            left = place.check(node.left, BOOL)
            with place.scope.knowing(place.scope.known.given(left, False)):
                return checked.Logical("or", left, place.check(node.right, BOOL), node.span)
        case tree.BinaryExpression(operator="iff"):
            return checked.Logical(
                "iff",
                place.check(node.left, BOOL),
                place.check(node.right, BOOL),
                node.span,
            )
        case tree.BinaryExpression(operator="=" | "!=" | "<" | "<=" | ">" | ">="):
            return _comparison(place, node)
        case tree.BinaryExpression(operator="in"):
            return _member(place, node)
        case tree.BinaryExpression(operator="not in"):
            return checked.Not(_member(place, node), node.span)
        case tree.BinaryExpression(operator="before"):
            return temporal.recalled(place, (node.left, node.right), node.span)
        case tree.BinaryExpression(operator="includes"):
            return _includes(place, node)
        case tree.BinaryExpression(operator="+" | "-"):
            return sets.changed(place, node, hint)
        case _:
            return integers.product(place, node)


def joint(
    place: Context, left: checked.Expression, node: tree.BinaryExpression
) -> checked.Expression | None:
    """Report `votes includes Q of old and new`."""
    if not isinstance(left, checked.Includes) or left.base is None:
        return None
    if place.glance(node.right).type != left.base.type:
        return None
    second = f"{left.set.span.text} includes {left.quorum} of {node.right.span.text}"
    message = "a joint quorum has one `includes` for each set"
    return place.error(Code.TYPE_MISMATCH, message, node.right.span, f"write `… and {second}`")


def _comparison(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    for state, other in ((node.right, node.left), (node.left, node.right)):
        if place.is_state(state):
            return _state_compared(place, node, state, other)
        is_option = isinstance(other, tree.SomeExpression | tree.NoneLiteral)
        if is_option and node.operator in ("=", "!=") and (there := in_scope(place, state)):
            return _as_option(place, node, place.infer(state), there, other)
    left, right = replace(place, sides=(node.left.span, node.right.span)).alike(
        (node.left, node.right)
    )
    if broken(left.type) or broken(right.type):
        return failure_of_type(node.span)
    operator = cast("extreme_comparisons.Comparison", node.operator)
    if operator not in ("=", "!="):
        left = place.content(left)
        right = place.content(right)
    if left.type != right.type:
        help_ = None
        if OptionType(left.type) == right.type or OptionType(right.type) == left.type:
            help_ = "compare with `some …`"
            if operator not in ("=", "!="):
                optional = left if isinstance(left.type, OptionType) else right
                help_ = f"match it first: `{optional.span.text} is some x and …`"
        elif isinstance(right.type, SetType | ListType) and agree(right.type.element, left.type):
            help_ = "write `in` for membership"
        return place.error(
            Code.TYPE_MISMATCH,
            f"can't compare a value of type {left.type} with one of type {right.type}",
            node.span,
            help_,
        )
    if operator not in ("=", "!=") and isinstance(left.type, SetType):
        return sets.included(place, operator, left, right, node.span)
    if operator not in ("=", "!=") and not has_order(left.type):
        labels: tuple[Label, ...] = ()
        if isinstance(left.type, OpaqueType | EnumType | RoleType | RecordType):
            labels = (Label(left.type.span, f"{left.type} is declared here"),)
        return place.error(
            Code.NOT_ORDERED,
            f"`{operator}` needs values of an ordered type, and these are of type {left.type}",
            node.operator_span,
            "write `is_prefix(xs, ys)`, or compare `len(xs)`"
            if isinstance(left.type, ListType)
            else "compare the entries: `forall k in s: a[k] <= b[k]`"
            if isinstance(left.type, MapType)
            else ORDERS,
            labels,
        )
    if isinstance(left.type, ListType) and not any(
        isinstance(s, checked.Best) for s in (left, right)
    ):
        return lists.as_prefix(checked.Compare(operator, left, right, node.span))
    if place.mode is not Mode.FORMULA:
        return checked.Compare(operator, left, right, node.span)
    if maps.variable_of(left) is None or maps.variable_of(right) is None:
        maps.require_whole(place, left)  # two map variables are compared entry by entry instead
        maps.require_whole(place, right)
    return extreme_comparisons.compared(place.scope, operator, left, right, node.span)


def _as_option(
    place: Context,
    node: tree.BinaryExpression,
    part: checked.Expression,
    there: checked.Expression,
    other: tree.Expression,
) -> checked.Expression:
    """Compare a part of a task, which counts as `none` unless it is `there`, with an option."""
    operands, equal = [part], terms.negated(there)
    if isinstance(other, tree.SomeExpression):
        operands.append(content := place.check(other.content, part.type))
        maps.require_whole(place, content)
        equal = terms.all_of((there, checked.Compare("=", part, content, node.span)), node.span)
    return undefined.strict(operands, equal if node.operator == "=" else terms.negated(equal))


def _state_compared(
    place: Context, node: tree.BinaryExpression, state: tree.Expression, other: tree.Expression
) -> checked.Expression:
    """Report `n.state = S`, or whatever else a state is compared with."""
    if isinstance(other, tree.FieldExpression) and broken(place.glance(other.subject).type):
        place.infer(other.subject)
        return failure_of_type(node.span)
    test = f"{_node_of(place, other)} is {state.span.text}"
    return place.no_value(
        state, f"write `not ({test})`" if node.operator == "!=" else f"write `{test}`"
    )


def _is_no_value(place: Context, state: tree.Expression) -> bool:
    """Whether `state` or `n.state` is not known though `n` is."""
    if isinstance(state, tree.FieldExpression) and broken(place.glance(state.subject).type):
        return False
    return broken(place.glance(state).type)


def _node_of(place: Context, node: tree.Expression) -> str:
    """Return which node is meant by `n.state`, `state` or `n`."""
    subject = node.subject if isinstance(node, tree.FieldExpression) else node
    if isinstance(place.glance(subject).type, RoleType):
        return subject.span.text
    return "n" if place.role is None else "self"


def failure_of_type(span: Span) -> checked.Expression:
    """Return what stands for a condition with a mistake in it."""
    return checked.BoolValue(False, span)


def _member(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    literal = isinstance(node.right, tree.SetExpression | tree.ListExpression)
    if literal and place.needs_context(node.right) and not place.needs_context(node.left):
        kind = SetType if isinstance(node.right, tree.SetExpression) else ListType
        value = place.infer(node.left)
        return checked.Member(value, place.check(node.right, kind(value.type)), node.span)
    set_ = place.as_set(node.right)
    if isinstance(set_, checked.Keys):
        key = place.check(node.left, set_.type.element)
        return checked.IsSome(terms.looked_up(set_.map, [key]), node.span)
    match set_.type:
        case SetType(element=element) | ListType(element=element):
            pass
        case QuorumType(of=of):
            element = of
        case _:
            place.infer(node.left, ERROR)
            if broken(set_.type):
                return failure_of_type(node.span)
            return place.error(
                Code.NOT_A_SET,
                f"`in` needs a set or list on its right, and this is of type {set_.type}",
                node.right.span,
                maps.NO_KEYS if isinstance(set_.type, MapType) else None,
            )
    return checked.Member(place.check(node.left, element), set_, node.span)


def _includes(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    set_ = place.content(place.infer(node.left))
    if not isinstance(node.right, tree.NameExpression):
        return place.error(
            Code.UNKNOWN_QUORUM,
            "`includes` is followed by the name of a quorum",
            node.right.span,
            f"write `{node.right.function.text} of {node.right.arguments[0].span.text}`"
            if isinstance(node.right, tree.CallExpression) and len(node.right.arguments) == 1
            else None,
        )
    quorum = place.symbols.types.quorum(node.right.name)
    if not isinstance(set_.type, SetType):
        if broken(set_.type):
            return failure_of_type(node.span)
        return place.error(
            Code.NOT_A_SET,
            f"`includes` needs a set on its left, and this is of type {set_.type}",
            node.left.span,
            f"write `set({node.left.span.text})`" if isinstance(set_.type, ListType) else None,
        )
    if quorum is None:
        return failure_of_type(node.span)
    if not agree(set_.type.element, quorum.of):
        return place.error(
            Code.TYPE_MISMATCH,
            f"{quorum} is a quorum of {quorum.of}, but this is of type {set_.type}",
            node.left.span,
            f"it must be of type set {quorum.of}",
            (Label(quorum.span, "declared here"),),
        )
    base = None if node.base is None else base_of(place, node.base, quorum)
    return checked.Includes(set_, quorum, node.span, base=base)


def base_of(place: Context, node: tree.Expression, quorum: QuorumType) -> checked.Expression:
    """Return `s` in `Q of s`."""
    if not isinstance(quorum.of, RoleType):
        return place.error(
            Code.BAD_THRESHOLD,
            f"only a quorum of nodes can be taken of a set, and {quorum} counts {quorum.of}",
            node.span,
            "compare sizes directly: `2 * size({x in votes where x in s}) > size(s)`",
            (Label(quorum.span, "declared here"),),
        )
    wanted = SetType(quorum.of)
    found = place.infer(node, wanted)
    if isinstance(found, checked.SingleNode) and node.span.text == found.type.name:
        found = checked.Every(SetType(found.type), found.span)
    return found if agree(found.type, wanted) else place.mismatch(node, found, wanted)


def option(place: Context, node: tree.Expression) -> checked.Expression:
    """Return an expression that must be an option."""
    value = place.infer(node)
    if isinstance(value.type, OptionType) or broken(value.type):
        return value
    return place.error(
        Code.NOT_AN_OPTION,
        f"only an option can be some or none, and this is of type {value.type}",
        node.span,
    )


def test(place: Context, node: tree.IsExpression) -> checked.Expression:
    """Return `e is p` or `n is State`; the names in `p` become aliases in the present scope."""
    match node.pattern:
        case tree.StateName(name=name):
            return _in_state(place, node, name)
        case tree.SomePattern(content=tree.NamePattern(name=name)) if place.scope.find(name.text):
            option(place, node.subject)
            return place.error(
                Code.SHADOWED_NAME,
                f"a pattern binds new names, and `{name.text}` is already bound",
                name.span,
                f"write `= {node.pattern.span.text}`",
            )
        case tree.SomePattern() | tree.NonePattern() if there := in_scope(place, node.subject):
            part = place.infer(node.subject)
            tests = [there if isinstance(node.pattern, tree.SomePattern) else terms.negated(there)]
            if isinstance(node.pattern, tree.SomePattern) and node.pattern.content is not None:
                tests += patterns.matched(place, part, node.pattern.content)
            return undefined.strict([part], terms.all_of(tests, node.span))
        case tree.SomePattern() | tree.NonePattern():
            return patterns.test(place, option(place, node.subject), node.pattern, node.span)
        case pattern:
            return patterns.test(place, place.infer(node.subject), pattern, node.span)


def _in_state(place: Context, node: tree.IsExpression, name: tree.Name) -> checked.Expression:
    match node.subject:
        case (
            tree.NameExpression(name=tree.Name(text="state"))
            | tree.FieldExpression(field=tree.Name(text="state"))
        ) if _is_no_value(place, node.subject):
            return place.error(
                Code.UNKNOWN_NAME,
                "a state is tested on the node itself",
                node.subject.span,
                f"write `{_node_of(place, node.subject)} is {name.text}`",
            )
        case _:
            pass
    subject = place.infer(node.subject)
    if broken(subject.type):
        return failure_of_type(node.span)
    if isinstance(subject.type, EnumType | UnionType):
        type_ = subject.type
        if name.text in (type_.members if isinstance(type_, EnumType) else map(str, type_.cases)):
            return patterns.test(place, subject, tree.NamePattern(name, name.span), node.span)
        patterns.unknown(place, name, type_)
        return failure_of_type(node.span)
    if not isinstance(subject.type, RoleType):
        meant = patterns.respelled(name.text, subject.type)
        return place.error(
            Code.TYPE_MISMATCH,
            f"only a node can be in a state, and this is of type {subject.type}",
            node.subject.span,
            f"write `{node.subject.span.text} includes {name.text}`"
            if isinstance(place.symbols.declarations.names.get(name.text), tree.QuorumDeclaration)
            else f"write `{meant}` instead of `{name.text}`"
            if meant is not None
            else f"it is an option: compare with `= some {name.text}`, or match with `is some x`"
            if isinstance(subject.type, OptionType)
            else "only an option can be `none`: declare it as `option T`"
            if name.text in NOTHING
            else f"to compare values, write `= {name.text}`",
        )
    if place.symbols.is_phase(subject.type, name.text):
        return _in_phase(place, node, subject, name.text)
    if (
        name.text in ("correct", "faulty")
        and subject.type.name in place.symbols.declarations.byzantine
    ):
        return _is_faulty(place, node, subject, name.text)
    if name.text == "upgraded" and (flag := place.symbols.upgraded) is not None:
        return checked.Read(subject, place.symbols.variables[subject.type.name][flag], node.span)
    state = place.symbols.state(subject.type, name)
    if state is None:
        return failure_of_type(node.span)
    if place.mode is Mode.INITIAL:
        return place.error(
            Code.BAD_INITIAL_VALUE, "an initial value can't depend on a state", node.span
        )
    if place.mode is Mode.CODE and not isinstance(subject, checked.SelfNode):
        return place.error(
            Code.FOREIGN_VARIABLE,
            "the state of another node can't be read",
            node.span,
            "a node knows only its own state; send it in a message",
        )
    return checked.InState(subject, state, node.span)


def _in_phase(
    place: Context, node: tree.IsExpression, subject: checked.Expression, word: str
) -> checked.Expression:
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"code can't know whether a node is {word}",
            node.span,
            "a new node handles only `start`"
            if word == "new"
            else "state the guarantee of a failure detector with `assume`",
        )
    if word == "new":
        return checked.InPhase(subject, "Fresh", node.span)
    down = checked.InPhase(subject, "Down", node.span)
    return down if word == "down" else undefined.strict((subject,), checked.Not(down, node.span))


def _is_faulty(
    place: Context, node: tree.IsExpression, subject: checked.Expression, word: str
) -> checked.Expression:
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"code can't know whether a node is {word}",
            node.span,
            "wait for a quorum that is large enough to contain a correct node",
        )
    faulty = checked.IsFaulty(subject, node.span)
    correct = undefined.strict((subject,), checked.Not(faulty, node.span))
    return faulty if word == "faulty" else correct
