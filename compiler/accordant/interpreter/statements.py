"""Statements. They change the state of their frame.

The iterations of a loop run one after the other. Unless it awaits, the rules for loops make that
the same as running them at once.

An `await` raises `Suspended`, and each block, loop and `try` that this leaves adds its position.
To resume, they are entered again at these positions, from the outside in. Each block also adds the
outlines that stand before its position.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import singledispatch
from itertools import count, islice, takewhile
from math import floor

from accordant.diagnostics import Span
from accordant.interpreter import expressions, operations
from accordant.interpreter.binders import elements, is_builtin
from accordant.interpreter.patterns import Matcher, matcher
from accordant.interpreter.scope import Code, Run, Scope, combined, content_of, packed
from accordant.interpreter.spec import named, walk
from accordant.interpreter.state import CLOCK, SHARED, STATE, Copy, Frame, Outline, Position, State
from accordant.interpreter.values import (
    ANY,
    BOOL,
    INT,
    NONE,
    Map,
    Type,
    Undecided,
    Undefined,
    Value,
    is_option,
)
from accordant.syntax import tree

type Effect = tuple[Run, dict[str, Type]]
"""What a statement does, and the names that it binds for the rest of its block."""
type _Write = Callable[[Frame, Value], None]


class Disabled(Exception):
    """The handler is not enabled."""


class NoCandidate(Disabled):
    """No value fits the `pick` whose span is the argument."""


class Impossible(Exception):
    """A step cannot be taken; the argument says why."""


class Exit(Exception):
    """Leaves the enclosing blocks. `word` is `break`, `continue`, `return` or `Unknown`."""

    def __init__(self, word: str, value: Value = None) -> None:
        self.word, self.value = word, value


class Suspended(Exception):
    """A task waits. `awaits` has the ids of the expressions that it is in, outermost first."""

    def __init__(self, arguments: tuple[Value, ...]) -> None:
        self.arguments, self.awaits = arguments, list[int]()
        self.stack: list[Position] = []
        self.visible: dict[str, Value] = {}
        self.outlines: list[Outline] = []
        self.uncovered = False  # an `end invariant` hides the outlines of the enclosing blocks


class Failed(Exception):
    """An assertion is false."""

    def __init__(self, span: Span) -> None:
        self.span = span


def block(body: Sequence[tree.Statement], scope: Scope) -> Run:
    """Return the meaning of a sequence of statements."""
    return _block(body, scope)[0]


def _block(body: Sequence[tree.Statement], scope: Scope) -> Effect:
    """Return a block with the names that are known at its end."""
    runs, bound = list[Run](), dict[str, Type]()
    outlines: list[tuple[int, int, Run]] = []  # each with its index and its line
    ends: list[int] = []  # the index of each `end invariant`
    for statement in body:
        if isinstance(statement, tree.Assert) and statement.ends:
            ends.append(len(runs))
        elif isinstance(statement, tree.Assert) and statement.outline:
            formula = _as_formula(scope).condition(statement.condition)
            outlines.append((len(runs), statement.span.line, formula.run))
        run, names = effect(statement, scope)
        runs.append(run)
        scope = scope.binding(names)
        bound |= names

    def run_all(frame: Frame, resumed: int | None = None) -> None:
        frame.state.instance.meter.spend(3 * len(runs))
        for index in range(resumed or 0, len(runs)):
            try:
                enter(runs[index], frame, index == resumed)
            except Suspended as waiting:
                waiting.stack.append((run_all, index))
                if waiting.uncovered:
                    raise
                passed = [end for end in ends if end < index]
                waiting.outlines += (
                    Outline(line, holds, dict(frame.names))
                    for earlier, line, holds in outlines
                    if max(passed, default=0) <= earlier < index
                )
                waiting.uncovered = bool(passed)
                raise

    return run_all, bound


def enter(run: Run, frame: Frame, resumed: bool) -> None:
    """Run a statement or block; if it is `resumed`, from the next position of the task's stack."""
    stack = frame.activation.stack if resumed and frame.activation else ()
    if stack and (inner := stack[-1][0]) is not None:
        inner(frame, stack.pop()[1])
    else:  # a statement evaluates its `await` first, and that takes its own position
        run(frame)


@singledispatch
def effect(node: object, scope: Scope) -> Effect:
    """Return the meaning of one statement."""
    raise Undecided(f"the interpreter has no rule for {type(node).__name__}")


def _as_formula(scope: Scope) -> Scope:
    return replace(scope, formula=True)


def _scope_for(node: tree.Expression, scope: Scope) -> Scope:
    """Return the scope of a formula if the expression is no code."""
    trial = replace(scope, uses=set())
    trial.value(node)
    return _as_formula(scope) if "formula" in trial.uses else scope


def _has_no_code(nodes: Sequence[tree.Statement | tree.Branch | tree.Case], scope: Scope) -> bool:
    """Whether only claims and ghosts depend on the conditions here, which makes them formulas."""
    inner: Sequence[tree.Statement | tree.Branch | tree.Case]
    for node in nodes:
        match node:
            case tree.If():
                inner = (*node.branches, *(node.otherwise or ()))
            case tree.Match():
                inner = node.cases
            case tree.Branch() | tree.Case():
                inner = node.body
            case tree.Assign() | tree.Clear() if _is_to_ghost(node, scope):
                inner = ()
            case tree.Assert(ghost=True) | tree.Assume():
                inner = ()
            case _:
                return False
        if not _has_no_code(inner, scope):
            return False
    return not any(walk(nodes, tree.AskExpression)) and not any(walk(nodes, tree.AwaitExpression))


# --- assignments -----------------------------------------------------------------------


def _variable(target: tree.Expression, scope: Scope) -> tuple[str | None, _Write]:
    """Return the name of the ghost of which the target is a part, if any, and how to write that
    whole variable or local.
    """
    if isinstance(target, tree.FieldExpression | tree.IndexExpression):
        if isinstance(target, tree.IndexExpression) or target.subject.span.text != "self":
            return _variable(target.subject, scope)
        target = tree.NameExpression(target.field, target.span)
    assert isinstance(target, tree.NameExpression)
    name = target.name.text
    own = named(scope.role.variables, name) if scope.role else None
    if own is None and (key := scope.local(name)) in scope.names:
        return None, lambda f, value: f.names.update({key: value})
    scope.uses.add(f"assigns {name}")
    return (
        name if getattr(own or scope.spec.declared.get(name), "kind", "") == "ghost" else None,
        lambda f, value: f.state.put(f.node if own else SHARED, name, value),
    )


def _is_to_ghost(node: tree.Assign | tree.Clear, scope: Scope) -> bool:
    if isinstance(node, tree.Assign):
        return _variable(node.target, scope)[0] is not None
    return _variable(tree.NameExpression(node.variable, node.span), scope)[0] is not None


def _writer(target: tree.Expression, scope: Scope) -> _Write:
    if not isinstance(target, tree.FieldExpression | tree.IndexExpression):
        return _variable(target, scope)[1]
    whole = scope.value(target.subject)
    if whole.type.kind == "role":
        return _variable(target, scope)[1]
    write = _writer(target.subject, scope)
    if is_option(whole.type):
        whole = content_of(whole, target.subject)
        write = _as_option(write)
    if isinstance(target, tree.FieldExpression):
        index = whole.type.labels.index(target.field.text)
        return lambda f, value: write(f, _with(whole.run(f), index, value))
    key = expressions.key_of(target, scope, whole.type).run
    if whole.type.kind == "map":
        return lambda f, value: write(f, whole.run(f).updated(key(f), value))
    find = expressions.position(target, scope)
    return lambda f, value: write(f, _with(whole.run(f), find(whole.run(f), key(f)), value))


def _as_option(write: _Write) -> _Write:
    return lambda f, value: write(f, (1, value))


def _with(items: tuple[Value, ...], index: int, value: Value) -> tuple[Value, ...]:
    return (*items[:index], value, *items[index + 1 :])


def _assignment(
    target: tree.Expression, scope: Scope, new: Callable[[Code, Scope], Code]
) -> Effect:
    """Assign what `new` makes of the present value. A ghost may lose its value, and no more."""
    ghost, write_all = _variable(target, scope)
    if ghost is not None:
        scope = _as_formula(scope)
    write, value = _writer(target, scope), new(scope.value(target), scope).run

    def run(frame: Frame) -> None:
        try:
            write(frame, value(frame))
        except (Undecided, Undefined) as error:
            if ghost is None:
                raise
            undefined = Undecided(f"the ghost `{ghost}` has an undefined value")
            write_all(frame, error if isinstance(error, Undecided) else undefined)

    return run, {}


@effect.register
def _assign(node: tree.Assign, scope: Scope) -> Effect:
    def new(present: Code, inner: Scope) -> Code:
        if node.operator != ":=":
            content = content_of(present, node.target)
            found = expressions.sum_of(node.operator[0], content, node.value, inner)
            return found if content is present else combined(present.type, lambda v: (1, v), found)
        if present.type.kind == "map" and isinstance(node.value, tree.SetExpression):
            return combined(present.type, lambda m: Map((), m.default), present)
        return inner.value(node.value, present.type)

    return _assignment(node.target, scope, new)


@effect.register
def _clear(node: tree.Clear, scope: Scope) -> Effect:
    def new(present: Code, inner: Scope) -> Code:
        names: dict[str, Type] = {}
        match_ = matcher(node.pattern, present.type.parts[0], names)
        test = inner.binding(names).condition(node.condition).run

        def run(f: Frame) -> Map:
            old = present.run(f)
            kept = [e for e in old.entries.items() if not (match_(e[0], f.names) and test(f))]
            return Map(kept, old.default)

        return Code(present.type, run)

    return _assignment(tree.NameExpression(node.variable, node.variable.span), scope, new)


@effect.register
def _perform(node: tree.Perform, scope: Scope) -> Effect:
    call, spec = node.call, scope.spec
    assert scope.role is not None or call.node is not None
    if call.node is not None and call.node.span.text != "self":  # `append` or `extend`
        more = call.arguments[0]
        if call.function.text == "append":
            more = tree.ListExpression((more,), more.span)
        return _assign(tree.Assign(call.node, "+=", more, node.span), scope)
    procedure = named(scope.role.procedures if scope.role else (), call.function.text)
    fields = spec.record("", procedure.parameters)
    key = (id(procedure), scope.formula)
    if key not in spec.compiled:
        names = dict(zip(fields.labels, fields.parts, strict=True))
        inner = Scope(spec, scope.role, scope.formula, names)
        spec.compiled[key] = block(procedure.body, inner), inner.uses
    body, uses = spec.compiled[key]
    scope.uses.update(uses)
    arguments = packed(ANY, scope.arguments(procedure.parameters, call.arguments)).run

    def run(f: Frame) -> None:
        names = dict(zip(fields.labels, arguments(f), strict=True))
        body(Frame(f.state, f.node, names, f.activation))

    return run, {}


@effect.register
def _become(node: tree.Become, scope: Scope) -> Effect:
    scope.uses.add(f"assigns {STATE}")
    return lambda f: f.state.put(f.node, STATE, node.state.text), {}


# --- control ---------------------------------------------------------------------------


@effect.register
def _let(node: tree.Let, scope: Scope) -> Effect:
    declared = ANY if node.type is None else scope.spec.type(node.type)
    value = _scope_for(node.value, scope).value(node.value, declared)
    names: dict[str, Type] = {}
    match_ = matcher(node.pattern, value.type if node.type is None else declared, names)
    return lambda f: match_(value.run(f), f.names), names


@effect.register
def _if(node: tree.If, scope: Scope) -> Effect:
    branches = []
    for index, branch in enumerate(node.branches):
        if _has_no_code((*node.branches[index:], *(node.otherwise or ())), scope):
            scope = _as_formula(scope)
        scope = _scope_for(branch.condition, scope)
        test = scope.condition(branch.condition)
        branches.append((test.run, block(branch.body, scope.binding(test.binds))))
    otherwise = block(node.otherwise or (), scope)
    return lambda f: next((body for test, body in branches if test(f)), otherwise)(f), {}


@effect.register
def _match(node: tree.Match, scope: Scope) -> Effect:
    scope = _as_formula(scope) if _has_no_code((node,), scope) else _scope_for(node.subject, scope)
    subject, cases = scope.value(node.subject), []
    for index, case in enumerate(node.cases):
        if _has_no_code(node.cases[index:], scope):
            scope = _as_formula(scope)
        names: dict[str, Type] = {}
        match_ = matcher(case.pattern, subject.type, names)
        written = case.guard or tree.BoolLiteral(True, case.span)
        inner = _scope_for(written, scope.binding(names))
        guard = inner.condition(written)
        fits = _fits(subject, case.pattern, match_, scope)
        cases.append((fits, guard.run, block(case.body, inner.binding(guard.binds))))

    def run(frame: Frame) -> None:
        for fits, guard, body in cases:
            if fits(frame) and guard(frame):
                body(frame)
                return

    return run, {}


def _fits(subject: Code, pattern: tree.Pattern, match_: Matcher, scope: Scope) -> Run:
    """Return the test of a case. In a formula, only `_` fits an undefined subject."""
    if isinstance(pattern, tree.NamePattern) and pattern.name.text == "_":
        return lambda frame: True
    return scope.defined(Code(BOOL, lambda frame: match_(subject.run(frame), frame.names))).run


@effect.register
def _for(node: tree.For, scope: Scope) -> Effect:
    if any(walk(node.body, tree.AwaitExpression)):
        return _each(node, scope)
    scope = _scope_for(node.domain, scope)
    domain = elements(node.domain, scope)
    names: dict[str, Type] = {}
    match_ = matcher(node.pattern, domain.type.parts[0], names)
    body = block(node.body, scope.binding(names))

    def run(frame: Frame) -> None:
        assert frame.activation is not None
        outer, this = frame.activation.loops, object()
        was_parallel = frame.activation.parallel
        frame.activation.parallel = True
        for number, element in enumerate(domain.run(frame)):
            if domain.type.kind == "set":
                frame.activation.loops = (*outer, (this, number))
            match_(element, frame.names)
            _pass(body, frame)
        frame.activation.loops = outer
        frame.activation.parallel = was_parallel

    return run, {}


def _pass(body: Run, frame: Frame) -> None:
    """Run the body of a loop once, where it does not await."""
    try:
        body(frame)
    except Exit as exit_:
        if exit_.word != "continue":
            raise


@effect.register
def _pick(node: tree.Pick, scope: Scope) -> Effect:
    written = node.domain
    name = written.name.text if isinstance(written, tree.NameExpression) else ""
    declared = None if name in scope.names else scope.spec.declared.get(name)
    if name == "bool":
        both = tuple(tree.BoolLiteral(value, written.span) for value in (False, True))
        written = tree.SetExpression(both, written.span)
    is_type = isinstance(declared, tree.OrderedDeclaration | tree.CounterDeclaration)
    domain = None if is_type else elements(written, scope)
    type_ = scope.spec.named(name) if domain is None else domain.type.parts[0]
    names: dict[str, Type] = {}
    match_ = matcher(node.pattern, type_, names)
    test = scope.binding(names).condition(node.condition or tree.BoolLiteral(True, node.span))

    def run(frame: Frame) -> None:
        def fits(value: Value) -> bool:
            frame.state.instance.meter.spend(1)
            return match_(value, frame.names) and bool(test.run(frame))

        if domain is not None:
            options = list(filter(fits, domain.run(frame)))
        elif not (options := list(islice(filter(fits, islice(count(), 1000)), 3))):
            raise Undecided(f"no small value of {name} fits a `pick`")
        if not options:
            raise NoCandidate(node.span)
        chosen = frame.choose("pick", type_, options)
        if not fits(chosen) or (domain is not None and chosen not in options):
            raise Disabled

    return run, {**names, **test.binds}


def _check(condition: Code, error: Callable[[], Exception]) -> Effect:
    def run(frame: Frame) -> None:
        if not condition.run(frame):
            raise error()

    return run, dict(condition.binds)


@effect.register
def _require(node: tree.Require, scope: Scope) -> Effect:
    return _check(scope.condition(node.condition), Disabled)


@effect.register
def _assume(node: tree.Assume, scope: Scope) -> Effect:
    run, names = _check(_as_formula(scope).condition(node.condition), Disabled)

    def assume(frame: Frame) -> None:
        if names or frame.activation is None or frame.activation.assuming:
            run(frame)

    return assume, names


@effect.register
def _assert(node: tree.Assert, scope: Scope) -> Effect:
    run, names = _check(_as_formula(scope).condition(node.condition), lambda: Failed(node.span))
    if node.outline:  # what its patterns bind ends with it
        names = {}

    def check(frame: Frame) -> None:
        if node.outline and frame.state.mixed is not None:  # it is a lemma about one version
            return
        try:
            run(frame)
        except Undecided as reason:
            frame.state.instance.open_assertions.setdefault(node.span, str(reason))
            if names:
                raise

    return check, names


@effect.register
def _linearize(node: tree.Linearize, scope: Scope) -> Effect:
    operation = _as_formula(scope).value(node.operation) if node.operation else None
    return lambda f: operations.mark(scope.spec, f, operation), {}


# --- sequential code -------------------------------------------------------------------


@effect.register
def _await(node: tree.Await, scope: Scope) -> Effect:
    return scope.value(node.value).run, {}


@effect.register(tree.Return)
@effect.register(tree.Jump)
def _exit(node: tree.Return | tree.Jump, scope: Scope) -> Effect:
    word, written = ("return", node.value) if isinstance(node, tree.Return) else (node.word, None)
    value = None if written is None else scope.value(written, scope.result).run

    def run(frame: Frame) -> None:
        raise Exit(word, None if value is None else value(frame))

    return run, {}


def _loop(advance: Run, body: Run) -> Run:
    """Return the loop that runs its body for as long as `advance` is true."""

    def run(frame: Frame, resumed: bool = False) -> None:
        while resumed or advance(frame):
            frame.state.instance.meter.spend(1)
            try:
                enter(body, frame, resumed)
            except Suspended as waiting:
                waiting.stack.append((run, True))
                raise
            except Exit as exit_:
                if exit_.word == "break":
                    return
                if exit_.word != "continue":
                    raise
            resumed = False

    return run


@effect.register
def _while(node: tree.While, scope: Scope) -> Effect:
    test = scope.condition(node.condition)
    return _loop(test.run, block(node.body, scope.binding(test.binds))), {}


def _skips(body: Sequence[tree.Statement], scope: Scope) -> Run | None:
    """Return the test whether a pass ends before it can await or leave; None if none does."""
    if not body or (isinstance(body[0], tree.Jump) and body[0].word == "continue"):
        return lambda frame: True
    first, rest = body[0], body[1:]
    if isinstance(first, tree.If | tree.Match) and _is_sequential(first, scope):
        return _skips_by_cases(first, rest, scope)
    if _is_sequential(first, scope):
        return None
    run, names = effect(first, scope)
    following = _skips(rest, scope.binding(names))
    if following is None or not isinstance(first, tree.Let):
        return following

    def test(frame: Frame) -> Value:
        run(frame)
        return following(frame)

    return test


def _skips_by_cases(
    node: tree.If | tree.Match, rest: Sequence[tree.Statement], scope: Scope
) -> Run | None:
    always = tree.BoolLiteral(True, node.span)
    cases: list[tuple[tree.Expression, Sequence[tree.Statement]]] = []
    if isinstance(node, tree.If):
        cases += ((branch.condition, branch.body) for branch in node.branches)
        cases.append((always, node.otherwise or ()))
    else:
        for case in node.cases:
            fits = tree.IsExpression(node.subject, case.pattern, case.span)
            both = tree.BinaryExpression("and", fits, case.guard or always, case.span, case.span)
            cases.append((both, case.body))
    tests: list[tuple[Run, Run | None]] = []
    for written, body in cases:
        condition = _scope_for(written, scope).condition(written)
        tests.append((condition.run, _skips((*body, *rest), scope.binding(condition.binds))))
    if all(skips is None for _, skips in tests):
        return None

    def test(frame: Frame) -> Value:
        skips = next(skips for holds, skips in tests if holds(frame))
        return skips is not None and skips(frame)

    return test


def _is_sequential(node: tree.Statement, scope: Scope) -> bool:
    """Whether a statement can await, make a fresh value, or leave the pass that it is in."""
    kinds = [tree.AwaitExpression, tree.FreshExpression, tree.Return]
    if not isinstance(node, tree.For):  # a `continue` in a loop is its own
        kinds.append(tree.Jump)
    own = scope.role.procedures if scope.role else ()
    called = (named(own, one.call.function.text) for one in walk((node,), tree.Perform))
    inner = (statement for procedure in called if procedure for statement in procedure.body)
    return any(any(walk((node,), kind)) for kind in kinds) or any(
        _is_sequential(statement, scope) for statement in inner
    )


def _each(node: tree.For, scope: Scope) -> Effect:
    """Return a `for` that awaits. How far it is, formulas can read like locals."""
    domain, names = elements(node.domain, scope), dict[str, Type]()
    element, counts = domain.type.parts[0], is_builtin(node.domain, "range", scope)
    match_ = matcher(node.pattern, element, names)
    remaining, following, stop, position = (
        f"{word} of {id(node)}" for word in ("remaining", "next", "stop", "position")
    )
    if is_builtin(node.domain, "enumerate", scope):
        names |= {remaining: Type("list", "", element.parts[1:]), position: INT}
    else:
        names |= {following: element, stop: element} if counts else {remaining: domain.type}
    left = f"what is left of {id(node)}"

    inner = scope.binding(names)
    body = block(node.body, inner)
    skips = _skips(node.body, inner)

    def skip_ahead(frame: Frame) -> None:
        """Run the passes that do not await: all of a set, and the leading ones of a list."""
        assert frame.activation is not None
        items = frame.names[left]

        def is_skipped(item: Value) -> bool:
            assert skips is not None
            return bool(match_(item, frame.names) and skips(frame))

        if domain.type.kind == "list":
            skipped = list(takewhile(is_skipped, items))
            frame.names[left] = items[len(skipped) :]
        else:
            skipped = list(filter(is_skipped, items))
            frame.names[left] = items.difference(skipped)
        outer, this = frame.activation.loops, object()
        for number, item in enumerate(skipped):
            if domain.type.kind == "set":
                frame.activation.loops = (*outer, (this, number))
            match_(item, frame.names)
            _pass(body, frame)
        frame.activation.loops = outer

    def advance(frame: Frame) -> bool:
        if skips is not None:
            skip_ahead(frame)
        if not (items := frame.names[left]):
            return False
        if domain.type.kind == "list":
            item, rest = items[0], items[1:]
        elif (item := frame.choose("pick", element, list(items))) in items:
            rest = items - {item}
        else:
            raise Impossible("the loop does not have that element left")
        frame.names[left] = frame.names[remaining] = rest
        if position in names:
            frame.names |= {remaining: tuple(one for _, one in rest), position: item[0] + 1}
        elif counts:
            frame.names |= {following: item + 1, stop: items[-1] + 1}
        return match_(item, frame.names)

    loop = _loop(advance, body)

    def run(frame: Frame) -> None:
        frame.names[left] = domain.run(frame)
        loop(frame)

    return run, {}


def _leaves(body: Sequence[tree.Statement], only_by_if: bool = False) -> bool:
    match body[-1] if body else None:
        case tree.If(branches=branches, otherwise=otherwise):
            blocks = [otherwise or (), *(one.body for one in branches)]
        case tree.Match(cases=cases) if not only_by_if:
            blocks = [one.body for one in cases]
        case tree.Try(body=tried, otherwise=caught) if not only_by_if:
            blocks = [tried, caught]
        case last:
            return isinstance(last, tree.Return | tree.Jump)
    return all(_leaves(one, only_by_if) for one in blocks)


def _outliving(node: tree.Try, scope: Scope) -> set[str]:
    """Return the names that can stay after a `try`: those of its `let`s, and those used later."""
    if not _leaves(node.otherwise):
        return set()
    assert scope.role is not None
    handlers = [*walk((scope.role,), tree.Handler), *scope.role.procedures]
    code = [one for one in handlers if any(part is node for part in walk((one,), tree.Try))]
    end = node.span.end_line
    found = {one.name.text for one in walk(code, tree.NameExpression) if one.span.line >= end}
    if _leaves(node.otherwise, only_by_if=True):
        patterns = [one.pattern for one in node.body if isinstance(one, tree.Let)]
        found.update(one.name.text for one in walk(patterns, tree.NamePattern))
    return found


@effect.register
def _try(node: tree.Try, scope: Scope) -> Effect:
    """The names that outlive it get keys of their own, since inner blocks may bind them again."""
    (body, bound), otherwise = _block(node.body, scope), block(node.otherwise, scope)
    outliving = _outliving(node, scope)
    kept = {
        f"{key} after {id(node)}": key for key in bound if key.partition(" after ")[0] in outliving
    }

    def run(frame: Frame, resumed: bool = False) -> None:
        try:
            enter(body, frame, resumed)
        except Suspended as waiting:
            waiting.stack.append((run, True))
            raise
        except Exit as exit_:
            if exit_.word != "Unknown":
                raise
            otherwise(frame)
        frame.names |= {key: frame.names[name] for key, name in kept.items()}

    return run, {key: bound[name] for key, name in kept.items()}


# --- messages, outputs and timers ------------------------------------------------------


def send(state: State, name: str, order: str, row: tuple[Value, ...], loops: Value = ()) -> None:
    """Put a message into the network; `order` is that of its links."""
    state.instance.meter.spend(1)
    state.record("sent", name, row)
    if order:
        serial = (state.number, len(state.pending))
        state.pending = (*state.pending, Copy(name, row, order == "fifo", serial, loops))


def _sending(message: tree.Message, receivers: Run, role: str, scope: Scope) -> Effect:
    assert scope.role is not None
    spec, name = scope.spec, message.name.text
    spec.channels[scope.role.name.text, name, role] = None
    fields = packed(ANY, scope.arguments(spec.fields(name), message.arguments)).run
    order = spec.order(name)

    def run(f: Frame) -> None:
        assert f.activation is not None
        for receiver in receivers(f):  # with no receiver, the fields are not evaluated
            send(f.state, name, order, (f.node, receiver, *fields(f)), f.activation.loops)

    return run, {}


@effect.register
def _send(node: tree.Send, scope: Scope) -> Effect:
    receivers = elements(node.receiver, scope)
    return _sending(node.message, receivers.run, receivers.type.parts[0].name, scope)


@effect.register
def _reply(node: tree.Reply, scope: Scope) -> Effect:
    role = scope.names["the sender"].name
    return _sending(node.message, lambda f: [f.names["the sender"]], role, scope)


@effect.register
def _broadcast(node: tree.Broadcast, scope: Scope) -> Effect:
    receivers = tree.NameExpression(node.role, node.role.span)
    return _send(tree.Send(node.message, receivers, node.span), scope)


@effect.register
def _output(node: tree.OutputStatement, scope: Scope) -> Effect:
    spec, name = scope.spec, node.output.name.text
    fields = packed(ANY, scope.arguments(spec.fields(name), node.output.arguments)).run
    if scope.role is not None and scope.role.sequential:
        return lambda f: f.state.record("result", "", (name, *fields(f))), {}
    return lambda f: operations.output(spec, f.state, name, (f.sender, None, *fields(f))), {}


@effect.register(tree.Arm)
@effect.register(tree.Disarm)
def _arm(node: tree.Arm | tree.Disarm, scope: Scope) -> Effect:
    assert scope.role is not None
    timer = named(scope.role.timers, node.timer.name.text)
    name, delay = f"timer {timer.name.text}", (timer.delay or (150, 300))[0]
    key = packed(ANY, scope.arguments(timer.fields, node.timer.arguments)).run

    def run(f: Frame) -> None:
        deadlines, which = f.state.get(f.node, name), key(f)
        if isinstance(node, tree.Disarm):
            f.state.put(f.node, name, deadlines.updated(which, NONE))
        elif not node.if_idle or deadlines[which] == NONE:
            due = floor(f.state.get(f.node, CLOCK)) + delay
            f.state.put(f.node, name, deadlines.updated(which, (1, due)))

    return run, {}
