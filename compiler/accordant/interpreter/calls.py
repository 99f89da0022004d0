"""Calls: of functions, definitions and histories, of constructors, and of what is built in."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from accordant.interpreter import events, task_formulas, time_bounds
from accordant.interpreter.binders import bind, elements, generated, inside, is_builtin, quantified
from accordant.interpreter.conversion import Unconvertible, convert, counterpart, image
from accordant.interpreter.patterns import matcher
from accordant.interpreter.scope import (
    Code,
    Run,
    Scope,
    combined,
    constant,
    fitted,
    keyword,
    meaning,
    packed,
    undecided,
)
from accordant.interpreter.spec import named, walk
from accordant.interpreter.state import SHARED, Frame, State
from accordant.interpreter.unknowns import Collection, attempt, settle
from accordant.interpreter.values import (
    ANY,
    BOOL,
    INT,
    NONE,
    Type,
    Undecided,
    Undefined,
    Value,
    join,
    option_of,
    set_of,
)
from accordant.syntax import tree


@meaning.register
def _call(node: tree.CallExpression, scope: Scope, expected: Type) -> Code:
    name, spec = node.function.text, scope.spec
    if node.node is not None:
        holder = scope.value(node.node)
        if node.node.span.text != "self":
            scope.uses.add("formula")
        role = spec.declared[holder.type.name]
        return _routine(named(role.functions, name), role, holder.run, node, scope)
    if scope.role is not None and (own := named(scope.role.functions, name)):
        return _routine(own, scope.role, lambda f: f.node, node, scope)
    if (number := expected.case(name)) is not None:
        return case(expected, number, node.arguments, scope)
    match spec.declared.get(name):
        case tree.FunctionDeclaration() | tree.DefinitionDeclaration() as routine:
            return _routine(routine, None, lambda _: SHARED, node, scope)
        case tree.RecordDeclaration(fields=fields):
            return packed(spec.named(name), scope.arguments(fields, node.arguments))
        case tree.VariableDeclaration(parameters=fields, type=result) if fields:
            key = packed(ANY, scope.arguments(fields, node.arguments)).run
            return Code(spec.type(result), lambda f: f.state.get(SHARED, name)[key(f)])
    unions = spec.unions_with(name)
    if len(unions) == 1:
        return case(unions[0], unions[0].case(name) or 0, node.arguments, scope)
    if unions or not node.arguments:
        return undecided(f"the type of `{name}` is not known")
    return _builtin(node, scope, expected)


def case(union: Type, number: int, arguments: Sequence[tree.Expression], scope: Scope) -> Code:
    """Return a value of an enum or union."""
    fields = scope.spec.fields(union.parts[number].name, union.name)
    return packed(union, [constant(INT, number), *scope.arguments(fields, arguments, "case")])


def _routine(
    routine: tree.FunctionDeclaration | tree.DefinitionDeclaration,
    role: tree.RoleDeclaration | None,
    holder: Run,
    call: tree.CallExpression,
    scope: Scope,
) -> Code:
    spec, is_function = scope.spec, isinstance(routine, tree.FunctionDeclaration)
    written = getattr(routine, "result", None)
    result = spec.type(written) if written else ANY if is_function else BOOL
    exact = is_function and scope.clocks is not None
    fields = spec.record("", routine.parameters)
    names = dict(zip(fields.labels, fields.parts, strict=True))
    if exact:  # the body can use a parameter both where clocks are exact and where they are rounded
        names |= {f"exact {label}": type_ for label, type_ in names.items()}
    key = (id(routine), scope.formula, exact)
    if key not in spec.compiled:
        inner = Scope(spec, role, scope.formula, names, clocks=[] if exact else None)
        spec.compiled[key] = (
            fitted(meaning(routine.body, inner, result), result, routine.body).run,
            inner,
        )
    body, inner = spec.compiled[key]
    scope.uses.update(inner.uses, () if is_function else ("formula",))
    if exact and scope.clocks is not None:
        scope.clocks.extend(None for _ in inner.clocks)
    given = scope.arguments(routine.parameters, call.arguments)
    if exact:
        given += scope.arguments(routine.parameters, call.arguments, "exact")
    arguments = [(label, code.run) for label, code in zip(names, given, strict=True)]

    def run(frame: Frame) -> Value:
        frame.state.instance.meter.spend(1)
        names = {label: argument(frame) for label, argument in arguments}
        return body(Frame(frame.state, holder(frame), names, frame.activation))

    def ever(frame: Frame) -> Iterator[Value]:
        names = {label: argument(frame) for label, argument in arguments}
        holds = scope.defined(Code(BOOL, body)).run
        state: State | None = frame.state
        stored = frame.state.instance.stored
        while state is not None:
            state.instance.meter.spend(1)
            yield attempt(holds, Frame(stored(state) if stored else state, SHARED, names))
            state = state.previous

    if getattr(routine, "history", False):
        return scope.defined(Code(BOOL, lambda f: settle(ever(f), True)))
    return scope.defined(Code(BOOL, run)) if result == BOOL else Code(result, run)


def _builtin(node: tree.CallExpression, scope: Scope, expected: Type) -> Code:
    name, first = node.function.text, node.arguments[0]
    if name in ("min", "max"):
        return _extreme(node, scope, expected)
    scope = replace(scope, clocks=None)
    match name:
        case "old":
            return _old(first, scope, expected)
        case "total":
            members = elements(first, scope)
            return combined(INT, len, members)
        case "size" | "len" | "repeated" if isinstance(first, tree.SentExpression):
            found = events.occurrences(first, scope)
            if name == "repeated":
                return scope.defined(Code(BOOL, lambda f: len(list(found(f))) > 1))
            return Code(INT, lambda f: len(list(found(f))))
        case "size" | "len" if isinstance(first, tree.CallExpression) and is_builtin(
            first, "range", scope
        ):
            bounds = scope.alike(first.arguments, contents=True)
            return combined(INT, lambda *ends: max(ends[-1] - (0, *ends)[-2], 0), *bounds)
        case "size" | "len":
            return combined(INT, len, elements(first, scope))
        case "sum":
            return combined(INT, sum, elements(first, scope, INT))
        case "abs":
            return combined(INT, abs, scope.content(first))
        case "set" | "range":
            items = elements(first if name == "set" else node, scope, inside(expected, "set"))
            return combined(set_of(items.type.parts[0]), frozenset, items)
        case "list":
            items = elements(first, scope, inside(expected, "list"))
            return combined(items.type, tuple, items)
        case "is_prefix":
            return scope.defined(
                combined(BOOL, _is_prefix, *scope.alike(node.arguments, contents=True))
            )
        case "age":
            return time_bounds.age(first)
        case "delayed":
            return task_formulas.delayed(node, scope)
        case "deadline":
            return _deadline(first, scope)
    return undecided(f"the interpreter has no rule for `{name}`")


def _is_prefix(start: Value, whole: Value) -> bool:
    if type(start) is Collection:
        return any(start == whole[:length] for length in range(len(whole) + 1))
    return bool(start == whole[: len(start)])


def _old(node: tree.Expression, scope: Scope, expected: Type) -> Code:
    """Return the value before the step. In a migration, that state is the other version's."""
    if scope.other is None:
        scope.uses.update(("old", "formula"))
        code = scope.value(node, expected)
    else:
        role = scope.other.roles[scope.role.name.text] if scope.role else None
        code = replace(scope, spec=scope.other, role=role, other=None).value(node)
        mentioned = {name.text for name in walk(node, tree.Name)}
        types = (type_ for name, type_ in scope.names.items() if name in mentioned)
        if any(counterpart(type_, scope.other) != type_ for type_ in types):
            return undecided("`old` reads a local whose type changes", code.type)

    def run(frame: Frame) -> Value:
        if frame.state.previous is None:
            raise Undecided("there is no earlier state")
        return code.run(Frame(frame.state.previous, frame.node, frame.names))

    if scope.other is None:
        return Code(code.type, run, code.binds)
    type_ = image(code.type, scope.other, scope.spec)

    def converted(frame: Frame) -> Value:
        try:
            return convert(run(frame), code.type, type_, scope.spec)
        except Unconvertible:
            raise Undecided("a migration reads a value that its version lacks") from None

    return Code(type_, converted)


def _deadline(node: tree.Expression, scope: Scope) -> Code:
    scope.uses.add("formula")
    if isinstance(node, tree.FieldExpression):
        node = tree.CallExpression(node.field, (), node.span, node.subject)
    elif isinstance(node, tree.NameExpression):
        node = tree.CallExpression(node.name, (), node.span)
    assert isinstance(node, tree.CallExpression)
    name = node.function.text
    who = scope.value(node.node or tree.NameExpression(tree.Name("self", node.span), node.span))
    timer = named(scope.spec.declared[who.type.name].timers, name)
    key = packed(ANY, scope.arguments(timer.fields, node.arguments)).run
    return Code(option_of(INT), lambda f: f.state.get(who.run(f), f"timer {name}")[key(f)])


def _extreme(node: tree.CallExpression, scope: Scope, expected: Type) -> Code:
    """Return `min` or `max`, of several values or of a collection."""
    word = node.function.text
    best = min if word == "min" else max
    options = dict(pair for pair in map(keyword, node.arguments) if pair)
    plain = [argument for argument in node.arguments if keyword(argument) is None]
    if len(plain) > 1:
        operands = scope.alike(plain, expected, contents=True)
        items = packed(set_of(operands[0].type), operands)
    else:
        items = elements(plain[0], scope, expected)
    type_, fallback, rank = items.type.parts[0], None, None
    if "default" in options:
        fallback = scope.value(options["default"], type_)
        type_ = join(type_, fallback.type) or type_
    if isinstance(key := options.get("key"), tree.Lambda):
        names: dict[str, Type] = {}
        match_ = matcher(key.pattern, type_, names)
        rank = scope.binding(names).content(key.body).run

    def run(frame: Frame) -> Value:
        values = list(items.run(frame))
        otherwise = fallback.run(frame) if fallback else None
        if not values:
            if fallback is None:
                raise Undefined(node.span)
            return otherwise
        if rank is None:
            return best(values)
        ranks = [match_(value, frame.names) and rank(frame) for value in values]
        tied = [value for value, r in zip(values, ranks, strict=True) if r == best(ranks)]
        chosen = frame.choose(word, type_, tied) if tied[1:] else tied[0]
        return chosen if chosen in tied else tied[0]

    return Code(type_, run)


@meaning.register
def _first(node: tree.FirstExpression, scope: Scope, expected: Type) -> Code:
    items = elements(node.domain, scope)
    type_ = items.type.parts[0]
    names: dict[str, Type] = {}
    match_ = matcher(node.pattern, type_, names)
    inner = scope.binding(names)
    test = inner.condition(node.condition or tree.BoolLiteral(True, node.span))
    rank = inner.binding(test.binds).content(node.key).run

    def run(frame: Frame) -> Value:
        ranks = {}
        for value in items.run(frame):
            frame.state.instance.meter.spend(1)
            if match_(value, frame.names) and test.run(frame):
                ranks[value] = rank(frame)
        if not ranks:
            return NONE
        least = min(ranks.values())
        tied = [value for value in ranks if ranks[value] == least]
        chosen = frame.choose("min", type_, tied) if tied[1:] else tied[0]
        return 1, chosen if chosen in tied else tied[0]

    return Code(option_of(type_), run)


@meaning.register
def _aggregate(node: tree.AggregateExpression, scope: Scope, expected: Type) -> Code:
    word, generator = node.function.text, node.generator
    scope = replace(scope, clocks=None)
    if word == "sum":
        return combined(INT, sum, generated(generator, scope, INT, summed=True))
    if word not in ("any", "all"):
        return meaning(tree.CallExpression(node.function, (generator,), node.span), scope, expected)
    body = generator.element
    if generator.condition is not None:
        connective = "and" if word == "any" else "implies"
        body = tree.BinaryExpression(connective, generator.condition, body, node.span, node.span)
    bound = bind(generator.binders, scope)
    return quantified(bound, bound.scope.condition(body).run, word == "any")


def setting(name: str, declared: tree.SettingRange) -> Code:
    """Return a setting: any value of its range, which stays the same during a step.

    A search is offered the default and the values at the ends. A given execution may have any.
    """
    near = (declared.low, declared.low + 1, declared.default, declared.high - 1, declared.high)
    offered = sorted({value for value in near if declared.low <= value <= declared.high})

    def run(frame: Frame) -> Value:
        assert frame.activation is not None
        answers = frame.activation.answers
        if name not in answers:
            answers[name] = frame.choose(f"ask {name}", INT, offered)
        return max(declared.low, min(answers[name], declared.high))

    return Code(INT, run)


@meaning.register
def _ask(node: tree.AskExpression, scope: Scope, expected: Type) -> Code:
    question = scope.spec.declared[node.question.text]
    type_ = scope.spec.type(question.result)
    arguments = packed(ANY, scope.arguments(question.fields, node.arguments)).run

    def run(frame: Frame) -> Value:
        assert frame.activation is not None
        key, answers = (node.question.text, arguments(frame)), frame.activation.answers
        # A repeated question is offered its earlier answer; a given execution may have another.
        earlier = (answers[key],) if key in answers else ()
        answers[key] = frame.choose(f"ask {node.question.text}", type_, earlier)
        return answers[key]

    return Code(type_, run)
