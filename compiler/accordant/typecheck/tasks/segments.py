"""Cuts sequential code into segments, each of which is the body of a plain handler.

A segment runs from the start of a task, or from the end of an `await`, to the next `await` or the
end. It is a tree of `if`s with a `Stop` at each leaf: code that follows a branch is copied into it,
loops are unrolled, and procedures inlined. Every pass of a loop awaits, so that ends. An assignment
to a local binds a new one, which stands for it in the rest of the path.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from msgspec import structs

from accordant.diagnostics import Code, Span
from accordant.typecheck.code.outlines import is_outline
from accordant.typecheck.names.suggestions import snake_case
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.rules import undefined
from accordant.typecheck.tasks import control, numbers
from accordant.typecheck.tasks.names import numbered
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.types import OpaqueType, RoleType, SetType
from accordant.typecheck.values.extremes import chooses

type _Block = tuple[checked.Statement, ...]
type Place = tuple[tuple[int, int], ...]
"""The lines and columns of the `await`s that lead to a site, through procedures."""
type Locals = Mapping[int, checked.Binding]
"""For the number of each written binding that is in scope, the binding that has its value.

Those whose scope has ended on this path are there under negative numbers. A segment has no block
that ends with them, so their names stay taken.
"""

LARGEST: Final = 5_000
"""Statements in all segments of one task or operation."""

MOST_SITES: Final = 500
"""Sites of one task. Each becomes up to four handlers."""

_OF_LOCALS: Final = (
    *(checked.Local, checked.SelfNode, checked.BoolValue, checked.EnumValue, checked.IntValue),
    *(checked.Zero, checked.NoneValue, checked.SomeValue, checked.TupleValue, checked.FieldOf),
    *(checked.RecordValue, checked.UnionValue, checked.Neighbour, checked.Arithmetic),
)
"""What has the same value whenever it is computed from the same locals."""

_ON_SKIPPING_PATHS: Final = (control.Jump, control.Take)

_DECISIONS: Final = (checked.Let, checked.Require, checked.Assume, checked.PickFrom)


@dataclass(frozen=True, slots=True)
class _Frame:
    """What follows a block: `rest`, with the bindings in `scope`. `owner` has the block."""

    rest: _Block
    scope: frozenset[int]
    owner: checked.Statement


@dataclass(frozen=True, slots=True)
class Path:
    """A way through a segment so far.

    `bound`: the step must be taken, whatever follows. `acted`: it has had an effect. `loops` are
    those whose test it has passed, and `drawn` the types of its fresh values. `skipping` is the
    loop in whose pass it has met only what `skipped_passes.skip_of` follows.
    """

    locals: Locals
    frames: tuple[_Frame, ...] = ()
    bound: bool = False
    acted: bool = False
    loops: frozenset[int] = frozenset()
    drawn: tuple[OpaqueType, ...] = ()
    skipping: control.While | None = None


@dataclass(frozen=True, slots=True, eq=False)
class Site:
    """An `await`, in one expansion of its procedure. `place` orders sites as the text does.

    `scope` are the written bindings, of which alone the `arguments` are computed.
    """

    node: control.Call | control.Sleep
    arguments: tuple[checked.Expression, ...]
    scope: tuple[checked.Binding, ...]
    frames: tuple[_Frame, ...]
    place: Place


class Stop(checked.Control, frozen=True, kw_only=True):
    """The end of a path: at a `site` with its arguments, or else with the value returned."""

    site: Site | None = None
    locals: Locals = {}


class TooLargeError(Exception):
    """The segments exceed `LARGEST` or `MOST_SITES`."""


@dataclass(slots=True)
class Segments:
    """Makes the segments of one task or operation, and collects its `sites`.

    `made` has the ids of the statements that the spec lacks, and of the picks that cannot fail.
    `early` are the draws of fresh values that must precede the present segment. `assumed` follows
    them. In a public operation, `service` is its service.
    """

    symbols: Symbols
    service: RoleType | None = None
    assumed: list[checked.Assume] = field(default_factory=list)
    sites: dict[tuple[int, ...], Site] = field(default_factory=dict)
    made: dict[int, checked.Statement] = field(default_factory=dict)
    early: dict[str, checked.Let] = field(default_factory=dict)
    _written: dict[int, checked.Binding] = field(default_factory=dict)
    _size: int = 0

    def start(
        self, body: _Block, given: Iterable[checked.Binding], span: Span, operation: bool = False
    ) -> _Block:
        """Return the first segment, in which some names are `given`."""
        own = {binding.number: binding for binding in given}
        self._written |= own
        return self._run(body, Path(own, bound=operation, acted=operation), span)

    def answered(self, site: Site, locals_: Locals, answer: checked.Expression | None) -> _Block:
        """Return the segment after a call's answer, or after a sleep."""
        out, node = list[checked.Statement](), site.node
        rest, path = self._left(Path(locals_, site.frames, bound=True))
        if isinstance(node, control.Call) and node.pattern is not None and answer is not None:
            path = self._let(out, node.pattern, answer, path, node.span)
        return _retested(site, locals_, (*out, *self._run(rest, path, node.span)))

    def unknown(self, site: Site, locals_: Locals) -> _Block:
        """Return the segment after a call's unknown outcome."""
        node, path = site.node, Path(locals_, site.frames, bound=True)
        if isinstance(node, control.Call) and node.repeated:
            return (Stop(renamed(site.arguments, locals_), node.span, site=site, locals=locals_),)
        owner, rest, path = self._unwound(path, control.Try)
        if owner is None:
            return (Stop((), node.span),)
        block = control.Block((), owner.span, owner.otherwise)
        if owner.kept:  # only the path on which no case of a `match` fits ends here, and none does
            rest = (Stop((), owner.span),)
        return _retested(site, locals_, self._run((block, *rest), path, node.span))

    def copies(self, bindings: Iterable[checked.Binding], locals_: Locals) -> Locals:
        """Return the locals with a new binding for each written one, under a name of its own."""
        found = dict(locals_)
        for binding in bindings:
            self._written.setdefault(binding.number, binding)
            if (earlier := found.pop(binding.number, None)) is not None:
                found[~earlier.number] = earlier
            taken = {other.name for other in found.values()}
            name, number = numbered(binding.name, taken), next(self.symbols.numbers)
            found[binding.number] = checked.Binding(name, binding.type, number, binding.span)
        return found

    # --- blocks ---

    def _run(self, todo: _Block, path: Path, span: Span) -> _Block:
        out: list[checked.Statement] = []
        while todo or path.frames:
            self._size += 1
            if self._size > LARGEST:
                raise TooLargeError
            if not todo:
                todo, path = self._ended(path)
                continue
            node, todo = todo[0], todo[1:]
            if isinstance(node, checked.Control) and not isinstance(node, _ON_SKIPPING_PATHS):
                path = replace(path, skipping=None)
            match node:
                case Stop():
                    return (*out, node)
                case control.Call() | control.Sleep():
                    return (*out, *self._wait(node, _entered(path, node, todo)))
                case control.While(arguments=(condition,)):
                    return (*out, *self._loop(node, condition, todo, path))
                case control.Jump(word="return"):
                    values = renamed(node.arguments, path.locals)
                    inline, todo, path = self._unwound(replace(path, skipping=None), control.Inline)
                    if inline is None:
                        return (*out, Stop(values, node.span))
                    for value in values:
                        pattern = inline.pattern or checked.IgnorePattern(value.type)
                        path = self._let(out, pattern, value, path, node.span)
                case control.Jump(word=word):
                    loop, todo, path = self._unwound(path, control.While)
                    assert loop is not None
                    if word == "break":
                        path = replace(path, skipping=None)
                    todo = self._again(loop, todo, path) if word == "continue" else todo
                case control.Inline():
                    values, path = renamed(node.arguments, path.locals), _entered(path, node, todo)
                    for parameter, value in zip(node.procedure.parameters, values, strict=True):
                        path = self._let(
                            out, checked.BindPattern(parameter), value, path, node.span
                        )
                    todo = node.body
                case control.Try() | control.Block():
                    todo, path = node.body, _entered(path, node, todo)
                case control.Fresh():
                    path = self._fresh(out, node, path)
                case control.Rebind(arguments=(value,)):
                    pattern = checked.BindPattern(node.binding)
                    path = self._let(out, pattern, renamed(value, path.locals), path, node.span)
                case control.Take(arguments=(domain,)):
                    pick = checked.PickFrom(node.binding, None, domain, None, node.span)
                    path = self._plain(out, pick, path)
                    self._note(out[-1])
                case checked.PickFrom() if path.bound:
                    return (*out, *self._pick(node, todo, path))
                case checked.If() if self._branches(node, path):
                    return (*out, self._if(node, _entered(path, node, todo)))
                case _:
                    path = self._plain(out, node, path)
        return (*out, Stop((), span))

    def _left(self, path: Path) -> tuple[_Block, Path]:
        """Leave the innermost block; return what follows it."""
        *outer, frame = path.frames
        own = {n if n in frame.scope else ~b.number: b for n, b in path.locals.items()}
        return frame.rest, replace(path, locals=own, frames=tuple(outer))

    def _ended(self, path: Path) -> tuple[_Block, Path]:
        """Reach the end of the innermost block."""
        owner, inner = path.frames[-1].owner, path.locals
        rest, path = self._left(path)
        if isinstance(owner, control.While):
            return self._again(owner, rest, path), path
        if isinstance(owner, control.Try):
            kept = {number: inner[number] for number in sorted(owner.kept)}
            return rest, replace(path, locals={**path.locals, **kept})
        if isinstance(owner, control.Inline) and owner.returns:
            report_no_return(self.symbols, owner.procedure.name, owner.procedure.span)
            return (), replace(path, frames=())
        return rest, path

    def _unwound[T](self, path: Path, kind: type[T]) -> tuple[T | None, _Block, Path]:
        """Leave the blocks up to the innermost one of a kind; return its owner and what follows."""
        while path.frames:
            owner = path.frames[-1].owner
            rest, path = self._left(path)
            if isinstance(owner, kind):
                return owner, rest, path
        return None, (), path

    def _branches(self, node: checked.If, path: Path) -> bool:
        """Whether what follows an `if` has to be copied into its branches."""
        inner = walk.all_statements((node,))
        picks = path.bound and any(isinstance(one, checked.PickFrom) for one in inner)
        return picks or bool(control.controls((node,)))

    def _branch(self, condition: checked.Expression, body: _Block, path: Path) -> checked.Branch:
        path = replace(path, locals=self.copies(matched(condition), path.locals))
        path = replace(path, acted=path.acted or chooses(condition) is not None)
        span = condition.span
        return checked.Branch(renamed(condition, path.locals), self._run(body, path, span), span)

    def _if(self, node: checked.If, path: Path) -> checked.If:
        """Return an `if` with what follows in its branches, but in none that may test a ghost."""
        for index in range(1, len(node.branches)):
            rest = checked.If(node.branches[index:], node.otherwise, node.span)
            if not self._branches(rest, path):
                node = checked.If(node.branches[:index], (rest,), node.span)
                break
        branches = tuple(self._branch(one.condition, one.body, path) for one in node.branches)
        return checked.If(branches, self._run(node.otherwise, path, node.span), node.span)

    def _loop(
        self, node: control.While, condition: checked.Expression, rest: _Block, path: Path
    ) -> _Block:
        inside = _entered(replace(path, loops=path.loops | {id(node)}), node, rest)
        inside = replace(inside, skipping=node if node.skips else None)
        taken = self._branch(condition, node.body, inside)
        if isinstance(condition, checked.BoolValue) and condition.value:
            return taken.body
        return (checked.If((taken,), self._run(rest, path, node.span), node.span),)

    def _again(self, loop: control.While, rest: _Block, path: Path) -> _Block:
        """Return what follows a pass of a loop."""
        if id(loop) not in path.loops:
            return (loop, *rest)
        if path.skipping is loop:  # no step comes here, since such elements were skipped before
            return (Stop((), loop.span),)
        self.symbols.diagnostics.error(
            Code.BAD_TASK,
            "a pass of this loop may not await, so a step might never end",
            loop.span,
            "await a call or `sleep(0)` on every path that repeats the loop. Only a `for` can "
            "skip a pass, and only before any `try`, `fresh`, assignment to a local, async "
            "procedure or inner loop that awaits",
        )
        return rest

    def _wait(self, node: control.Call | control.Sleep, path: Path) -> _Block:
        """Stop at an `await`. An argument that reads the node's variables becomes a local."""
        calls = [*(f.owner for f in path.frames if isinstance(f.owner, control.Inline)), node]
        key, out = tuple(map(id, calls)), list[checked.Statement]()
        if key not in self.sites:
            if len(self.sites) == MOST_SITES:
                raise TooLargeError
            scope = [self._written[number] for number in path.locals if number >= 0]
            arguments = [*node.arguments]
            for index, argument in enumerate(arguments):
                of_locals = all(isinstance(part, _OF_LOCALS) for part in walk.everything(argument))
                if not of_locals or undefined.is_possible(argument):
                    assert isinstance(node, control.Call)
                    name = f"{node.operation.name}_{node.operation.fields[index].name}"
                    number = next(self.symbols.numbers)
                    scope.append(checked.Binding(name, argument.type, number, argument.span))
                    arguments[index] = checked.Local(scope[-1], argument.span)
            place = tuple((call.span.line, call.span.column) for call in calls)
            self.sites[key] = Site(node, tuple(arguments), tuple(scope), path.frames, place)
        site = self.sites[key]
        for written, kept in zip(node.arguments, site.arguments, strict=True):
            if isinstance(kept, checked.Local) and kept is not written:
                value = renamed(written, path.locals)
                path = self._let(out, checked.BindPattern(kept.binding), value, path, node.span)
        values = renamed(site.arguments, path.locals)
        return (*out, Stop(values, node.span, site=site, locals=path.locals))

    # --- statements ---

    def _note(self, statement: checked.Statement) -> checked.Statement:
        self.made[id(statement)] = statement
        return statement

    def _let(
        self,
        out: list[checked.Statement],
        pattern: checked.Pattern,
        value: checked.Expression,
        path: Path,
        span: Span,
    ) -> Path:
        """Bind a written pattern to a value that has been renamed."""
        locals_ = self.copies(walk.bindings(pattern), path.locals)
        out.append(checked.Let(renamed(pattern, locals_), value, span))
        return replace(path, locals=locals_, acted=path.acted or chooses(value) is not None)

    def _plain(self, out: list[checked.Statement], node: checked.Statement, path: Path) -> Path:
        """Copy a statement without control statements."""
        for inner in walk.all_statements((node,) if path.bound else ()):
            if isinstance(inner, checked.Require | checked.Assume):
                self.symbols.diagnostics.error(
                    Code.BAD_TASK,
                    f"`{type(inner).__name__.lower()}` can follow an `await`, but an answer "
                    "can't be refused",
                    inner.span,
                    "move it above the first `await`, or write `if not …: return`",
                )
        if isinstance(node, checked.Let):
            return self._let(out, node.pattern, renamed(node.value, path.locals), path, node.span)
        bound: list[checked.Binding] = []
        if isinstance(node, checked.PickFrom | checked.PickAbove):
            parts = node.parts if isinstance(node, checked.PickFrom) else None
            bound = [node.binding, *(walk.bindings(parts) if parts else ())]
        elif isinstance(node, checked.Require):
            bound = matched(node.condition)
        locals_ = self.copies(bound, path.locals)
        out.append(renamed(node, locals_))
        if path.bound and isinstance(node, checked.PickAbove):
            self._note(out[-1])
        acts = not (isinstance(node, _DECISIONS) or is_outline(node))
        return replace(path, locals=locals_, acted=path.acted or acts)

    def _pick(self, node: checked.PickFrom, rest: _Block, path: Path) -> _Block:
        """Return a pick in a step that must be taken: that there is a candidate is an assertion."""
        out: list[checked.Statement] = []
        after = self._plain(out, node, path)
        body = (self._note(out[0]), *self._run(rest, after, node.span))
        if isinstance(node.domain, checked.Every) and node.condition is None:
            return body
        span = node.span
        fits = node.condition or checked.BoolValue(True, span)
        some = checked.QuantifiedIn("exists", node.binding, node.parts, node.domain, fits, span)
        fails = checked.Assert(checked.BoolValue(False, span), True, span)
        return (
            checked.If((checked.Branch(renamed(some, path.locals), body, span),), (fails,), span),
        )

    def _fresh(self, out: list[checked.Statement], node: control.Fresh, path: Path) -> Path:
        """Ask the driver for a value, and assume that it is not among those used so far."""
        span, type_, symbols = node.span, node.type, self.symbols
        own = symbols.variables[self.service.name].values() if self.service else ()
        if tables := numbers.tables_of(own, type_):
            return self._number(out, node, path, tables)
        count = path.drawn.count(type_)
        name = f"fresh {type_}" + f" {count + 1}" * (count > 0)
        doc = f"Asks for a {type_} that nobody has used, such as a new UUID."
        question = symbols.drawn.setdefault(
            name, checked.Question(name, (), type_, doc, span, True)
        )
        value: checked.Expression = checked.AskValue(type_, question, (), span)
        if path.acted:  # a question must precede all effects
            binding = checked.Binding(snake_case(name), type_, next(symbols.numbers), span)
            early = self.early.setdefault(
                name, checked.Let(checked.BindPattern(binding), value, span)
            )
            value = checked.Local(next(walk.bindings(early.pattern)), span)
        named = checked.Binding("value", type_, next(symbols.numbers), span)
        pattern = node.pattern
        if not isinstance(pattern, checked.BindPattern):
            pattern = checked.BindPattern(named)
        path = self._let(out, pattern, value, path, span)
        self._note(out[-1])
        value = checked.Local(path.locals[pattern.binding.number], span)
        used = used_ghost(symbols, type_)
        unused = checked.Not(checked.Member(value, checked.Read(None, used, span), span), span)
        out.append(self._note(checked.Assume(unused, span, implied=True)))
        out.append(self._note(checked.Assign(used, (), "add", value, span)))
        return replace(path, drawn=(*path.drawn, type_))

    def _number(
        self,
        out: list[checked.Statement],
        node: control.Fresh,
        path: Path,
        tables: Sequence[checked.Variable],
    ) -> Path:
        """Ask the driver for the number of a new row, when the operation begins; see `numbers`."""
        span, type_ = node.span, node.type
        first = f"fresh {type_} of {self.service}"
        *earlier, name = (first + f" {n + 1}" * (n > 0) for n in range(path.drawn.count(type_) + 1))

        def drawn(name: str) -> checked.Local:
            return checked.Local(next(walk.bindings(self.early[name].pattern)), span)

        if name not in self.early:
            doc = f"Asks for a {type_} that no row of {self.service} has."
            absent_from = tuple(f"{self.service}.{table.name}" for table in tables)
            question = checked.Question(name, (), type_, doc, span, True, absent_from=absent_from)
            asked = checked.AskValue(type_, self.symbols.drawn.setdefault(name, question), (), span)
            binding = checked.Binding(snake_case(name), type_, next(self.symbols.numbers), span)
            self.early[name] = checked.Let(checked.BindPattern(binding), asked, span)
            is_new = numbers.is_new(drawn(name), tables, map(drawn, earlier))
            self.assumed.append(checked.Assume(is_new, span, implied=True))
        path = self._let(out, node.pattern, drawn(name), path, span)
        return replace(path, drawn=(*path.drawn, type_))


def _retested(site: Site, locals_: Locals, segment: _Block) -> _Block:
    """Return a segment under a test of the options whose fields it may use from before its `await`.

    The test never fails in an execution. But proofs and validation start a step from any state.
    """
    code = (one for one in walk.all_statements(segment) if not is_outline(one))
    expressions = (expression for one in code for expression in walk.own_expressions(one))
    parts = [part for expression in expressions for part in walk.everything(expression)]
    if not any(isinstance(part, checked.Content) and part.implicit for part in parts):
        return segment
    read = {part.binding.number for part in parts if isinstance(part, checked.Local)}

    def is_read(part: checked.Expression) -> bool:
        if isinstance(part, checked.Local):
            own = locals_.get(part.binding.number)
            return own is not None and own.number in read
        if isinstance(part, checked.Read):
            return isinstance(part.node, checked.SelfNode | None)
        return True

    awaits = (site.node, *(frame.owner for frame in site.frames))
    present = {one for node in awaits if isinstance(node, control.Waiting) for one in node.present}
    # Python would warn of the test of a literal, `1 is not None`.
    unclear = (option for option in present if not isinstance(option, checked.SomeValue))
    options = [option for option in unclear if all(map(is_read, walk.everything(option)))]
    if not options:
        return segment
    options.sort(key=lambda option: (len([*walk.everything(option)]), repr(option)))  # outer first
    span = site.node.span
    test = terms.all_of((checked.IsSome(renamed(one, locals_), span) for one in options), span)
    return (checked.If((checked.Branch(test, segment, span),), (Stop((), span),), span),)


def used_ghost(symbols: Symbols, type_: OpaqueType) -> checked.Variable:
    """Return `T.used`, the values that `fresh` has made or clients have sent."""
    used = checked.Variable(None, f"{type_}.used", SetType(type_), "ghost", None, None, type_.span)
    return symbols.ghosts.setdefault(used.name, used)


def report_no_return(symbols: Symbols, name: str, span: Span) -> None:
    """Report a path without a result."""
    message = f"`{name}` can end without returning its result"
    symbols.diagnostics.error(Code.BAD_TASK, message, span, "end every path with `return …`")


def _entered(path: Path, owner: checked.Statement, rest: _Block) -> Path:
    return replace(path, frames=(*path.frames, _Frame(rest, frozenset(path.locals), owner)))


def matched(condition: checked.Expression | None) -> list[checked.Binding]:
    """Return the names that a condition binds."""
    if isinstance(condition, checked.Logical) and condition.operator == "and":
        return matched(condition.left) + matched(condition.right)
    return [*walk.bindings(condition.pattern)] if isinstance(condition, checked.Match) else []


def renamed[T](node: T, locals_: Locals) -> T:
    """Return code over the present bindings. What it binds itself gets names that they lack."""
    taken = {binding.name for binding in locals_.values()}

    def visit(part: Any) -> Any:
        if isinstance(part, checked.Binding):
            return locals_.get(part.number) or structs.replace(
                part, name=numbered(part.name, taken)
            )
        if isinstance(part, tuple):
            return tuple(map(visit, part))
        is_code = walk.is_code(part) or isinstance(part, checked.BindPattern | checked.TuplePattern)
        return walk.with_fields(part, visit) if is_code else part

    found: T = visit(node)
    return found
