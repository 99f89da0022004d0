"""Names, literals, fields, indices and operators."""

import operator
from collections.abc import Callable
from dataclasses import replace
from math import floor
from typing import Final

from accordant.interpreter import calls, domains, events, task_formulas, time_bounds
from accordant.interpreter.binders import elements, inside, is_builtin, local, map_from
from accordant.interpreter.patterns import matcher
from accordant.interpreter.scope import (
    Code,
    Run,
    Scope,
    combined,
    constant,
    content_of,
    fitted,
    meaning,
    packed,
    undecided,
)
from accordant.interpreter.spec import named
from accordant.interpreter.state import (
    CLOCK,
    PHASE,
    SHARED,
    STATE,
    Frame,
    Group,
    Instance,
    State,
)
from accordant.interpreter.unknowns import WILDCARD
from accordant.interpreter.values import (
    ANY,
    BOOL,
    INT,
    NONE,
    NUMBERS,
    Type,
    Undecided,
    Undefined,
    Value,
    default,
    join,
    member,
    option_of,
    set_of,
    tuple_of,
)
from accordant.syntax import tree

_ORDERINGS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_MOST_BITS: Final = 10_000

# --- literals --------------------------------------------------------------------------


@meaning.register
def _bool(node: tree.BoolLiteral, scope: Scope, expected: Type) -> Code:
    return constant(BOOL, node.value)


@meaning.register
def _int(node: tree.IntLiteral, scope: Scope, expected: Type) -> Code:
    return constant(expected if expected.kind in NUMBERS else INT, node.value)


@meaning.register
def _none(node: tree.NoneLiteral, scope: Scope, expected: Type) -> Code:
    return constant(join(option_of(ANY), expected) or option_of(ANY), NONE)


@meaning.register
def _some(node: tree.SomeExpression, scope: Scope, expected: Type) -> Code:
    content = scope.value(node.content, inside(inside(expected, "union", 1), "tuple"))
    return packed(option_of(content.type), [constant(INT, 1), content])


@meaning.register
def _tuple(node: tree.TupleExpression, scope: Scope, expected: Type) -> Code:
    parts = [scope.value(p, inside(expected, "tuple", i)) for i, p in enumerate(node.parts)]
    return packed(tuple_of(part.type for part in parts), parts)


def _listed(nodes: tuple[tree.Expression, ...], scope: Scope, element: Type) -> Code:
    parts = replace(scope, clocks=None).alike(nodes, element)
    return packed(Type("list", "", (parts[0].type if parts else element,)), parts)


@meaning.register
def _list(node: tree.ListExpression, scope: Scope, expected: Type) -> Code:
    return _listed(node.elements, scope, inside(expected, "list"))


@meaning.register
def _set(node: tree.SetExpression, scope: Scope, expected: Type) -> Code:
    if not node.elements and expected.kind == "map":
        return constant(expected, default(expected))
    parts = _listed(node.elements, scope, inside(expected, "set"))
    return combined(set_of(parts.type.parts[0]), frozenset, parts)


@meaning.register
def _map(node: tree.MapExpression, scope: Scope, expected: Type) -> Code:
    pairs = tuple(tree.TupleExpression(entry, node.span) for entry in node.entries)
    wanted = tuple_of([inside(expected, "map", 0), inside(expected, "map", 1)])
    return map_from(_listed(pairs, scope, wanted), expected)


# --- names and their parts -------------------------------------------------------------


@meaning.register
def _name(node: tree.NameExpression, scope: Scope, expected: Type) -> Code:
    name, spec = scope.local(node.name.text), scope.spec
    if scope.clocks is not None and f"exact {name}" in scope.names:
        name = f"exact {name}"
    if name in scope.names:
        return Code(scope.names[name], lambda f: local(f, name))
    if name == "_":
        return constant(expected, WILDCARD)
    if name == "zero":
        return constant(expected if expected.kind in NUMBERS else INT, 0)
    if scope.role is not None:
        if name == "self":
            group = scope.role.group
            own = spec.type(group) if group else Type("role", scope.role.name.text)
            return Code(own, lambda f: f.itself)
        if variable := named(scope.role.variables, name):
            return _variable(variable, lambda f: f.node, scope)
    if name not in spec.declared and (label := task_formulas.label(name, spec, expected)):
        return label
    if (number := expected.case(name)) is not None:
        return calls.case(expected, number, (), scope)
    match spec.declared.get(name):
        case tree.VariableDeclaration() as variable:
            return _variable(variable, lambda _: SHARED, scope)
        case tree.ParameterDeclaration():
            return Code(INT, lambda f: f.state.get(SHARED, name))
        case tree.SignatureDeclaration(setting=tree.SettingRange() as setting):
            return calls.setting(name, setting)
        case tree.FunctionDeclaration(kind="const", result=None, body=body):
            return Scope(spec, formula=scope.formula).value(body, expected)
        case tree.FunctionDeclaration(kind="const") | tree.DefinitionDeclaration():
            return meaning(tree.CallExpression(node.name, (), node.span), scope, expected)
        case tree.RoleDeclaration(sequential=True):
            return constant(spec.named(name), name)
        case tree.RoleDeclaration(single=True) if expected.kind != "set":
            return Code(spec.named(name), lambda f: f.state.instance.elements[name][0])
        case tree.RoleDeclaration() | tree.EnumDeclaration():
            type_ = spec.named(name)
            return Code(
                set_of(type_), lambda f: frozenset(domains.finite(spec, f.state, type_) or ())
            )
    if name == "now" and not spec.unions_with(name):
        return _clock("self", lambda f: f.node, scope)
    return meaning(tree.CallExpression(node.name, (), node.span), scope, expected)


def _variable(variable: tree.VariableDeclaration, holder: Run, scope: Scope) -> Code:
    name = variable.name.text
    if variable.kind == "ghost":
        scope.uses.add("formula")
    return Code(scope.spec.type(variable.type), lambda f: f.state.get(holder(f), name))


def _clock(written: str, node: Run, scope: Scope) -> Code:
    if scope.clocks is None:
        return Code(INT, lambda f: floor(f.state.get(node(f), CLOCK)))
    scope.clocks.append(written)
    return Code(INT, lambda f: f.state.get(node(f), CLOCK))


@meaning.register
def _field(node: tree.FieldExpression, scope: Scope, expected: Type) -> Code:
    if (special := task_formulas.field(node, scope, expected)) is not None:
        return special
    name = node.field.text
    subject = scope.value(node.subject)
    if subject.type.kind in ("any", "int"):  # `zero.next`
        subject = scope.value(node.subject, expected)
    subject = content_of(subject, node.subject)
    type_, run = subject.type, subject.run
    if type_.kind == "role":
        if node.subject.span.text != "self":
            scope.uses.add("formula")
        if variable := named(scope.spec.declared[type_.name].variables, name):
            return _variable(variable, run, scope)
        return _clock(node.subject.span.text, run, scope)
    if name in type_.labels:
        index = type_.labels.index(name)
        return Code(type_.parts[index], lambda f: run(f)[index])
    if name in ("next", "previous"):
        return Code(type_, lambda f: max(run(f) + (1 if name == "next" else -1), 0))
    if type_.kind != "ordered":
        return undecided(f"the type of `{node.subject.span.text}` is not known")

    def owner(frame: Frame) -> Value:
        owners = frame.state.instance.owners[type_.name]
        return owners[run(frame) % len(owners)]

    return Code(Type("role", scope.spec.declared[type_.name].owner.text), owner)


def key_of(node: tree.IndexExpression, scope: Scope, container: Type) -> Code:
    """Return the key or index between the brackets."""
    key = tree.TupleExpression(node.indices, node.span) if node.indices[1:] else node.indices[0]
    return scope.value(key, container.parts[0] if container.kind == "map" else INT)


def position(node: tree.IndexExpression, scope: Scope) -> Callable[[Value, Value], Value]:
    """Return the function from a list and the value of this index to the position."""
    from_end = _is_literal(node.indices[0], scope)

    def find(items: Value, index: Value) -> Value:
        if from_end and index < 0:
            index += len(items)
        if not 0 <= index < len(items):
            raise Undefined(node.span)
        return index

    return find


def _is_literal(node: tree.Expression, scope: Scope) -> bool:
    match node:
        case tree.UnaryExpression("-", operand):
            return _is_literal(operand, scope)
        case tree.BinaryExpression(left=left, right=right):
            return _is_literal(left, scope) and _is_literal(right, scope)
        case tree.NameExpression(name) if scope.local(name.text) not in scope.names:
            found = scope.spec.declared.get(name.text)
            return isinstance(found, tree.FunctionDeclaration) and _is_literal(found.body, scope)
    return isinstance(node, tree.IntLiteral)


@meaning.register
def _index(node: tree.IndexExpression, scope: Scope, expected: Type) -> Code:
    of_task = isinstance(node.subject, tree.FieldExpression)  # it may be one with `by`
    subject = scope.content(node.subject, Type("map", "", (ANY, expected)) if of_task else ANY)
    if subject.type.kind == "role":
        return combined(subject.type, Group, subject, *scope.group(node))
    key = key_of(node, scope, subject.type)
    if subject.type.kind == "tuple":
        number = key.run(Frame(State(Instance({}, {}), {})))  # it is constant
        return combined(subject.type.parts[number], operator.itemgetter(number), subject)
    if subject.type.kind == "map":
        return combined(subject.type.parts[1], operator.getitem, subject, key)
    find = position(node, scope)
    return combined(inside(subject.type, "list"), lambda xs, i: xs[find(xs, i)], subject, key)


@meaning.register
def _slice(node: tree.SliceExpression, scope: Scope, expected: Type) -> Code:
    def part(items: Value, *bounds: Value) -> Value:
        size = len(items)  # clamping first leaves an unknown bound with finitely many cases
        start, stop = (b if b is None else max(-size, min(size, b)) for b in bounds)
        return items[start:stop]

    subject = scope.content(node.subject, expected)
    ends = node.start, node.stop
    bounds = [constant(INT, None) if end is None else scope.content(end) for end in ends]
    return combined(subject.type, part, subject, *bounds)


# --- operators -------------------------------------------------------------------------


@meaning.register
def _conditional(node: tree.ConditionalExpression, scope: Scope, expected: Type) -> Code:
    test = scope.condition(node.condition)
    then, otherwise = scope.binding(test.binds).alike([node.then, node.otherwise], expected)
    return Code(then.type, lambda f: then.run(f) if test.run(f) else otherwise.run(f))


@meaning.register
def _unary(node: tree.UnaryExpression, scope: Scope, expected: Type) -> Code:
    if node.operator == "not":
        test = scope.condition(node.operand).run
        return Code(BOOL, lambda f: not test(f))
    return combined(INT, operator.neg, content_of(meaning(node.operand, scope, INT), node))


def _option_among(*nodes: object) -> Type:
    """Return the type of options if an expression or pattern is written as one."""
    forms = tree.SomeExpression | tree.NoneLiteral | tree.SomePattern | tree.NonePattern
    return option_of(ANY) if any(isinstance(node, forms) for node in nodes) else ANY


@meaning.register
def _is(node: tree.IsExpression, scope: Scope, expected: Type) -> Code:
    subject = scope.value(node.subject, _option_among(node.pattern))
    run = subject.run
    if subject.type.kind == "role" and isinstance(node.pattern, tree.StateName):
        word = node.pattern.name.text
        if named(scope.spec.declared[subject.type.name].states, word):
            if node.subject.span.text != "self":
                scope.uses.add("formula")
            return scope.defined(Code(BOOL, lambda f: f.state.get(run(f), STATE) == word))
        tests: dict[str, Run] = {
            "up": lambda f: f.state.get(run(f), PHASE) != "down",
            "down": lambda f: f.state.get(run(f), PHASE) == "down",
            "new": lambda f: f.state.get(run(f), PHASE) == "new",
            "faulty": lambda f: run(f) in f.state.instance.faulty,
            "correct": lambda f: run(f) not in f.state.instance.faulty,
        }
        if word in tests:
            scope.uses.add("formula")
            return scope.defined(Code(BOOL, tests[word]))
    names: dict[str, Type] = {}
    match_ = matcher(node.pattern, subject.type, names)
    return scope.defined(Code(BOOL, lambda f: match_(run(f), f.names), names))


@meaning.register
def _survives(node: tree.SurvivesExpression, scope: Scope, expected: Type) -> Code:
    quorum, crashes = scope.spec.named(node.quorum.text), scope.value(node.crashes).run

    def run(frame: Frame) -> bool:
        total = len(domains.finite(scope.spec, frame.state, quorum.parts[0]) or ())
        if not 0 <= crashes(frame) <= total:
            raise Undecided("more crashes than nodes")
        sizes = range(total - crashes(frame) + 1)
        return any(domains.meets(scope.spec, frame.state, quorum.name, k, total) for k in sizes)

    return Code(BOOL, run)


@meaning.register
def _binary(node: tree.BinaryExpression, scope: Scope, expected: Type) -> Code:
    word = node.operator
    if word in ("+", "-"):
        left = content_of(meaning(node.left, scope, expected), node.left)
        if left.type.kind == "role":  # the name of a single role
            left = elements(node.left, scope)
        if left.type.parts == (ANY,):  # `{}` or `[]`
            right = scope.value(node.right).type
            left = left._replace(type=join(left.type, right) or replace(left.type, parts=(right,)))
        return sum_of(word, left, node.right, scope)
    if word == "*":
        if not _is_literal(node.left, scope) and not _is_literal(node.right, scope):
            return _product(node, replace(scope, clocks=None))
        return combined(INT, operator.mul, *scope.alike([node.left, node.right], INT))
    scope = replace(scope, clocks=None) if scope.clocks is not None else scope
    if word in ("//", "%"):
        return _division(node, scope)
    if word in ("and", "or", "implies"):
        return _connective(node, scope)
    if word == "iff":
        return combined(BOOL, operator.eq, scope.condition(node.left), scope.condition(node.right))
    if word == "not in":
        test = scope.defined(_membership(node, scope)).run
        return Code(BOOL, lambda f: not test(f))
    if word in ("=", "!="):
        equal = operator.eq if word == "=" else operator.ne
        sides = scope.alike([node.left, node.right], _option_among(node.left, node.right))
        return scope.defined(combined(BOOL, equal, *sides))
    rules = {"in": _membership, "includes": _includes, "before": events.before}
    return scope.defined(rules.get(word, _ordering)(node, scope))


def _product(node: tree.BinaryExpression, scope: Scope) -> Code:
    """Return a product of two variables. Repeated squaring would soon fill the memory."""

    def multiply(left: Value, right: Value) -> Value:
        if type(left) is int and type(right) is int and (left * right).bit_length() > _MOST_BITS:
            raise Undecided(f"a product of more than {_MOST_BITS} bits")
        return left * right

    return combined(INT, multiply, scope.value(node.left, INT), scope.value(node.right, INT))


def _division(node: tree.BinaryExpression, scope: Scope) -> Code:
    """Return a quotient or remainder, which is undefined if the divisor is 0."""

    def divide(left: Value, right: Value) -> Value:
        if right == 0:
            raise Undefined(node.span)
        return left // right if node.operator == "//" else left % right

    return combined(INT, divide, scope.value(node.left, INT), scope.value(node.right, INT))


def sum_of(word: str, left: Code, node: tree.Expression, scope: Scope) -> Code:
    """Return `left + node` or `left - node`, on numbers, sets or lists."""
    if left.type.kind not in ("set", "list"):
        right = content_of(meaning(node, scope, left.type), node)
        type_ = join(left.type, right.type) or left.type
        if word == "-" and type_.kind == "counter":
            return combined(type_, lambda a, b: max(a - b, 0), left, right)
        return combined(type_, operator.add if word == "+" else operator.sub, left, right)
    type_ = replace(left.type, name="")
    found = fitted(scope.value(node), type_, node).type
    if found != ANY and join(type_, found) is not None:
        type_ = join(type_, found) or type_
        right = scope.value(node, type_)
    else:
        right = packed(type_, [scope.value(node, type_.parts[0])])
    if type_.kind == "set":
        change = operator.or_ if word == "+" else operator.sub
        return combined(type_, lambda a, b: change(a, frozenset(b)), left, right)

    def concatenate(frame: Frame) -> Value:
        items = left.run(frame) + right.run(frame)
        frame.state.instance.meter.spend(len(items) // 4)
        return items

    return Code(type_, concatenate)


def _connective(node: tree.BinaryExpression, scope: Scope) -> Code:
    """Return `and`, `or` or `implies`. In a formula, either side can decide it."""
    left = scope.condition(node.left)
    right = (scope if node.operator == "or" else scope.binding(left.binds)).condition(node.right)
    first, second = left.run, right.run
    stops_at, result = node.operator == "or", node.operator != "and"

    def run(frame: Frame) -> Value:
        try:
            if first(frame) == stops_at:
                return result
        except Undecided:
            if left.binds or not scope.formula or second(frame) != result:
                raise
            return result
        return second(frame)

    run.__dict__["is_total"] = True
    return Code(BOOL, run, {**left.binds, **right.binds} if node.operator == "and" else {})


def _membership(node: tree.BinaryExpression, scope: Scope) -> Code:
    if isinstance(node.right, tree.CallExpression) and is_builtin(node.right, "range", scope):
        operands = scope.alike([node.left, *node.right.arguments], contents=True)
        return combined(BOOL, lambda x, *ends: (0, *ends)[-2] <= x < ends[-1], *operands)
    collection = elements(node.right, scope, scope.value(node.left).type)
    return combined(BOOL, member, scope.value(node.left, collection.type.parts[0]), collection)


def _includes(node: tree.BinaryExpression, scope: Scope) -> Code:
    assert isinstance(node.right, tree.NameExpression)
    spec, quorum = scope.spec, scope.spec.named(node.right.name.text)
    held = elements(node.left, scope, quorum.parts[0]).run
    base = None if node.base is None else elements(node.base, scope, quorum.parts[0]).run

    def run(frame: Frame) -> bool:
        all_ = base(frame) if base else domains.finite(spec, frame.state, quorum.parts[0]) or ()
        sizes = range(len(frozenset(held(frame)).intersection(all_)), -1, -1)
        frame.state.instance.meter.spend(len(sizes))
        return any(domains.meets(spec, frame.state, quorum.name, k, len(all_)) for k in sizes)

    return Code(BOOL, run)


def _ordering(node: tree.BinaryExpression, scope: Scope) -> Code:
    """Return an inequality. One in which the clocks of two nodes are written is exact."""
    compare, sides = _ORDERINGS[node.operator], [node.left, node.right]
    rounded = combined(BOOL, compare, *scope.alike(sides, contents=True))
    if scope.spec.drift is None or not scope.formula:
        return rounded
    clocks: list[str | None] = []
    exact = combined(BOOL, compare, *replace(scope, clocks=clocks).alike(sides, contents=True))
    if aged := [event for side in sides for event in time_bounds.events_in(side, scope)]:
        return time_bounds.for_some_ages(aged, exact, scope)
    if None not in clocks:
        return exact if len(set(clocks)) > 1 else rounded

    def either(frame: Frame) -> Value:
        """Whose clock a function reads is not tracked, so both readings have to agree."""
        if (result := rounded.run(frame)) != exact.run(frame):
            raise Undecided("it depends on whether a function's clock is rounded")
        return result

    return Code(BOOL, either) if clocks[1:] else rounded
