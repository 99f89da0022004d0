"""Reading a node that is not upgraded yet through its migration.

The migration is executed symbolically, which gives each variable of the new version as an
expression over those of the old. A formula of the new version reads that expression where the node
is not upgraded. So its truth does not change when the node upgrades.

That hides what the migration overwrites. So there is a second reading, of the *stored* values: a
variable that keeps its name and type is the old one, whatever the migration will make of it.
Histories record these values. A step property compares them in the step in which the node changes
version, and so sees the crash and the migration.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression
from accordant.upgrade.result import incompatible

type _Value = Callable[[Sequence[Expression]], Expression]
"""A variable: its value below some keys, which may be none."""
type _Loop = tuple[checked.Pattern, Expression]
type Reading = Literal["migrated", "stored", "step"]
"""How old nodes are read. `step` is `stored` for a node that changes version, else `migrated`."""
_HELP = "formulas read an old node through the migration: assign a simpler expression"


class View(Struct, frozen=True):
    """How the nodes of one role look to the new version, as long as `flag` is false.

    `program` turns what they have into what they would have, and `stored` only gives it the new
    names. `state` is the role's state as a
    variable. If they are `crashed`, they count as down and have no timers; otherwise each of
    `timers`, a pair of a new and an old one, is read as the old.
    """

    flag: checked.Variable
    program: tuple[checked.Statement, ...]
    stored: tuple[checked.Statement, ...]
    state: checked.Variable | None
    crashed: bool
    timers: tuple[tuple[checked.Timer, checked.Timer], ...]


def viewed[T](root: T, views: Sequence[View], numbers: count[int], how: Reading = "migrated") -> T:
    """Return code or a formula that reads other nodes through the views, the last one first."""
    for view in reversed(views):
        root = _Reader(view, numbers).applied(root, how)
    return root


def _reading[T](
    root: T,
    read: Callable[[Any, list[Expression]], Any],
    after: Callable[[Any], Any],
    history: Callable[[Expression], Expression] | None = None,
) -> T:
    """Rewrite what reads the state, each variable together with its keys; then all other nodes.

    `history` rewrites the bodies of histories instead.
    """
    done: dict[int, Any] = {}

    def visit(node: Any) -> Any:
        if isinstance(node, tuple):
            return tuple(map(visit, node))
        if not isinstance(node, Struct) or type(node).__module__ != checked.__name__:
            return node
        if isinstance(node, checked.Assume) and node.implied:
            return node  # it speaks of a call as its caller's own version has it
        if id(node) not in done:
            base, keys = walk.lookups(node)  # type: ignore[arg-type]  # its module tells its kind
            if isinstance(base, checked.Observed):
                base, at = walk.with_fields(base, visit), list(map(visit, keys))
                done[id(node)] = after(read(base, at) or terms.looked_up(base, at))
            elif history and isinstance(node, checked.Definition) and node.history:
                done[id(node)] = replace(node, body=history(node.body))
            else:
                done[id(node)] = after(walk.with_fields(node, visit))
        return done[id(node)]

    return visit(root)  # type: ignore[no-any-return]  # it keeps the kind of node


class _Reader:
    """Applies one view."""

    def __init__(self, view: View, numbers: count[int]) -> None:
        self._view, self._numbers = view, numbers
        self._migrated = _Run(view.program, view.state, numbers).values
        self._stored = _Run(view.stored, view.state, numbers).values
        self._computed: set[Span] = set()  # the places of `.next` and `.previous` in the migration

    def applied[T](self, root: T, how: Reading) -> T:
        history = partial(self.applied, how="stored")
        if any(isinstance(node, checked.Keys) for node in checked.walk(root)):
            root = walk.mapped(root, self._entry_by_entry)
        return _reading(root, partial(self._read, how), self._named, history)

    def _entry_by_entry(self, node: Any) -> Any:
        """Return the keys of another node's map as a filter, since a view reads single entries."""
        if not isinstance(node, checked.Keys):
            return node
        whole, span = walk.lookups(node.map)[0], node.span
        if not isinstance(whole, checked.Read) or isinstance(whole.node, checked.SelfNode | None):
            return node
        key = checked.Binding("key", node.type.element, next(self._numbers), span)
        has_value = checked.IsSome(terms.looked_up(node.map, [checked.Local(key, span)]), span)
        return checked.Comprehension(node.type, (key,), has_value, span)

    def _read(self, how: Reading, read: Any, keys: list[Expression]) -> Expression | None:
        view, node, span = self._view, getattr(read, "node", None), read.span
        if node is None or node.type != view.flag.role or isinstance(node, checked.SelfNode):
            return None
        if how == "step":  # the two agree where the node is upgraded at the time that is read
            plain = terms.looked_up(read, keys)
            return terms.choice(
                checked.Read(node, view.flag, span, not read.old),
                self._read("stored", read, keys) or plain,
                self._read("migrated", read, keys) or plain,
            )
        values = self._stored if how == "stored" else self._migrated
        crashed = view.crashed and how != "stored"
        upgraded = checked.Read(node, view.flag, span, read.old)
        match read:
            case checked.Read(variable=variable) if variable.name in values:
                migrated = self._at(values[variable.name], node, keys, read.old)
                return terms.choice(upgraded, terms.looked_up(read, keys), migrated)
            case checked.InState() if view.state is not None and view.state.name in values:
                assert isinstance(view.state.type, types.EnumType)
                wanted = checked.EnumValue(view.state.type, read.state, span)
                there = terms.equals(self._at(values[view.state.name], node, (), read.old), wanted)
                return terms.choice(upgraded, read, there)
            case checked.InPhase(phase="Down") if crashed:
                return terms.choice(upgraded, read, terms.negated(replace(read, phase="Fresh")))
            case checked.Deadline() if crashed:
                return terms.choice(upgraded, read, checked.NoneValue(read.type, span))
            case checked.Deadline() if read.timer in (timers := dict(view.timers)):
                return terms.choice(upgraded, read, replace(read, timer=timers[read.timer]))
            case _:
                return None

    def _at(
        self, variable: _Value, node: Expression, keys: Sequence[Expression], old: bool
    ) -> Expression:
        holes = [checked.Binding("key", k.type, next(self._numbers), k.span) for k in keys]
        value = variable([checked.Local(hole, hole.span) for hole in holes])
        for part in checked.walk(value):
            if isinstance(part, checked.Best):
                raise incompatible("a formula can't read this `min` or `max`", part.span, _HELP)
            if isinstance(part, checked.Neighbour):
                self._computed.add(part.span)
        if old:
            value = walk.mapped(
                value, lambda p: replace(p, old=True) if isinstance(p, checked.Observed) else p
            )
        return walk.substituted(
            value, {h.number: k for h, k in zip(holes, keys, strict=True)}, node
        )

    def _named(self, node: Any) -> Any:
        """Bind the neighbours in an atom by quantifiers: in the model they are relations."""
        if not self._computed or getattr(node, "type", None) != types.BOOL:
            return node
        if isinstance(
            node, checked.Binding | checked.Variable | checked.Field | checked.IgnorePattern
        ):
            return node
        found = next(self._neighbours(node), None)
        if found is None:
            return node
        value = checked.Local(
            checked.Binding("next", found.type, next(self._numbers), node.span), node.span
        )
        rest = self._named(walk.rewritten(node, lambda part: value if part == found else part))
        return terms.for_all((value.binding,), terms.implies(terms.equals(value, found), rest))

    def _neighbours(self, node: Expression) -> Any:
        """Yield the neighbours from the migration outside of conditions, innermost first."""
        for part in walk.parts(node):
            if part.type == types.BOOL:
                continue
            inner = list(self._neighbours(part))
            if inner and isinstance(
                part, checked.SetOf | checked.ListOf | checked.MapOf | checked.Sum
            ):
                raise incompatible("a formula can't read this neighbour", inner[0].span, _HELP)
            yield from inner
            if isinstance(part, checked.Neighbour) and part.span in self._computed:
                yield part


@dataclass(frozen=True, slots=True)
class _Context:
    """Where a statement stands: the values of locals, the conditions, and the loops around it."""

    given: Mapping[int, Expression]
    path: tuple[Expression, ...] = ()
    loops: tuple[_Loop, ...] = ()


class _Run:
    """Executes a program. `values` has the variables that it writes, over the state before it."""

    def __init__(
        self,
        program: Sequence[checked.Statement],
        state: checked.Variable | None,
        numbers: count[int],
    ) -> None:
        self._state, self._numbers = state, numbers
        self.values: dict[str, _Value] = {}
        self._block(program, _Context({}))

    def _now[T](self, node: T, context: _Context) -> T:
        values = dict(self.values)

        def read(part: Any, keys: list[Expression]) -> Expression | None:
            if isinstance(part, checked.Read) and part.node and part.variable.name in values:
                return values[part.variable.name](keys)
            if isinstance(part, checked.InState) and self._state and self._state.name in values:
                state = values[self._state.name](())
                assert isinstance(state.type, types.EnumType)
                return terms.equals(state, checked.EnumValue(state.type, part.state, part.span))
            return None

        def local(part: Any) -> Any:
            if isinstance(part, checked.Call):
                return part.value
            return (
                context.given.get(part.binding.number, part)
                if isinstance(part, checked.Local)
                else part
            )

        return _reading(node, read, local)

    def _block(self, body: Sequence[checked.Statement], context: _Context) -> None:
        for statement in body:
            match statement:
                case checked.Let():
                    more = terms.bound(statement.pattern, self._now(statement.value, context))
                    context = _Context({**context.given, **dict(more)}, context.path, context.loops)
                case checked.Perform():
                    self._block(statement.body, context)
                case checked.If():
                    self._if(statement, context)
                case checked.For():
                    loop = statement.pattern, self._now(statement.domain, context)
                    self._block(
                        statement.body,
                        _Context(context.given, context.path, (*context.loops, loop)),
                    )
                case checked.Become():
                    assert self._state is not None
                    assert isinstance(self._state.type, types.EnumType)
                    value = checked.EnumValue(self._state.type, statement.state, statement.span)
                    self._assign(checked.Assign(self._state, (), "set", value, value.span), context)
                case checked.Assign():
                    self._assign(statement, context)
                case checked.Clear():
                    self._clear(statement, context)
                case _:
                    pass  # an assertion

    def _if(self, statement: checked.If, context: _Context) -> None:
        arms, path = [], context.path
        for branch in statement.branches:  # no arm has run when a later condition is evaluated
            given = dict(context.given)
            test = self._condition(branch.condition, given)
            arms.append((branch.body, _Context(given, (*path, test), context.loops)))
            path = (*path, terms.negated(test))
        for body, inner in (
            *arms,
            (statement.otherwise, _Context(context.given, path, context.loops)),
        ):
            self._block(body, inner)

    def _condition(self, node: Expression, given: dict[int, Expression]) -> Expression:
        match node:
            case checked.Logical(operator="and"):
                left = self._condition(node.left, given)
                return replace(node, left=left, right=self._condition(node.right, given))
            case checked.Match():
                option = self._now(node.subject, _Context(given))
                assert isinstance(option.type, types.OptionType)
                given.update(
                    terms.bound(
                        node.pattern, checked.Content(option.type.content, option, node.span)
                    )
                )
                return checked.IsSome(option, node.span)
            case _:
                return self._now(node, _Context(dict(given)))

    def _before(self, variable: checked.Variable) -> _Value:
        assert variable.role is not None
        read = checked.Read(checked.SelfNode(variable.role, variable.span), variable, variable.span)
        return self.values.get(variable.name, lambda keys: terms.looked_up(read, keys))

    def _clear(self, statement: checked.Clear, context: _Context) -> None:
        variable, span = statement.variable, statement.span
        before, condition = self._before(variable), self._now(statement.condition, context)
        keys_of, _ = terms.entries(variable.type)

        def value(keys: Sequence[Expression]) -> Expression:
            first = terms.initial_of(variable)
            if len(keys) < len(keys_of):  # only a map with default entries is read as a whole
                first = terms.default_of(terms.looked_up(self._whole(variable), keys).type, span)
            if not keys and not terms.is_true(condition):
                raise incompatible("a formula can't read this map as a whole", span, _HELP)
            given = dict(terms.bound(statement.pattern, keys[0])) if keys else {}
            cleared = terms.all_of((*context.path, walk.substituted(condition, given)), span)
            return first if terms.is_true(cleared) else terms.choice(cleared, first, before(keys))

        self.values[variable.name] = value

    def _whole(self, variable: checked.Variable) -> Expression:
        return checked.Read(None, variable, variable.span)

    def _assign(self, written: checked.Assign, context: _Context) -> None:
        own, new = self._now((written.keys, written.value), context)
        before, span, operator = self._before(written.variable), written.span, written.operator

        def value(keys: Sequence[Expression]) -> Expression:
            if len(keys) < len(own):
                whole = before(keys)
                if context.loops or len(keys) + 1 < len(own):
                    raise incompatible("a formula can't read this map as a whole", span, _HELP)
                assert isinstance(whole.type, types.MapType)
                return checked.Updated(whole.type, whole, own[-1], value([*keys, own[-1]]), span)
            solved: dict[int, Expression] = {}
            looping = {b.number for pattern, _ in context.loops for b in walk.bindings(pattern)}
            same = [
                e for k, o in zip(keys, own, strict=False) for e in _solved(k, o, looping, solved)
            ]
            ranges, members = self._rounds(context.loops, solved, span)
            hit = walk.substituted(terms.all_of((*members, *context.path, *same), span), solved)
            given = walk.substituted(new, solved)
            if operator == "set":
                if ranges:
                    raise incompatible(
                        "a formula can't tell which iteration assigns this", span, _HELP
                    )
                given = terms.looked_up(given, keys[len(own) :])
                return given if terms.is_true(hit) else terms.choice(hit, given, before(keys))
            present = before(keys)
            assert isinstance(present.type, types.SetType)
            if not ranges:
                return terms.choice(
                    hit, checked.Changed(present.type, present, operator, given, span), present
                )
            if operator in ("union", "difference"):
                each = checked.Binding("each", present.type.element, next(self._numbers), span)
                ranges, given = (
                    [*ranges, checked.Range(each, None, given)],
                    checked.Local(each, span),
                )
            changed = checked.SetOf(present.type, tuple(ranges), hit, given, span)
            if operator in ("add", "union"):
                return checked.Changed(present.type, present, "union", changed, span)
            return checked.Changed(present.type, present, "difference", changed, span)

        self.values[written.variable.name] = value

    def _rounds(
        self, loops: Sequence[_Loop], solved: dict[int, Expression], span: Span
    ) -> tuple[list[checked.Range], list[Expression]]:
        """Return ranges for the loops that the keys leave open, and conditions for the others."""
        ranges, members = list[checked.Range](), list[Expression]()
        for pattern, written in loops:
            domain = walk.substituted(written, solved)
            if (element := _rebuilt(pattern, solved, span)) is not None:
                members.append(checked.Member(element, domain, span))
                continue
            type_ = types.element_type(domain.type)
            each = checked.Local(checked.Binding("each", type_, next(self._numbers), span), span)
            ranges.append(checked.Range(each.binding, None, domain))
            for number, part in terms.bound(pattern, each):
                if number in solved:
                    members.append(terms.equals(part, solved[number]))
                solved.setdefault(number, part)
        return ranges, members


def _solved(
    key: Expression, written: Expression, looping: set[int], solved: dict[int, Expression]
) -> list[Expression]:
    """Solve `key = written` for the variables of loops; return the equations that remain."""
    if isinstance(written, checked.Local) and written.binding.number in looping - solved.keys():
        solved[written.binding.number] = key
        return []
    if isinstance(written, checked.TupleValue | checked.RecordValue):
        pairs = zip(terms.parts_of(key), written.parts, strict=True)
        return [left for one, other in pairs for left in _solved(one, other, looping, solved)]
    return [terms.equals(key, written)]


def _rebuilt(
    pattern: checked.Pattern, solved: Mapping[int, Expression], span: Span
) -> Expression | None:
    """Return the value that a pattern matches, if all of its parts are known."""
    if isinstance(pattern, checked.BindPattern):
        return solved.get(pattern.binding.number)
    if isinstance(pattern, checked.IgnorePattern):
        return None
    parts = tuple(p for inner in pattern.parts if (p := _rebuilt(inner, solved, span)) is not None)
    if len(parts) < len(pattern.parts):
        return None
    if isinstance(pattern.type, types.TupleType):
        return checked.TupleValue(pattern.type, parts, span)
    return checked.RecordValue(pattern.type, parts, span)
