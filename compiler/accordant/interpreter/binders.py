"""Quantifiers, comprehensions and generators: the expressions that bind variables."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import groupby, zip_longest
from typing import Final, NamedTuple

from accordant.interpreter import domains, unknowns
from accordant.interpreter.patterns import matcher
from accordant.interpreter.scope import Code, Run, Scope, combined, keyword, meaning, packed
from accordant.interpreter.spec import walk
from accordant.interpreter.state import Frame
from accordant.interpreter.unknowns import attempt, settle
from accordant.interpreter.values import (
    ANY,
    BOOL,
    INT,
    Map,
    Split,
    Type,
    Undecided,
    Value,
    default,
    join,
    set_of,
    tuple_of,
)
from accordant.syntax import tree

type Loop = Callable[[Frame, Run], Iterator[Value]]
"""Yields the result of a body, or an `Undecided`, for each binding of some variables."""
_LONGEST: Final = 5000


class Bound(NamedTuple):
    """Nested loops, the names that they bind, and the scope inside them."""

    loops: list[Loop]
    names: dict[str, Type]
    scope: Scope


def is_builtin(node: object, name: str, scope: Scope) -> bool:
    """Whether an expression is a call of this built-in function."""
    if not isinstance(node, tree.CallExpression) or node.node is not None:
        return False
    own = [f.name.text for f in scope.role.functions] if scope.role else []
    return node.function.text == name and name not in scope.spec.declared and name not in own


def elements(node: tree.Expression, scope: Scope, element: Type = ANY) -> Code:
    """Return the meaning of a set or list that elements are taken from. A range is in order."""
    if isinstance(node, tree.CallExpression) and is_builtin(node, "enumerate", scope):
        items = elements(node.arguments[0], scope)
        pairs = Type("list", "", (tuple_of([INT, items.type.parts[0]]),))
        return combined(pairs, lambda xs: tuple(enumerate(xs)), items)
    if isinstance(node, tree.CallExpression) and is_builtin(node, "range", scope):
        bounds = scope.alike(node.arguments, element, contents=True)
        ends = packed(ANY, bounds).run

        def run(frame: Frame) -> Value:
            low, high = (0, *ends(frame))[-2:]
            if high - low > _LONGEST:
                raise Undecided(f"a range of more than {_LONGEST} numbers")
            frame.state.instance.meter.spend(len(range(low, high)) // 16)
            return tuple(range(low, high))

        return Code(Type("list", "", (bounds[0].type,)), run)
    code = scope.content(node, set_of(element))
    if code.type.kind == "map":  # one to options stands for the keys that have a value
        return combined(set_of(code.type.parts[0]), lambda map_: frozenset(map_.entries), code)
    if code.type.kind == "role":  # a node stands for the set of itself
        return combined(set_of(code.type), lambda one: frozenset([one]), code)
    return code if code.type.parts else code._replace(type=set_of(element))


def _over_values(pattern: tree.Pattern, domain: Code, names: dict[str, Type]) -> Loop:
    match_ = matcher(pattern, domain.type.parts[0], names)

    def loop(frame: Frame, body: Run) -> Iterator[Value]:
        for element in domain.run(frame):
            frame.state.instance.meter.spend(2)
            match_(element, frame.names)
            yield attempt(body, frame)

    return loop


def _over_types(scope: Scope, variables: dict[str, Type]) -> Loop:
    def loop(frame: Frame, body: Run) -> Iterator[Value]:
        owner, start = object(), {}
        for name, type_ in variables.items():
            parts = partial(domains.partition, scope.spec, frame.state, type_, owner)
            if type_.parts and not parts():  # a quorum that no set meets
                return iter(())
            start[name] = unknowns.Unread(owner, parts) if type_.kind != "int" else parts()[0]
        return unknowns.cases(frame, owner, start, body)

    return loop


def _over_pending(event: tree.SentExpression, scope: Scope, names: dict[str, Type]) -> Loop:
    """Loop over the pending copies. Each new name stands for a `_` whose value it takes."""
    spec, message = scope.spec, event.message.text
    fields = spec.named(message)
    given = dict(keyword(a) or ("", None) for a in event.arguments)
    nodes = [given.get(label, a) for label, a in zip_longest(fields.labels, event.arguments)]
    places = zip(
        [event.sender, event.receiver, *nodes], [*spec.ends(message), *fields.parts], strict=True
    )
    columns = {}
    for column, (node, type_) in enumerate(places):
        if isinstance(node, tree.NameExpression):
            name = node.name.text
            if not (scope.knows(name) or name in ("self", "zero") or spec.unions_with(name)):
                columns[name], names[name] = column, type_
    row = event_row(event, scope.binding(names))

    def loop(frame: Frame, body: Run) -> Iterator[Value]:
        for copy in frame.state.pending:
            if copy.name == message:
                frame.state.instance.meter.spend(2)
                frame.names.update({name: copy.row[i] for name, i in columns.items()})
                if row(frame) == copy.row:
                    yield attempt(body, frame)

    return loop


def event_row(event: tree.SentExpression, scope: Scope) -> Run:
    """Return the row that an event describes, with wildcards for what it leaves open."""
    scope.uses.add("formula")
    ends = [
        Code(ANY, lambda _: unknowns.WILDCARD) if node is None else scope.value(node)
        for node in (event.sender, event.receiver)
    ]
    fields = scope.arguments(scope.spec.fields(event.message.text), event.arguments, "event")
    return packed(ANY, [*ends, *fields]).run


def bind(binders: Sequence[tree.AnyBinder], scope: Scope) -> Bound:
    """Return the loops for a list of binders. Adjacent ones over types share a loop."""
    loops: list[Loop] = []
    names: dict[str, Type] = {}
    for typed, group in groupby(binders, lambda b: isinstance(b, tree.Binder) and b.base is None):
        variables: dict[str, Type] = {}
        for binder in group:
            inner = scope.binding(names)
            if isinstance(binder, tree.SetBinder):
                loops.append(_over_values(binder.pattern, elements(binder.domain, inner), names))
            elif isinstance(binder, tree.PendingBinder):
                loops.append(_over_pending(binder.event, inner, names))
            elif binder.base is None:
                variables |= {name.text: scope.spec.type(binder.type) for name in binder.names}
            else:
                domain = _quorums_of(scope.spec.type(binder.type), binder.base, inner)
                for name in binder.names:
                    loops.append(_over_values(tree.NamePattern(name, name.span), domain, names))
        if typed:
            if any(t.kind not in ("role", "bool", "union") for t in variables.values()):
                scope.uses.add("formula")
            loops.append(_over_types(scope, variables))
            names |= variables
    return Bound(loops, names, scope.binding(names))


def _quorums_of(quorum: Type, base: tree.Expression, scope: Scope) -> Code:
    scope.uses.add("formula")
    nodes = elements(base, scope).run
    return Code(
        set_of(quorum), lambda f: domains.quorums(scope.spec, f.state, quorum.name, nodes(f))
    )


def quantified(bound: Bound, body: Run, exists: bool) -> Code:
    """Return `exists` or `forall`. Code evaluates the body for every element."""
    scope = bound.scope

    def nest(loop: Loop, inner: Run) -> Run:
        if not scope.formula:
            return lambda f: settle(list(loop(f, inner)), exists)
        return scope.defined(Code(BOOL, lambda f: settle(loop(f, inner), exists))).run

    for loop in reversed(bound.loops):
        body = nest(loop, body)
    return Code(BOOL, body)


@meaning.register
def _quantifier(node: tree.Quantifier, scope: Scope, expected: Type) -> Code:
    if any(isinstance(binder, tree.Binder) for binder in node.binders):
        scope.uses.add("formula")
    bound = bind(node.binders, scope)
    return quantified(bound, bound.scope.condition(node.body).run, node.kind == "exists")


def generate(
    binders: Sequence[tree.AnyBinder],
    condition: tree.Expression | None,
    scope: Scope,
    element: Callable[[Scope], Code],
    summed: bool = False,
) -> Code:
    """Return the list of an element's values; if they are `summed`, once for each binding."""
    bound = bind(binders, scope)
    test = Code(BOOL, lambda _: True) if condition is None else bound.scope.condition(condition)
    code = element(bound.scope.binding(test.binds))

    def innermost(frame: Frame) -> list[Value]:
        if not test.run(frame):
            return []
        value = code.run(frame)
        if summed and value == 0:
            return []
        # Hashing splits every unknown into single values.
        hash(tuple(local(frame, name) for name in bound.names) if summed else value)
        return [value]

    def nest(loop: Loop, inner: Run) -> Run:
        def run(frame: Frame) -> list[Value]:
            values = []
            for result in loop(frame, inner):
                if type(result) is Undecided:
                    raise result
                values += result
            return values

        return run

    run: Run = innermost
    for loop in reversed(bound.loops):
        run = nest(loop, run)
    return Code(Type("list", "", (code.type,)), run)


def local(frame: Frame, name: str) -> Value:
    """Read a local name."""
    value = frame.names[name]
    if type(value) is unknowns.Unread:
        raise Split(value, value.parts())
    return value


def generated(node: tree.Generator, scope: Scope, expected: Type, summed: bool = False) -> Code:
    """Return the list of a generator's elements."""
    return generate(
        node.binders, node.condition, scope, lambda s: s.value(node.element, expected), summed
    )


def inside(expected: Type, kind: str, index: int = 0) -> Type:
    """Return a part of the expected type, if that is of this kind."""
    return expected.parts[index] if expected.kind == kind and index < len(expected.parts) else ANY


@meaning.register
def _generator(node: tree.Generator, scope: Scope, expected: Type) -> Code:
    return generated(node, scope, inside(expected, "set"))


@meaning.register
def _set_builder(node: tree.SetBuilder, scope: Scope, expected: Type) -> Code:
    values = generated(node.generator, scope, inside(expected, "set"))
    return combined(set_of(values.type.parts[0]), frozenset, values)


@meaning.register
def _list_builder(node: tree.ListBuilder, scope: Scope, expected: Type) -> Code:
    values = generated(node.generator, scope, inside(expected, "list"))
    return combined(values.type, tuple, values)


def map_from(entries: Code, expected: Type) -> Code:
    """Return the map with a list of pairs as its entries."""
    type_ = Type("map", "", entries.type.parts[0].parts)
    type_ = join(type_, expected) or type_
    return combined(type_, lambda pairs: Map(pairs, default(type_.parts[1])), entries)


@meaning.register
def _map_builder(node: tree.MapBuilder, scope: Scope, expected: Type) -> Code:
    pair = tree.TupleExpression((node.key, node.generator.element), node.span)
    wanted = tuple_of([inside(expected, "map", 0), inside(expected, "map", 1)])
    binders, condition = node.generator.binders, node.generator.condition
    return map_from(generate(binders, condition, scope, lambda s: s.value(pair, wanted)), expected)


@meaning.register
def _comprehension(node: tree.Comprehension, scope: Scope, expected: Type) -> Code:
    def element(inner: Scope) -> Code:
        names = [
            name.text
            for binder in node.binders
            for name in (
                binder.names if isinstance(binder, tree.Binder) else walk(binder.pattern, tree.Name)
            )
            if name.text in inner.names
        ]
        parts = [Code(inner.names[name], partial(local, name=name)) for name in names]
        return parts[0] if len(parts) == 1 else packed(tuple_of(p.type for p in parts), parts)

    values = generate(node.binders, node.condition, scope, element)
    return combined(set_of(values.type.parts[0]), frozenset, values)
