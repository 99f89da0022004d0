"""The built-in functions, in one table: `BUILTINS`, at the end of this file.

The checker, its hints, the language server and the editors' syntax files read the table. The
interpreter does not: it has its own meaning of each function, and the tests compare the two on the
table's examples. The names are not reserved: a declaration of the same name takes precedence.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from accordant.diagnostics import Code
from accordant.syntax import tree
from accordant.typecheck.claims import formulas, temporal
from accordant.typecheck.context import Context
from accordant.typecheck.environment import clocks, links, time_bounds
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.suggestions import listing, suggest
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import INT, ListType, MapType, QuorumType, SetType, Type
from accordant.typecheck.values import extremes, generators, integers, lists, maps
from accordant.typecheck.values.python_hints import SIZE_WORDS

type _Call = tree.CallExpression
type _Result = checked.Expression | None
type _Rule = Callable[[Context, _Call, Type | None], _Result]
type _GeneratorRule = Callable[[Context, tree.AggregateExpression, Type | None], checked.Expression]


@dataclass(frozen=True, slots=True)
class Builtin:
    """A built-in function.

    `example` is a true formula. `rule` checks `f(a, …)`, given the expected type if one is known,
    and returns None if no signature fits; `generator` checks `f(e for x in s)`. `other_names` are
    the function's names in other languages. A `contextual` name is built in only where a signature
    fits; elsewhere it is an unknown name, and it is never suggested.
    """

    name: str
    signatures: tuple[str, ...]
    description: str
    example: str
    rule: _Rule | None
    generator: _GeneratorRule | None = None
    other_names: tuple[str, ...] = ()
    contextual: bool = False

    @property
    def advice(self) -> str:
        """How to write a call: the first signature, without types."""
        return f"write `{re.sub(r': [^,)]*|, …', '', self.signatures[0])}`"


def call(place: Context, node: _Call, hint: Type | None) -> _Result:
    """Return a call of a built-in function; None if there is none of that name."""
    builtin = BUILTINS.get(node.function.text)
    if builtin is None:
        return clocks.awaited(place, node) if place.proof else None
    found = None if builtin.rule is None else builtin.rule(place, node, hint)
    if found is None and not builtin.contextual:
        count = len(node.arguments)
        message = f"`{builtin.name}` can't be applied to {count} argument{'s' * (count != 1)}"
        found = place.error(Code.WRONG_ARGUMENT_COUNT, message, node.span, builtin.advice)
    if found is not None:
        place.symbols.declarations.uses.word(node.function, found.type)
    return found


def aggregate(
    place: Context, node: tree.AggregateExpression, hint: Type | None
) -> checked.Expression:
    """Return a built-in function of a generator."""
    name = node.function.text
    if place.mode is Mode.INITIAL:
        return generators.not_initial(place, node.span)
    builtin = BUILTINS.get(name)
    if builtin is None or builtin.generator is None:
        others = [b.name for b in BUILTINS.values() if " for " in " ".join(b.signatures)]
        return place.error(
            Code.UNKNOWN_NAME,
            f"`{name}` does not take a generator",
            node.function.span,
            "to count, write `sum(1 for …)`"
            if name in SIZE_WORDS
            else suggest(name, others) or f"only {listing(others)} do",
        )
    found = builtin.generator(place, node, hint)
    place.symbols.declarations.uses.word(node.function, found.type)
    return found


def advice(name: str) -> str | None:
    """Return what to write for a function that other languages call `name`."""
    return next((b.advice for b in BUILTINS.values() if name in b.other_names), None)


def _defined(parameters: tuple[Type, ...], meaning: Callable[..., checked.Expression]) -> _Rule:
    """Return the rule of a function that is defined by other terms: `meaning(call, *arguments)`.

    The call is undefined if an argument is, even where the definition does not evaluate it.
    """

    def rule(place: Context, node: _Call, hint: Type | None) -> _Result:
        if len(node.arguments) != len(parameters):
            return None
        arguments = list(map(place.check, node.arguments, parameters))
        value = meaning(node, *arguments)
        is_strict = isinstance(value, checked.Arithmetic | checked.Extremum)
        evaluated = walk.parts(value) if is_strict else ()
        return undefined.strict((a for a in arguments if a not in evaluated), value)

    return rule


def _size(place: Context, node: _Call, hint: Type | None) -> _Result:
    if len(node.arguments) != 1:
        return None
    (argument,) = node.arguments
    if isinstance(argument, tree.SentExpression) and argument.kind == "pending":
        return links.count(place, argument, node.span)
    set_ = place.as_set(argument)
    if isinstance(set_.type, SetType | QuorumType):
        return checked.Size(set_, node.span)
    if isinstance(set_.type, ListType):
        return checked.Length(set_, node.span)
    if broken(set_.type):
        return failure(node.span)
    return place.error(
        Code.NOT_A_SET,
        f"only a set or list has a size, and this is of type {set_.type}",
        argument.span,
        maps.NO_KEYS
        if isinstance(set_.type, MapType)
        else "a history has no multiplicity: write `size(pending M(…))` for the copies in flight, "
        "or `size({x: T where sent M(x)})` for distinct values"
        if isinstance(set_, checked.Sent)
        else None,
    )


def _of_list_builder(place: Context, node: _Call, hint: Type | None) -> _Result:
    """Check `f([e for x in s])` as `f(e for x in s)`."""
    match node.arguments:
        case (tree.ListBuilder(generator=generator),):
            inner = tree.AggregateExpression(node.function, generator, node.span)
            return aggregate(place, inner, hint)
        case _:
            return None


def _sum(place: Context, node: _Call, hint: Type | None) -> _Result:
    if len(node.arguments) != 1 or isinstance(node.arguments[0], tree.ListBuilder):
        return _of_list_builder(place, node, hint)
    if place.mode is Mode.INITIAL:
        return generators.not_initial(place, node.span)
    is_list = isinstance(place.glance(node.arguments[0]).type, ListType)
    set_ = place.check(node.arguments[0], ListType(INT) if is_list else SetType(INT))
    each = place.scope.anonymous("number", INT, node.span)
    ranges = (checked.Range(each, None, set_),)
    return checked.Sum(ranges, None, checked.Local(each, node.span), node.span)


def _sum_over(
    place: Context, node: tree.AggregateExpression, hint: Type | None
) -> checked.Expression:
    inner, generator = place.asking(False), node.generator
    if any(isinstance(binder, tree.PendingBinder) for binder in generator.binders):
        return links.summed(inner, generator, node.span)
    with place.scope.nested():
        bound = generators.ranges(inner, generator.binders)
        where = None if generator.condition is None else inner.matching(generator.condition)
        return checked.Sum(bound, where, inner.check(generator.element, INT), node.span)


def _extreme(place: Context, node: _Call, hint: Type | None) -> _Result:
    match node.arguments:
        case ():
            return None
        case (tree.ListBuilder(generator=generator), *rest) if all(
            isinstance(part, tree.BinaryExpression) and part.operator == "=" for part in rest
        ):
            return extremes.call(place, replace(node, arguments=(generator, *rest)), hint)
        case _:
            return extremes.call(place, node, hint)


def _extreme_over(
    place: Context, node: tree.AggregateExpression, hint: Type | None
) -> checked.Expression:
    call_ = tree.CallExpression(node.function, (node.generator,), node.span)
    return extremes.call(place, call_, hint)


def _quantifier(
    place: Context, node: tree.AggregateExpression, hint: Type | None
) -> checked.Expression:
    is_any, generator, body = node.function.text == "any", node.generator, node.generator.element
    if generator.condition is not None:
        operator = "and" if is_any else "implies"
        body = tree.BinaryExpression(operator, generator.condition, body, node.span, node.span)
    kind = "exists" if is_any else "forall"
    return formulas.quantifier(place, tree.Quantifier(kind, generator.binders, body, node.span))


def _set(place: Context, node: _Call, hint: Type | None) -> _Result:
    if len(node.arguments) != 1:
        return None if node.arguments else place.infer(tree.SetExpression((), node.span), hint)
    source = place.as_set(node.arguments[0])
    if isinstance(source.type, SetType):
        return source
    if place.mode is Mode.INITIAL:
        return generators.not_initial(place, node.span)
    type_ = formulas.element_of(place, source, node.arguments[0], "`set` takes")
    each = place.scope.anonymous("element", type_, node.span)
    ranges = (checked.Range(each, None, source),)
    return checked.SetOf(SetType(type_), ranges, None, checked.Local(each, node.span), node.span)


def _list(place: Context, node: _Call, hint: Type | None) -> _Result:
    found = place.glance(node.arguments[0]) if len(node.arguments) == 1 else None
    if not isinstance(found, checked.Interval) or found.type.element != INT:
        return None
    numbers = place.infer(node.arguments[0])
    each = place.scope.anonymous("number", INT, node.span)
    source, number = checked.Range(each, None, numbers), checked.Local(each, node.span)
    return checked.ListOf(ListType(INT), source, None, number, node.span)


def _total(place: Context, node: _Call, hint: Type | None) -> _Result:
    match node.arguments:
        case (tree.NameExpression(name=role),):
            return integers.total(place, role, node)
        case _:
            return None


def _old(place: Context, node: _Call, hint: Type | None) -> _Result:
    return temporal.old(place, node.arguments[0], node.span) if len(node.arguments) == 1 else None


def _repeated(place: Context, node: _Call, hint: Type | None) -> _Result:
    match node.arguments:
        case (tree.SentExpression(kind="pending") as event,):
            return links.repeated(place, event, node.span)
        case (_,):
            return temporal.recalled(place, node.arguments, node.span)
        case _:
            return None


_TABLE: Final = (
    Builtin(
        "size",
        ("size(s: set T): int", "size(xs: list T): int", "size(pending M(…)): int"),
        "The number of elements of a set or list, or of the copies of a message in flight.",
        "size({1, 2, 2}) = 2",
        _size,
        other_names=SIZE_WORDS,
    ),
    Builtin(
        "len",
        ("len(s: set T): int", "len(xs: list T): int", "len(pending M(…)): int"),
        "The same as `size`.",
        "len([1, 2, 2]) = 3",
        _size,
    ),
    Builtin(
        "sum",
        ("sum(e for x in s): int", "sum(s: set int): int", "sum(xs: list int): int"),
        "The sum of the values, or 0 if there are none.",
        "sum(2 * x for x in {1, 2}) = 6",
        _sum,
        _sum_over,
    ),
    Builtin(
        "min",
        ("min(a: T, b: T, …): T", "min(s, key=…, default=…): T", "min(e for x in s): T"),
        "The least value. Without a `default`, a collection must be proved not to be empty.",
        "min(3, 1, 2) = 1",
        _extreme,
        _extreme_over,
    ),
    Builtin(
        "max",
        ("max(a: T, b: T, …): T", "max(s, key=…, default=…): T", "max(e for x in s): T"),
        "The greatest value. Without a `default`, a collection must be proved not to be empty.",
        "max({1, 3}, default=0) = 3",
        _extreme,
        _extreme_over,
    ),
    Builtin(
        "any",
        ("any(c for x in s): bool",),
        "Whether the condition holds for some element.",
        "any(x > 1 for x in {1, 2})",
        _of_list_builder,
        _quantifier,
    ),
    Builtin(
        "all",
        ("all(c for x in s): bool",),
        "Whether the condition holds for every element.",
        "not all(x > 1 for x in {1, 2})",
        _of_list_builder,
        _quantifier,
    ),
    Builtin(
        "abs",
        ("abs(a: int): int",),
        "The absolute value.",
        "abs(-3) = 3",
        _defined(
            (INT,),
            lambda call, a: checked.Extremum(INT, "max", a, integers.negated(a, call), call.span),
        ),
    ),
    Builtin(
        "range",
        ("range(a: T, b: T): set T", "range(b: T): set T"),
        "The integers or counter values from `a` (by default zero) up to, but not including, `b`.",
        "2 in range(1, 3) and 3 not in range(1, 3)",
        lambda place, call, _: lists.interval(place, call) if 0 < len(call.arguments) < 3 else None,
    ),
    Builtin(
        "is_prefix",
        ("is_prefix(xs: list T, ys: list T): bool",),
        "Whether `ys` starts with `xs`.",
        "is_prefix([1], [1, 2]) and not is_prefix([2], [1, 2])",
        lambda place, call, _: lists.is_prefix(place, call) if len(call.arguments) == 2 else None,
        other_names=("prefix",),
    ),
    Builtin(
        "set",
        ("set(s: list T): set T", "set(): set T"),
        "The elements of a list, as a set. For a map to options, the keys that have a value. "
        "Without an argument, the empty set.",
        "set([1, 2, 2]) = {1, 2}",
        _set,
        lambda place, call, hint: generators.set_of(place, call.generator, call.span, hint),
    ),
    Builtin(
        "list",
        ("list(range(a, b)): list int",),
        "The integers of a range, in ascending order.",
        "list(range(2)) = [0, 1]",
        _list,
        lambda place, call, hint: generators.list_of(place, call.generator, call.span, hint),
        contextual=True,
    ),
    Builtin(
        "enumerate",
        ("(i, x) in enumerate(xs: list T)",),
        "Binds each index of a list, and the element at it.",
        "all(x = i + 5 for (i, x) in enumerate([5, 6]))",
        None,  # not an expression: `formulas.enumerated` checks the binder
        contextual=True,
    ),
    Builtin(
        "total",
        ("total(Role): int",),
        "The number of nodes of a role; also written `total Role`.",
        "total(Node) >= 1",
        _total,
        contextual=True,
    ),
    Builtin(
        "old",
        ("old(e: T): T",),
        "The value before the step. Use it in a `safety` claim, a named `invariant` or a "
        "migration.",
        "forall n: Node: old(n.term) <= n.term",
        _old,
    ),
    Builtin(
        "repeated",
        ("repeated(output O(x)): bool", "repeated(sent M(x) to n): bool"),
        "Whether an event has happened more than once, or a message is pending more than once.",
        "forall n: Node, t: int: not repeated(output Elected(t) at n)",
        _repeated,
    ),
    Builtin(
        "deadline",
        ("deadline(n.timer): option int",),
        "The time on the node's clock at which a timer is due, or `none` if it is disarmed. Claims "
        "and proofs can use it, but code cannot. The spec must declare `clocks`.",
        "forall n: Node: n.term = 0 implies deadline(n.retry) is none",
        lambda place, call, _: clocks.deadline(place, call),
        contextual=True,
    ),
    Builtin(
        "age",
        ("age(sent M(…) from a to b): int", "age(pending M(…) from a to b): int"),
        "The milliseconds since a message was sent, in real time and not on a node's clock. Use it "
        "only in an invariant, and compare it with `<`, `<=`, `>` or `>=`. The spec must declare "
        "`messages within`.",
        "forall n: Node: not age(sent Ping to n) < 0",
        lambda place, call, _: time_bounds.age(place, call),
        contextual=True,
    ),
)
BUILTINS: Final = {builtin.name: builtin for builtin in _TABLE}
NAMES: Final = tuple(builtin.name for builtin in _TABLE if not builtin.contextual)
"""The names that are built in wherever they are called."""
