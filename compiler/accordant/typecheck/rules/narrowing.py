"""Which options are known to have a value at a place, so that they can stand for it.

The checker reads `o` as the option's `Content` only if `o` is known here. `Content` has no proof
obligation, so this analysis has to be sound: it learns from tests, searches and assignments, and
forgets whatever a statement may change.

It follows the body of a parallel loop once. That is enough, since `loops` refuses an iteration that
reads what another one writes.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from dataclasses import replace as changed
from functools import reduce
from typing import Any, Final

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.rules import undefined
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.error_type import ERROR
from accordant.typecheck.tree.types import ListType, OptionType, SetType, TupleType

_EVENTS: Final = (
    *(checked.InState, checked.InPhase, checked.Sent, checked.Recalled, checked.Pending),
    *(checked.Ahead, checked.PendingSum, checked.Deadline, checked.Age, checked.Armed),
    *(checked.Operation, checked.CallDefinition),
)
"""What reads a state other than variables and clocks. Any statement is taken to change it."""

_ANY_ELEMENT: Final = 0
"""The number of the local that stands for each element in `Known.selections`. No name has it."""


@dataclass(frozen=True, slots=True)
class Known:
    """`present` are options with a value. Each of `copies` is a local and an option equal to it.

    `rows` have a value because a search has found their key. Each of `results` is a local with the
    result of a search, and a row that has a value if that local has one. Each of `selections` is a
    local set or list, and a row that has a value for any element of it.
    """

    present: frozenset[Expression] = frozenset()
    copies: frozenset[tuple[checked.Local, Expression]] = frozenset()
    rows: frozenset[Expression] = frozenset()
    results: frozenset[tuple[checked.Local, Expression]] = frozenset()
    selections: frozenset[tuple[checked.Local, Expression]] = frozenset()

    def has(self, option: Expression) -> bool:
        """Whether an option has a value."""
        return option in self.present or option in self.found()

    def found(self) -> set[Expression]:
        """Return the `rows`, and those of the `results` that have a value."""
        return {*self.rows, *(row for local, row in self.results if local in self.present)}

    def finding(self, rows: Iterable[Expression]) -> Known:
        """Return what is known if a search has shown that some rows have a value."""
        return changed(self, rows=self.rows.union(row for row in rows if not _may_vary(row)))

    def adding(self, options: Iterable[Expression]) -> Known:
        """Return what is known if some options have a value."""
        new = {option for option in options if not _may_vary(option)}
        while more := {one for pair in self.copies if new.intersection(pair) for one in pair} - new:
            new |= more
        return changed(self, present=self.present | new) if new else self

    def given(self, condition: Expression, truth: bool = True) -> Known:
        """Return what is known if a condition has a value."""
        known = self.adding(_shown(condition, truth))
        known = known.finding(_rows_of_members(condition, truth, self))
        for test in walk.conjuncts(condition) if truth else ():
            if isinstance(test, checked.Match) and (value := _value_of(test.pattern, test.span)):
                rows = _replaced(known.found(), _content(test.subject), value)
                known = known.finding((*rows, *_rows_of_result(test.subject, value, known)))
        return known

    def taking(self, pattern: checked.Pattern, domain: Expression) -> Known:
        """Return what is known if a pattern is bound to an element of a collection."""
        if (element := _value_of(pattern, domain.span)) is None:
            return self
        rows = _rows_of(domain, element, self)
        return self.adding(rows) if isinstance(domain, checked.Keys) else self.finding(rows)

    def without(self, changes: Callable[[Expression], bool]) -> Known:
        """Forget what has a part that changes."""

        def stays(node: Expression) -> bool:
            return not any(map(changes, walk.everything(node)))

        return Known(
            frozenset(filter(stays, self.present)),
            frozenset(pair for pair in self.copies if all(map(stays, pair))),
            frozenset(filter(stays, self.rows)),
            frozenset(pair for pair in self.results if all(map(stays, pair))),
            frozenset(pair for pair in self.selections if all(map(stays, pair))),
        )

    def without_locals(self, bindings: Collection[checked.Binding]) -> Known:
        """Forget what depends on some locals, which get other values."""
        return self.without(
            lambda part: isinstance(part, checked.Local) and part.binding in bindings
        )

    def in_any_state(self) -> Known:
        """Return what is known of locals and constants, and so also after an `await`.

        Copies are left out: a step after it can test again that an option has a value, but has
        no reason to compare two locals. So is what searches have found, since each option that is
        kept adds such a test to the code.
        """
        return Known(self.without(reads_state).present)

    def in_earlier_state(self) -> Known:
        """Return what is known inside `old(…)`: what tests have shown of `old` values."""

        def unmarked(part: Any) -> object:
            return replace(part, old=False) if isinstance(part, checked.Observed) else part

        def is_current(part: Expression) -> bool:
            if isinstance(part, checked.Observed):
                return not part.old
            return isinstance(part, _EVENTS)

        earlier = (walk.rewritten(one, unmarked) for one in self.without(is_current).present)
        return self.in_any_state().adding(earlier)

    def common(self, other: Known) -> Known:
        """Return what is known where two paths meet. One may have found a row, and one set it."""
        return Known(
            self.present & other.present,
            self.copies & other.copies,
            frozenset(filter(self.has, other.found())).union(filter(other.has, self.found())),
            self.results & other.results,
            self.selections & other.selections,
        )


def after(statement: Statement, before: Known) -> Known | None:
    """Return what is known after a statement; None if no path reaches its end."""
    found = _after(statement, before)
    return None if found is None else found.without(lambda part: isinstance(part, _EVENTS))


def _after(statement: Statement, known: Known) -> Known | None:
    match statement:
        case (
            control.Jump() | checked.Assert(condition=checked.BoolValue(value=False), outline=False)
        ):
            return None
        case (
            checked.Require(condition=condition)
            | checked.Assert(condition=condition, outline=False)
        ):
            return known.given(condition)
        case checked.PickFrom(binding=binding, condition=condition):
            known = known.taking(statement.parts or checked.BindPattern(binding), statement.domain)
            return known if condition is None else known.given(condition)
        case checked.Let(pattern=checked.BindPattern(binding=binding), value=value):
            return _named(checked.Local(binding, statement.span), value, known)
        case checked.Assign():
            return _assigned(statement, known)
        case checked.Clear(variable=variable):
            return known.without(lambda part: _reads(part, variable))
        case checked.If():
            return _branched(statement, known)
        case checked.For(body=body):
            return _met((known, _block(body, known)))
        case checked.Perform(body=body) | control.Block(body=body):
            # Another call of a procedure binds the same names to other values.
            parts = checked.walk(body)
            own = {part.binding for part in parts if isinstance(part, checked.BindPattern)}
            end = _block(body, known)
            return end and end.without_locals(own)
        case control.Try(body=body, otherwise=otherwise):
            caught = known.in_any_state().without_locals(control.rebound(body))
            return _met((_block(body, known), _block(otherwise, caught)))
        case control.Rebind(binding=binding, arguments=(value,)):
            return _rebound(checked.Local(binding, statement.span), value, known)
        case control.Fresh() | checked.Linearize():
            return known.without(_reads_proof_state)
        case checked.Control():
            return known.in_any_state().without_locals(control.rebound((statement,)))
        case _:
            return known


def _block(body: Iterable[Statement], known: Known) -> Known | None:
    for statement in body:
        following = after(statement, known)
        if following is None:
            return None
        known = following
    return known


def _met(ends: Iterable[Known | None]) -> Known | None:
    reached = [end for end in ends if end is not None]
    return reduce(Known.common, reached) if reached else None


def _branched(statement: checked.If, known: Known) -> Known | None:
    ends = []
    for branch in statement.branches:
        ends.append(_block(branch.body, known.given(branch.condition)))
        known = known.given(branch.condition, False)
    return _met((*ends, _block(statement.otherwise, known)))


def _shown(condition: Expression, truth: bool) -> set[Expression]:
    """Return the options that have a value if a condition has the value `truth`.

    In a formula, a condition is also false if an operand is undefined. That may be the option
    itself, whose fields are then undefined too, but no other operand.
    """
    match condition:
        case checked.IsSome(subject=subject) | checked.Match(subject=subject) if truth:
            return {subject}
        case checked.Not(operand=operand):
            return _shown(operand, not truth)
        case checked.Logical(operator="and" | "or" | "implies" as operator):
            left = _shown(condition.left, truth != (operator == "implies"))
            right = _shown(condition.right, truth)
            return left | right if truth == (operator == "and") else left & right
        case checked.Compare(operator="=" | "!=" as operator, left=one, right=other):
            literal = checked.SomeValue if truth == (operator == "=") else checked.NoneValue
            return {
                option
                for option, value in ((one, other), (other, one))
                if isinstance(value, literal) and (truth or not undefined.is_possible(value))
            }
        case checked.Call() | checked.CallDefinition() if not truth and any(
            map(undefined.is_possible, condition.arguments)
        ):
            return set()
        case checked.Call(value=value):
            return _shown(value, truth)
        case checked.CallDefinition() if not condition.definition.history:
            return _shown(walk.expanded(condition), truth)
        case _:
            return set()


def _named(local: checked.Local, value: Expression, known: Known) -> Known:
    """Return what is known after `let local = value`."""
    known = known.finding(_replaced(known.found(), value, local))
    if isinstance(value, checked.Best) and value.default is None:
        known = known.finding(_rows_of(value.set, local, known))
    if isinstance(value, checked.Element):
        known = known.finding(_rows_of(value.list, local, known))
    known = changed(known, selections=known.selections | _selected(local, value, known))
    if isinstance(value.type, OptionType):
        rows = _rows_of_result(value, _content(local), known)
        results = ((local, row) for row in rows if not _may_vary(row))
        known = changed(known, results=known.results.union(results))
    if _may_vary(value):
        return known
    options = [part for part, own in _parts(local, value) if _has_value(own, known)]
    for option in known.present:
        if value in _wholes(option):
            options.append(walk.rewritten(option, lambda part: local if part == value else part))
    if isinstance(value.type, OptionType):
        known = changed(known, copies=known.copies | {(local, value)})
    return known.adding(options)


def _rebound(local: checked.Local, value: Expression, known: Known) -> Known:
    """Return what is known after `local := value`."""
    rest = known.without_locals((local.binding,))
    if local not in walk.everything(value):
        return _named(local, value, rest)
    # A row that mentions the local is about its earlier value.
    selected = _selected(local, value, known)
    kept = (pair for pair in selected if local not in walk.everything(pair[1]))
    rest = changed(rest, selections=rest.selections.union(kept))
    return rest.adding(part for part, own in _parts(local, value) if _has_value(own, known))


def _selected(
    local: checked.Local, value: Expression, known: Known
) -> set[tuple[checked.Local, Expression]]:
    """Return the `selections` of a local that is given a value."""
    if not isinstance(value.type, SetType | ListType):
        return set()
    binding = checked.Binding("element", value.type.element, _ANY_ELEMENT, value.span)
    rows = _rows_of(value, checked.Local(binding, value.span), known)
    return {(local, row) for row in rows if not _may_vary(row)}


def _rows_of(collection: Expression, element: Expression, known: Known) -> set[Expression]:
    """Return the options that have a value because a collection has an element."""

    def of(part: Expression) -> set[Expression]:
        return _rows_of(part, element, known)

    match collection:
        case checked.Keys():
            return {terms.looked_up(collection.map, [element])}
        case checked.Local():
            own = (row for local, row in known.selections if local == collection)
            return {walk.substituted(row, {_ANY_ELEMENT: element}) for row in own}
        case (
            checked.SetOf(ranges=(each,), element=checked.Local(binding=binding))
            | checked.ListOf(each=each, element=checked.Local(binding=binding))
        ) if binding == each.binding:
            rows = set() if each.domain is None else of(each.domain)
            if (condition := collection.condition) is not None and each.parts is None:
                shown = _shown(condition, True) | _rows_of_members(condition, True, known)
                rows.update(walk.substituted(one, {binding.number: element}) for one in shown)
            return rows
        case (
            checked.Call(value=whole)
            | checked.Slice(list=whole)
            | checked.Changed(operator="remove" | "difference", set=whole)
        ):
            return of(whole)
        case (
            checked.Changed(operator="union", set=one, value=other)
            | checked.Concat(left=one, right=other)
            | checked.Conditional(then=one, otherwise=other)
        ):
            return of(one) & of(other)
        case _:
            return set()


def _rows_of_members(condition: Expression, truth: bool, known: Known) -> set[Expression]:
    """Return the options that have a value because a condition has found an element."""
    match condition:
        case checked.Member() if truth:
            return _rows_of(condition.set, condition.element, known)
        case checked.Not(operand=operand):
            return _rows_of_members(operand, not truth, known)
        case checked.Logical(operator=operator) if operator == ("and" if truth else "or"):
            parts = condition.left, condition.right
            return {row for part in parts for row in _rows_of_members(part, truth, known)}
        case _:
            return set()


def _rows_of_result(option: Expression, content: Expression, known: Known) -> set[Expression]:
    """Return the options that have a value if the result of a `first` has this content."""
    match option:
        case checked.Conditional(
            then=checked.SomeValue(content=checked.Best(set=candidates, default=None)),
            otherwise=checked.NoneValue(),
        ):
            return _rows_of(candidates, content, known)
        case _:
            return set()


def _replaced(rows: Iterable[Expression], old: Expression, new: Expression) -> list[Expression]:
    """Return some rows with one expression in the place of an equal one."""
    return [walk.rewritten(row, lambda part: new if part == old else part) for row in rows]


def _content(option: Expression) -> Expression:
    type_ = option.type.content if isinstance(option.type, OptionType) else ERROR
    return checked.Content(type_, option, option.span, implicit=True)


def _assigned(statement: checked.Assign, known: Known) -> Known:
    """Return what is known after an assignment. Any two keys may be equal."""
    variable, keys = statement.variable, statement.keys
    rest = known.without(lambda part: _reads(part, variable))
    if statement.operator != "set":
        return rest
    target = terms.target_of(statement)
    pairs = list(_parts(target, statement.value))
    filled = [part for part, value in pairs if _has_value(value, known)]
    unchanged = {part for part, value in pairs if part == value}

    def is_kept(option: Expression) -> bool:
        """Whether the assignment gives this part of its target a value, or leaves it as it is."""
        *_, entry = _wholes(option)
        whole, own = walk.lookups(entry)
        if not _reads(whole, variable) or len(own) != len(keys):
            return False
        same = walk.rewritten(option, lambda part: target if part == entry else part)
        return same in filled or not unchanged.isdisjoint(_wholes(same))

    def has_same_keys(option: Expression) -> bool:
        return sum(_reads(part, variable) for part in walk.everything(option)) == 1

    return rest.adding(filter(has_same_keys, (*filled, *filter(is_kept, known.present))))


def _parts(place: Expression, value: Expression) -> Iterator[tuple[Expression, Expression]]:
    """Yield a place and those of its parts that a value spells out, each with its value."""
    yield place, value
    if isinstance(value, checked.SomeValue) and place.type == value.type:
        yield from _parts(checked.Content(value.content.type, place, place.span), value.content)
    elif isinstance(value, checked.RecordValue) and place.type == value.type:
        for part, own in zip(terms.parts_of(place), value.parts, strict=False):
            yield from _parts(part, own)


def _wholes(node: Expression) -> Iterator[Expression]:
    """Yield an expression, and the records and options of which it is a part, from the inside."""
    yield node
    if isinstance(node, checked.FieldOf | checked.Content):
        yield from _wholes(node.subject)


def _value_of(pattern: checked.Pattern, span: Span) -> Expression | None:
    """Return the value that a pattern has matched; None unless it names all parts."""
    if isinstance(pattern, checked.IgnorePattern):
        return None
    if isinstance(pattern, checked.BindPattern):
        return checked.Local(pattern.binding, span)
    parts = tuple(value for part in pattern.parts if (value := _value_of(part, span)))
    if len(parts) < len(pattern.parts):
        return None
    if isinstance(pattern.type, TupleType):
        return checked.TupleValue(pattern.type, parts, span)
    return checked.RecordValue(pattern.type, parts, span)


def _has_value(option: Expression, known: Known) -> bool:
    return isinstance(option, checked.SomeValue) or option in known.present


def _may_vary(node: Expression) -> bool:
    """Whether an expression can have two values in one state."""
    return any(isinstance(part, checked.AskValue | checked.Best) for part in walk.everything(node))


def _reads(node: Expression, variable: checked.Variable) -> bool:
    if not isinstance(node, checked.Read):
        return False
    return (node.variable.role, node.variable.name) == (variable.role, variable.name)


def reads_state(node: Expression) -> bool:
    """Whether a node itself reads something that can change during an `await`."""
    if isinstance(node, checked.Read):
        return node.variable.kind != "const"
    return isinstance(node, (checked.Now, *_EVENTS))


def _reads_proof_state(node: Expression) -> bool:
    """Whether a node reads a ghost, or a variable that is not its node's, such as an object's."""
    if not isinstance(node, checked.Read):
        return False
    return node.variable.kind == "ghost" or not isinstance(node.node, checked.SelfNode | None)
