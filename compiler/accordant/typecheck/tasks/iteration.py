"""The place of a `for` that awaits in its collection, as locals.

A `Let` of a binding that is in scope gives it its next value. A step first runs the passes that
skip their element, as one parallel loop: all those of a set, and the leading ones of a list.
"""

from dataclasses import dataclass, field

from accordant.diagnostics import Span
from accordant.typecheck.code import loop_sums
from accordant.typecheck.code.loop_sums import Block
from accordant.typecheck.code.skipped_passes import Skip
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.rules.in_range import indexes_in_range
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.types import INT, ListType, OrderedType, SetType, Type


@dataclass(slots=True)
class Cursor:
    """`start` binds the locals. While `more` holds, `advance` begins a pass."""

    scope: Scope
    domain: Expression
    type: Type
    span: Span
    start: list[Statement] = field(default_factory=list)
    _position: checked.Local | None = None
    _state: checked.Local = field(init=False)
    _stop: Expression = field(init=False)

    def __post_init__(self) -> None:
        if isinstance(self.domain, checked.Interval):
            self._state = self._hidden("next", self.domain.start)
            self._stop = self.domain.stop
            if not isinstance(self._stop, checked.IntValue):
                self._stop = self._hidden("stop", self._stop)
        else:
            self._state = self._hidden("remaining", self.domain)

    def _hidden(self, name: str, value: Expression) -> checked.Local:
        local = self._local(name, value.type)
        self.start.append(self._let(local, value))
        return local

    def _local(self, name: str, type_: Type) -> checked.Local:
        return checked.Local(self.scope.anonymous(name, type_, self.span), self.span)

    def _let(self, local: checked.Local, value: Expression) -> checked.Let:
        return checked.Let(checked.BindPattern(local.binding), value, self.span)

    def _number(self, value: int) -> checked.IntValue:
        return checked.IntValue(value, self.span)

    def _plus(self, left: Expression, right: Expression) -> Expression:
        return checked.Arithmetic("+", left, right, self.span)

    @property
    def more(self) -> Expression:
        """Whether an element is left."""
        state, span = self._state, self.span
        if isinstance(self.domain, checked.Interval):
            return checked.Compare("<", state, self._stop, span)
        if isinstance(state.type, ListType):
            return checked.Compare("<", self._number(0), checked.Length(state, span), span)
        return checked.Compare("!=", state, checked.SetValue(SetType(self.type), (), span), span)

    def advance(self, pattern: checked.Pattern, index: checked.Pattern | None) -> Block:
        """Return the statements that take the next element, and with `enumerate` its index."""
        state, span, one = self._state, self.span, self._number(1)
        found: list[Statement] = []
        element: Expression
        following: Expression
        if isinstance(self.domain, checked.Interval):
            element = state
            following = self._plus(state, one)
            if isinstance(self.type, OrderedType):
                following = checked.Neighbour(self.type, state, "next", span)
        elif isinstance(state.type, ListType):
            element = checked.Element(self.type, state, self._number(0), span)
            following = checked.Slice(state.type, state, one, None, span)
        else:
            element = self._local("element", self.type)
            found.append(control.Take((state,), span, binding=element.binding))
            following = checked.Changed(SetType(self.type), state, "remove", element, span)
        found += (checked.Let(pattern, element, span), self._let(state, following))
        if index is not None:
            position = self._position = self._hidden("position", self._number(0))
            found.append(checked.Let(index, position, span))
            found.append(self._let(position, self._plus(position, one)))
        return tuple(found)

    def traversal(self, pattern: checked.Pattern) -> control.Traversal:
        """Return where the loop is after `advance`."""
        remaining: Expression = self._state
        if isinstance(self.domain, checked.Interval):
            remaining = checked.Interval(self._state, self._stop, self.span, self.domain.type)
        return control.Traversal(self.domain, pattern, remaining, self._position)

    def skipping(
        self, skip: Skip, pattern: checked.Pattern, index: checked.Pattern | None
    ) -> tuple[checked.Let, checked.For, Block]:
        """Return what finds the skipped elements, the loop over them, and what moves past them."""
        state, span = self._state, self.span

        def at(
            test: Expression, element: Expression, position: Expression | None = None
        ) -> Expression:
            names: dict[int, Expression] = {}
            loop_sums.bind(pattern, element, names)
            if index is not None and position is not None:
                loop_sums.bind(index, position, names)
            return walk.substituted(test, names)

        if isinstance(self.domain, checked.Interval):
            each, end = self._local("element", self.type), self._local("reached", self.type)
            rest = checked.Interval(state, self._stop, span, SetType(self.type))
            first = self._least(each, rest, at(_ends_skipping(skip), each))
            skipped = checked.Interval(state, end, span, rest.type)
            loop = checked.For(pattern, skipped, skip.body, span)
            return self._let(end, first), loop, (self._let(state, end),)
        if not isinstance(state.type, ListType):
            each = self._local("element", self.type)
            elements = self._local("skipped", state.type)
            type_, ranges = SetType(self.type), (checked.Range(each.binding, None, state),)
            chosen = checked.SetOf(type_, ranges, at(skip.condition, each), each, span)
            left = checked.Changed(type_, state, "difference", elements, span)
            loop = checked.For(pattern, elements, skip.body, span)
            return self._let(elements, chosen), loop, (self._let(state, left),)
        offset, count = self._local("offset", INT), self._local("skipped", INT)
        element = checked.Element(self.type, state, offset, span)
        position = None if self._position is None else self._plus(self._position, offset)
        offsets = checked.Interval(self._number(0), checked.Length(state, span), span)
        first = self._least(offset, offsets, at(_ends_skipping(skip), element, position))
        prefix = checked.Slice(state.type, state, None, count, span)
        loop = checked.For(pattern, prefix, skip.body, span)
        moves = [self._let(state, checked.Slice(state.type, state, count, None, span))]
        if index is not None and self._position is not None:
            # The index itself is the loop variable, so that it can be the key of an assignment.
            number = self._local("index", INT)
            if isinstance(index, checked.BindPattern):
                number = checked.Local(index.binding, span)
            place = checked.Arithmetic("-", number, self._position, span)
            named = checked.Let(pattern, checked.Element(self.type, state, place, span), span)
            numbers = checked.Interval(self._position, self._plus(self._position, count), span)
            loop = checked.For(
                checked.BindPattern(number.binding), numbers, (named, *skip.body), span
            )
            moves.append(self._let(self._position, numbers.stop))
        return self._let(count, first), loop, tuple(moves)

    def _least(
        self, each: checked.Local, interval: checked.Interval, condition: Expression
    ) -> Expression:
        """Return the least value of an interval that satisfies a condition, or else its end."""
        ranges = (checked.Range(each.binding, None, interval),)
        found = checked.SetOf(interval.type, ranges, condition, each, self.span)
        unnamed = checked.Range(self._local("element", each.type).binding, None, None)
        return checked.Best(each.type, "min", found, unnamed, None, interval.stop, self.span)


def _ends_skipping(skip: Skip) -> Expression:
    """Return the test for the first element of a list or range that needs a pass of its own.

    The test is evaluated for all remaining elements, also those that the loop never reaches:

        for i in range(2):
            if xs[i] != 0: continue
            await sleep(1)
            break

    With `xs = [0]`, it must not fail at `xs[1]`. So an element at which the test is undefined is
    not skipped. If the loop does reach it, its own pass evaluates the test, and fails there.

    A set needs no such care. Its order is open, so any element may be the next one.
    """
    stays = terms.negated(skip.condition)
    is_defined = indexes_in_range(skip.condition)
    if terms.is_true(is_defined):
        return stays
    return checked.Logical("implies", is_defined, stays, stays.span, guarded=True)
