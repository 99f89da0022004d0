"""Sums have finitely many terms, and quantifiers over integers and collections are guarded.

Both are range restriction: only finitely many values of a bound variable can make a summand differ
from zero, or decide a quantifier. The prover's lemmas about sums are valid only then, and only then
can an evaluator compute the result from the values that occur in a state.

Histories, links, sets and options have finitely many rows, and finitely many entries of a map
differ from its initial value. The exception is a ghost that is assigned an infinite comprehension,
which therefore can't become part of another value.

A constant function has few values in a finite instance, so `f(v) = v` is a guard for an evaluator.
A proof covers every function, so what it takes to be finite is checked by the `strict` analysis.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import product
from typing import Final

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, find_nodes, walk
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OptionType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
    components,
    has_collection,
    has_integer,
    is_flat,
    leaves,
)
from accordant.typecheck.values.integers import constant
from accordant.typecheck.values.maps import is_default, variable_of

type _Names = frozenset[int]
"""Bindings, by their numbers."""

type _Literal = tuple[checked.Expression, bool]
"""A condition, and the value that it has."""

_NONE: _Names = frozenset()
_UNUSED: Final = 2**62  # the number of no binding
_FINITE: Final = (RoleType, EnumType, BoolType, RecordType, TupleType, OptionType, UnionType)
_BUILDERS: Final = (
    checked.Sum,
    checked.PendingSum,
    checked.SetOf,
    checked.ListOf,
    checked.MapOf,
    checked.Comprehension,
)


def uses_integers(protocol: checked.Protocol) -> bool:
    """Whether lists or integers occur, other than in thresholds and assumptions on parameters."""
    p = protocol
    declared = (p.records, p.messages, p.requests, p.outputs, p.questions, p.ghosts, p.roles)
    claimed = (p.definitions, p.properties, p.assumptions, p.scenarios)
    nodes = find_nodes.nodes(p.unions, p.constants, p.objects, *declared, *claimed)
    return p.clocks is not None or any(type(node) in (IntType, ListType) for node in nodes)


def check_finiteness(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Report unbounded sums and unguarded quantifiers."""
    roles = (*protocol.roles, *protocol.objects)
    handlers = [handler for role in roles for handler in role.handlers]
    statements = [s for handler in handlers for s in walk.all_statements(handler.body)]
    for variable in (*protocol.ghosts, *(v for role in roles for v in role.variables)):
        _check_initial(variable, diagnostics)
    analysis, strict = (Analysis.of(protocol, diagnostics, strict=one) for one in (False, True))
    for statement in (s for s in statements if isinstance(s, checked.Assign) and s.ghost):
        if isinstance(statement.value.type, MapType) or statement.operator == "add":
            strict.require_finite(statement.value)
    for expression in (
        *(handler.guard for handler in handlers),
        *(part for statement in statements for part in walk.own_expressions(statement)),
        *(p.body for p in (*protocol.properties, *protocol.assumptions)),
        *(definition.body for definition in protocol.definitions),
        *(scenario.expectation for scenario in protocol.scenarios),
    ):
        if expression is not None and not isinstance(expression, str):
            analysis.check(expression, strict)
    for definition in protocol.definitions:
        if definition.history:
            analysis.check_history(definition)


def _check_initial(variable: checked.Variable, diagnostics: Diagnostics) -> None:
    """Report what may raise, and a relation with a row for every integer."""
    for part in () if variable.initial is None else walk.everything(variable.initial):
        if isinstance(part, checked.Element) and not _is_in_range(part):
            diagnostics.error(
                Code.BAD_INITIAL_VALUE,
                "an index in an initial value must be a constant within a list literal",
                variable.span,
                "write the element itself, or assign the variable in `on start`",
            )
            break
        if isinstance(part, checked.Arithmetic) and _may_divide_by_zero(part):
            diagnostics.error(
                Code.BAD_INITIAL_VALUE,
                "a divisor in an initial value must be a constant other than 0",
                variable.span,
                "assign the variable in `on start`",
            )
            break
    if variable.initial is not None and _has_infinite_keys(variable.type):
        for part in _rows(variable.initial):
            diagnostics.error(
                Code.BAD_INITIAL_VALUE,
                "a map with integer or list keys can't begin with `true`, `some` or a non-empty "
                "set",
                part.span,
                "store the opposite, so that entries begin as `false`, `none` or `{}`",
            )


def _may_divide_by_zero(node: checked.Arithmetic) -> bool:
    return undefined.divides_by_variable(node) and constant(node.right) in (None, 0)


def _is_in_range(node: checked.Element) -> bool:
    whole = node.list
    while isinstance(whole, checked.Call):
        whole = whole.value
    if not isinstance(whole, checked.ListValue):
        return False
    index = len(whole.elements) - node.from_end if node.from_end else constant(node.index)
    return index is not None and 0 <= index < len(whole.elements)


def _rows(value: checked.Expression) -> Iterator[checked.Expression]:
    """Yield the parts of a value that the model stores as rows of a relation."""
    if isinstance(value, checked.TupleValue | checked.RecordValue | checked.UnionValue):
        yield from (row for part in value.parts for row in _rows(part))
    elif not is_default(value) and any(
        isinstance(leaf, BoolType | OptionType | SetType) for leaf in leaves(value.type)
    ):
        yield value


def _is_unbounded(type_: Type) -> bool:
    return not all(isinstance(part, _FINITE) for part in components(type_))


def _is_infinite(type_: Type) -> bool:
    """Like `_is_unbounded`, but sets of finitely many values count as few."""
    return not all(isinstance(part, (*_FINITE, SetType)) for part in components(type_))


def _needs_guard(type_: Type) -> bool:
    return has_integer(type_) or has_collection(type_)


def _is_flat_set(type_: Type) -> bool:
    return isinstance(type_, SetType) and is_flat(type_.element)


def is_nested_set(binding: checked.Binding, body: checked.Expression) -> bool:
    """Whether a quantified set of flat values is used as a part of another value.

    It then needs a guard, like a list. Otherwise it ranges over a sort of its own.
    """
    if not _is_flat_set(binding.type):
        return False
    inner = _contents(body)
    match body:
        case checked.CallDefinition():
            return is_nested_set(binding, walk.expanded(body))
        case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
            inner = parts
        case checked.Compare(left=left, right=right) if _is_part(left) or _is_part(right):
            inner = (left, right)
        case _:
            pass
    return any(isinstance(x, checked.Local) and x.binding == binding for x in inner) or any(
        is_nested_set(binding, part) for part in walk.parts(body)
    )


def _is_part(node: checked.Expression) -> bool:
    """Whether an expression reads a part of a value, and not an entry of a map variable."""
    parts = checked.Element | checked.FieldOf | checked.Content | checked.Lookup
    return isinstance(node, parts) and variable_of(node) is None


def _numbers(bindings: Iterable[checked.Binding]) -> _Names:
    return frozenset(binding.number for binding in bindings)


def _own(ranges: tuple[checked.Range, ...]) -> _Names:
    """Return the variables of a generator that have infinitely many values."""
    own = [one.binding for one in ranges]
    own += [binding for one in ranges if one.parts for binding in walk.bindings(one.parts)]
    return _numbers(binding for binding in own if _is_unbounded(binding.type))


def _outside(free: _Names, own: _Names, inside: _Names) -> _Names:
    """Return what stays free outside a binder. Nested calls can bind `own` twice."""
    return free & (inside | own)


def _closure(free: _Names, step: Callable[[_Names], _Names]) -> _Names:
    """Apply `step` until it restricts no more: one variable's restriction can enable another's."""
    while (rest := step(free)) != free:
        free = rest
        if not free:
            break
    return free


class Analysis:
    """Finds out which variables stay unrestricted when an expression has a given value.

    `free` is always the set of variables that are not known to have finitely many values; a method
    returns those that still are not. Other variables count as fixed.

    A constant function is taken to have finitely many values, unless the analysis is `strict`.
    """

    def __init__(self, diagnostics: Diagnostics, strict: bool) -> None:
        self.diagnostics, self.strict = diagnostics, strict
        self.infinite: set[checked.Variable] = set()

    @staticmethod
    def of(
        protocol: checked.Protocol, diagnostics: Diagnostics | None = None, *, strict: bool = False
    ) -> Analysis:
        """Return the analysis that knows which ghosts of a protocol may be infinite."""
        analysis = Analysis(Diagnostics() if diagnostics is None else diagnostics, strict)
        handlers = (h for role in (*protocol.roles, *protocol.objects) for h in role.handlers)
        statements = (s for handler in handlers for s in walk.all_statements(handler.body))
        ghosts = [s for s in statements if isinstance(s, checked.Assign) and s.ghost]
        while infinite := {s.variable for s in ghosts if analysis.is_infinite(s.value)}.difference(
            analysis.infinite
        ):
            analysis.infinite |= infinite
        return analysis

    def unguarded(self, node: checked.Quantified | checked.Comprehension) -> list[checked.Binding]:
        """Return the variables of a binder that need a guard and have none."""
        own = [binding for binding in node.bindings if _needs_guard(binding.type)]
        if isinstance(node, checked.Comprehension):
            free = self._given(node.condition, True, _numbers(own))
        else:
            own = [b for b in own if not _is_flat_set(b.type) or is_nested_set(b, node.body)]
            free = self._given(node.body, node.kind == "exists", _numbers(own))
        return [binding for binding in own if binding.number in free]

    def is_never(self, node: checked.Expression, truth: bool) -> bool:
        """Whether a condition evidently lacks a value: it would restrict any variable."""
        return not self._given(node, truth, frozenset((_UNUSED,)))

    # --- the rules ---

    def check(self, node: checked.Expression, strict: Analysis) -> None:
        """Report what is wrong in an expression; `strict` decides what is finite."""
        match node:
            case checked.Sum(ranges=ranges):
                self._require(strict._unbounded(node), (one.binding for one in ranges), node.span)
            case checked.SetOf(ranges=ranges):
                free = self._unbounded(node)
                for one in ranges:
                    if one.binding.number in free and _needs_guard(one.binding.type):
                        self._unguarded(one.binding, "and")
            case checked.Size(set=set_) if strict.is_infinite(set_):
                self.diagnostics.error(
                    Code.UNBOUNDED_SUM,
                    "this set may be infinite, so it has no size",
                    set_.span,
                    "restrict its elements to a stored set or a history, as in "
                    "`{x: T where sent M(x)}`",
                )
            case checked.Quantified() | checked.Comprehension():
                is_all = isinstance(node, checked.Quantified) and node.kind == "forall"
                for binding in self.unguarded(node):
                    self._unguarded(binding, "implies" if is_all else "and")
            case checked.Compare(left=left, right=right) if (
                _has_infinite_keys(left.type) and variable_of(left) and variable_of(right)
            ):
                self.diagnostics.error(
                    Code.UNGUARDED_INTEGER,
                    "maps with integer or list keys can't be compared as a whole",
                    node.span,
                    "compare the entries for the keys in a set: `forall k in s: a[k] = b[k]`",
                )
            case checked.CallDefinition(arguments=given) if any(map(strict.is_infinite, given)):
                self.check(walk.expanded(node), strict)
            case _:
                pass
        for part in _contents(node):
            strict.require_finite(part)
        for part in walk.parts(node):
            self.check(part, strict)

    def check_history(self, history: checked.Definition) -> None:
        """Report the parameters for which a history would have infinitely many rows."""
        own = [p for p in history.parameters if _needs_guard(p.type)]
        free = self._given(history.body, True, _numbers(own))
        for one in (p for p in own if p.number in free):
            self.diagnostics.error(
                Code.UNGUARDED_INTEGER,
                f"the history `{history.name}` may hold of infinitely many values of `{one.name}`",
                one.span,
                f"determine it in the body by an equation, a collection or a message: "
                f"`r.x = {one.name}`, `{one.name} in s` or `sent M({one.name})`"
                + (f"; or by two bounds: `0 <= {one.name} < len(xs)`" if one.type == INT else ""),
            )

    def require_finite(self, part: checked.Expression) -> None:
        """Report a possibly infinite set where it would become part of another value."""
        if self.is_infinite(part):
            self.diagnostics.error(
                Code.UNBOUNDED_SUM,
                "a set that may be infinite can't be part of another value",
                part.span,
                "restrict its elements to a stored set or a history, as in "
                "`{x: T where sent M(x)}`",
            )

    def _require(self, free: _Names, bindings: Iterable[checked.Binding], span: Span) -> None:
        for binding in bindings:
            if binding.number in free:
                self.diagnostics.error(
                    Code.UNBOUNDED_SUM,
                    f"this sum may have infinitely many terms: `{binding.name}` ranges over all "
                    f"values of {binding.type}",
                    span,
                    f"sum over a stored set, `for {binding.name} in s`, or add a condition such as "
                    f"`where sent M({binding.name})`",
                )
                return

    def _unguarded(self, binding: checked.Binding, word: str) -> None:
        name = binding.name
        if binding.type != INT:
            self.diagnostics.error(
                Code.UNGUARDED_INTEGER,
                f"`{name}` ranges over the infinitely many values of {binding.type}",
                binding.span,
                f"guard it by a history, a collection or an equation: `sent M({name}) {word} …`, "
                f"`{name} in s {word} …` or `m[k] = some {name} {word} …`"
                + (
                    f"; or by `is_prefix({name}, xs)`" if isinstance(binding.type, ListType) else ""
                ),
            )
            return
        self.diagnostics.error(
            Code.UNGUARDED_INTEGER,
            f"`{name}` ranges over all integers",
            binding.span,
            f"guard it by a history, set, option, equation or two bounds: "
            f"`sent M({name}) {word} …`, `{name} in s {word} …`, `m[k] = some {name} {word} …` or "
            f"`0 <= {name} < len(xs) {word} …`",
        )

    # --- sets and sums ---

    def is_infinite(self, node: checked.Expression) -> bool:
        """Whether an expression is a set, or holds one, that may be infinite."""
        match node:
            case checked.Comprehension(bindings=bindings, condition=condition):
                free = _numbers(b for b in bindings if _is_unbounded(b.type))
                return bool(self._given(condition, True, free))
            case checked.Call(value=value):
                return self.is_infinite(value)
            case checked.SetOf(ranges=ranges):
                return bool(self._unbounded(node) & _numbers(one.binding for one in ranges))
            case checked.Changed(operator="remove" | "difference"):
                return self.is_infinite(node.set)
            case _ if not _holds_set(node.type):
                return False
            case checked.Read(variable=variable):
                return variable in self.infinite
            case _:
                return any(map(self.is_infinite, walk.parts(node)))

    def _unbounded(self, node: checked.Sum | checked.SetOf, free: _Names = _NONE) -> _Names:
        """Return the variables, its own among them, that stay free if a value contributes."""

        def step(free: _Names) -> _Names:
            for one in node.ranges:
                if one.domain is not None:
                    free = self._in(checked.Local(one.binding, node.span), one.domain, free)
                if one.parts is not None and one.binding.number not in free:
                    free -= _numbers(walk.bindings(one.parts))
            if node.condition is not None:
                free = self._given(node.condition, True, free)
            return self._nonzero(node.element, free) if isinstance(node, checked.Sum) else free

        return _closure(free | _own(node.ranges), step)

    def _nonzero(self, node: checked.Expression, free: _Names) -> _Names:
        """Return what stays free if a value differs from the default of its type."""
        match node:
            case checked.IntValue(value=0) | checked.Zero() | checked.NoneValue():
                return _NONE
            case checked.SetValue(elements=()) | checked.BoolValue(value=False):
                return _NONE
            case checked.ListValue(elements=()) | checked.EmptyMap():
                return _NONE
            case checked.Length(list=inner) | checked.Slice(list=inner):
                return self._nonzero(inner, free)
            case checked.Arithmetic(operator="*", left=left, right=right):
                return self._nonzero(left, free) & self._nonzero(right, free)
            case checked.Arithmetic(operator="//" | "%", left=left):
                return self._nonzero(left, free)
            case checked.Arithmetic() | checked.Extremum():
                return self._nonzero(node.left, free) | self._nonzero(node.right, free)
            case checked.FieldOf(subject=inner) | checked.Call(value=inner):
                return self._nonzero(inner, free)
            case checked.Conditional(condition=condition):
                then = self._nonzero(node.then, self._given(condition, True, free))
                return then | self._nonzero(node.otherwise, self._given(condition, False, free))
            case checked.Size(set=inner) | checked.Keys(map=inner):
                return self._nonzero(inner, free)
            case checked.Sum() | checked.SetOf():
                return _outside(free, _own(node.ranges), self._unbounded(node, free))
            case checked.PendingSum():
                return self._atom(node.event, free)
            case checked.Deadline():  # finitely many timers are armed
                return free.difference(*map(self._named, node.arguments))
            case checked.Lookup() if self._begins_empty(node, free):
                while isinstance(node, checked.Lookup):
                    free, node = free - self._named(node.key), node.map
                return free
            case _:
                return free

    def _begins_empty(self, node: checked.Expression, free: _Names) -> bool:
        """Whether all entries of the map that `node` reads begin at the default of their type."""
        while isinstance(node, checked.Lookup):
            node = node.map
        if not isinstance(node, checked.Read):  # a map value has finitely many other entries
            return self._has_few_values(node, free)
        if node.variable.kind == "const":
            return False
        initial = node.variable.initial
        return initial is None or is_default(initial)

    def _begins_as(self, entry: checked.Expression, value: checked.Expression) -> bool:
        """Whether `value` is the literal with which all entries of a map variable begin."""
        variable, parts = variable_of(entry), walk.everything(value)
        return (
            variable is not None
            and variable.initial == value
            and variable not in self.infinite
            and not any(isinstance(part, checked.Read | checked.SelfNode) for part in parts)
        )

    # --- conditions ---

    def _given(self, node: checked.Expression, truth: bool, free: _Names) -> _Names:
        """Return what stays free if a condition has the value `truth`."""
        if not free:
            return free
        match node:
            case checked.BoolValue(value=value):
                return free if value == truth else _NONE
            case checked.Not(operand=operand):
                return self._given(operand, not truth, free)
            case checked.Logical():
                return self._connected(node, truth, free)
            case checked.Compare() if truth:
                return self._compared(node, truth, self._indexed(node, free))
            case checked.Compare():  # it is also false if an index is out of range
                return free if undefined.is_possible(node) else self._compared(node, truth, free)
            case checked.Quantified(bindings=bindings) if truth == (node.kind == "exists"):
                inner = _numbers(b for b in bindings if _is_unbounded(b.type))
                return _outside(free, inner, self._given(node.body, truth, free | inner))
            case checked.QuantifiedIn() if truth == (node.kind == "exists"):
                return self._witnessed(node, truth, free)
            case checked.CallDefinition() if node.definition.history:
                return self._recorded(node, self._indexed(node, free)) if truth else free
            case checked.Call() | checked.CallDefinition() if not truth and _passes_index(node):
                return free
            case checked.Call(value=value):
                return self._given(value, truth, free)
            case checked.CallDefinition():
                return self._given(walk.expanded(node), truth, free)
            case _ if not truth:
                return free
            case _:
                return self._atom(node, self._indexed(node, free))

    def _recorded(self, call: checked.CallDefinition, free: _Names) -> _Names:
        """Return what stays free if a history holds: it has what finitely many states gave it."""
        given = dict(zip(call.definition.parameters, call.arguments, strict=True))
        varying = (p for p, a in given.items() if not (self.strict and self._is_fixed(a, free)))
        own = _numbers(p for p in varying if _is_unbounded(p.type))
        loose = self._given(call.definition.body, True, own)
        if not self.strict:  # `check_history` has restricted these
            loose -= _numbers(p for p in given if _needs_guard(p.type))
        return free.difference(*(self._named(a) for p, a in given.items() if p.number not in loose))

    def _atom(self, node: checked.Expression, free: _Names) -> _Names:
        """Return what stays free if a condition without connectives is true."""
        match node:
            case checked.IsPrefix() if self._is_fixed(node.right, free):
                return free - self._named(node.left)
            case checked.Member():
                return self._in(node.element, node.set, free)
            case checked.Sent() | checked.Operation():
                return free.difference(*map(self._named, walk.parts(node)))
            case checked.Pending():
                return self._atom(node.event, free)
            case checked.Ahead():
                return self._atom(node.first, self._atom(node.second, free))
            case checked.IsSome(subject=subject):
                return self._nonzero(subject, free)
            case _:
                return self._nonzero(node, free)

    def _connected(self, node: checked.Logical, truth: bool, free: _Names) -> _Names:
        def both(left: bool, right: bool) -> _Names:
            literals = [*conjuncts(node.left, left), *conjuncts(node.right, right)]

            def step(rest: _Names) -> _Names:
                for literal in literals:
                    rest = self._given(*literal, rest)
                return self._bounded(literals, rest) if rest else rest

            return _closure(free, step)

        if node.operator == "iff":
            return both(True, truth) | both(False, not truth)
        left = truth != (node.operator == "implies")
        if truth == (node.operator == "and"):
            return both(left, truth)
        return self._given(node.left, left, free) | self._given(node.right, truth, free)

    def _bounded(self, literals: list[_Literal], free: _Names) -> _Names:
        """Return what stays free if comparisons bound some integers from both sides."""
        lower, upper = set[int](), set[int]()
        chained: list[tuple[int, int]] = []  # as `i` and `j` in `0 <= i < j < n`
        for node, truth in literals:
            if (
                isinstance(node, checked.Compare)
                and node.operator not in ("=", "!=")
                and node.left.type == INT
                and (truth or not undefined.is_possible(node))
            ):
                ascending = node.operator.startswith("<") == truth
                small, large = (node.left, node.right) if ascending else (node.right, node.left)
                if self._is_fixed(small, free):
                    lower |= self._shifted(large, free)
                if self._is_fixed(large, free):
                    upper |= self._shifted(small, free)
                chained += product(self._shifted(small, free), self._shifted(large, free))
        for _ in chained:
            lower |= {high for low, high in chained if low in lower}
            upper |= {low for low, high in chained if high in upper}
        return free - (lower & upper)

    def _shifted(self, node: checked.Expression, free: _Names) -> _Names:
        """Return the variable `i` of `i`, `i + e`, `e + i` or `i - e`, where `e` has few values."""
        if isinstance(node, checked.Arithmetic) and node.operator in ("+", "-"):
            if self._is_fixed(node.right, free):
                return self._shifted(node.left, free)
            if node.operator == "+" and self._is_fixed(node.left, free):
                return self._shifted(node.right, free)
        return self._named(node)

    def _indexed(self, atom: checked.Expression, free: _Names) -> _Names:
        """Return what stays free if an atom holds, and so has its indexes in range."""
        if not isinstance(
            atom, (*_BUILDERS, checked.Conditional, checked.Quantified, checked.QuantifiedIn)
        ):
            for part in (atom.value,) if isinstance(atom, checked.Call) else walk.parts(atom):
                free = free if part.type == BOOL else self._indexed(part, free)
        if isinstance(atom, checked.Element) and self._is_fixed(atom.list, free):
            free -= self._shifted(atom.index, free)
        return free

    def _witnessed(self, node: checked.QuantifiedIn, truth: bool, free: _Names) -> _Names:
        element = checked.Local(node.binding, node.span)
        own = _numbers((node.binding, *(walk.bindings(node.parts) if node.parts else ())))

        def step(free: _Names) -> _Names:
            free = self._in(element, node.domain, free)
            return self._given(
                node.body, truth, free if node.binding.number in free else free - own
            )

        return _outside(free, own, _closure(free | own, step))

    def _compared(self, node: checked.Compare, truth: bool, free: _Names) -> _Names:
        left, right = node.left, node.right
        if node.operator == ("=" if truth else "!="):
            for side, other in ((left, right), (right, left)):
                if isinstance(other, checked.SomeValue):
                    free = self._nonzero(side, free)
                if self._gives(other, side, free):
                    free -= self._named(side)
        elif node.operator in ("=", "!=") and self._begins_as(left, right):
            free = free.difference(*map(self._named, walk.lookups(left)[1]))
        a, b = constant(left) or 0, constant(right) or 0
        holds = {"=": a == b, "!=": a != b, "<": a < b, "<=": a <= b, ">": a > b, ">=": a >= b}
        if holds[node.operator] == truth:
            return free
        # The comparison has the other value where the sides that are not literals are defaults.
        sides = [side for side in (left, right) if constant(side) is None]
        return _NONE.union(*(self._nonzero(side, free) for side in sides))

    def _in(self, element: checked.Expression, set_: checked.Expression, free: _Names) -> _Names:
        free = self._nonzero(set_, free)
        if self.is_infinite(set_) or not self._gives(set_, element, free):
            return free
        return free - self._named(element)

    def _gives(self, source: checked.Expression, target: checked.Expression, free: _Names) -> bool:
        """Whether equality with `source`, or membership in it, restricts `target`.

        A comparison of flat values may mention its variable twice, as `m[k] = k` does.
        """
        if _has_list(source) or has_collection(target.type):
            return self._is_fixed(source, free)
        return self._has_few_values(source, free)

    def _is_fixed(self, node: checked.Expression, free: _Names) -> bool:
        """Whether an expression has few values, known before those of any unguarded variable."""
        bindings = (x.binding for x in walk.everything(node) if isinstance(x, checked.Local))
        waiting = _numbers(b for b in bindings if _needs_guard(b.type)) & free
        return waiting <= _bound_in(node) and self._has_few_values(node, free)

    def _has_few_values(self, node: checked.Expression, free: _Names) -> bool:
        """Whether an expression takes finitely many values while the `free` variables vary."""
        if isinstance(node, checked.Local):
            return node.binding.number not in free
        if isinstance(node, checked.Call):
            return self._has_few_values(node.value, free)
        if isinstance(node, checked.Read | checked.Deadline):
            return True
        function = variable_of(node) if self.strict else None
        is_applied = function is not None and function.kind == "const" and _is_infinite(node.type)
        if isinstance(node, checked.Lookup | checked.Element) and not is_applied:
            return self._has_few_values(walk.parts(node)[0], free)
        if isinstance(node, _BUILDERS):  # nested calls can bind the same variable again
            return not self._mentions(node, free - _bound_in(node))
        return not _is_unbounded(node.type) or all(
            self._has_few_values(part, free) for part in walk.parts(node)
        )

    def _mentions(self, node: checked.Expression, free: _Names) -> bool:
        if isinstance(node, checked.Local):
            return node.binding.number in free
        return any(self._mentions(part, free) for part in walk.parts(node))

    def _named(self, node: checked.Expression) -> _Names:
        """Return the variables that are a value, or parts of it, as they are."""
        if isinstance(node, checked.Local):
            return frozenset((node.binding.number,))
        if isinstance(
            node, checked.SomeValue | checked.TupleValue | checked.RecordValue | checked.UnionValue
        ):
            return _NONE.union(*map(self._named, walk.parts(node)))
        return _NONE


def conjuncts(node: checked.Expression, truth: bool) -> Iterator[_Literal]:
    """Yield conditions that together say that `node` has the value `truth`."""
    match node:
        case checked.Not():
            yield from conjuncts(node.operand, not truth)
        case checked.Call() | checked.CallDefinition() if not truth and _passes_index(node):
            yield node, truth
        case checked.Call():
            yield from conjuncts(node.value, truth)
        case checked.CallDefinition() if not node.definition.history:
            yield from conjuncts(walk.expanded(node), truth)
        case checked.Logical(operator=word) if word != "iff" and truth == (word == "and"):
            yield from conjuncts(node.left, word != "or")
            yield from conjuncts(node.right, truth)
        case _:
            yield node, truth


def _passes_index(call: checked.Call | checked.CallDefinition) -> bool:
    """Whether a call may be false because an index in an argument is out of range."""
    return any(map(undefined.is_possible, call.arguments))


def _has_list(node: checked.Expression) -> bool:
    parts = walk.everything(node)
    return any(isinstance(x, checked.Interval) or isinstance(x.type, ListType) for x in parts)


def _bound_in(node: checked.Expression) -> _Names:
    """Return the variables that are bound anywhere inside an expression."""
    return _numbers(binding for part in walk.everything(node) for binding in walk.binders(part))


def _contents(node: checked.Expression) -> tuple[checked.Expression, ...]:
    """Return the expressions that `node` puts inside a collection, an option or a union."""
    match node:
        case checked.SetValue() | checked.ListValue() | checked.SomeValue() | checked.UnionValue():
            return walk.parts(node)
        case checked.SetOf() | checked.ListOf():
            return (node.element,)
        case checked.MapOf(each=checked.Range(domain=domain)) if domain is not None:
            return (domain, node.element)
        case checked.Updated() | checked.Changed(operator="add"):
            return (node.value,)
        case checked.Member():
            return (node.element,)
        case checked.Compare(left=left, right=right) if isinstance(left.type, MapType):
            return () if variable_of(left) and variable_of(right) else (left, right)
        case _:
            return ()


def _holds_set(type_: Type) -> bool:
    return any(isinstance(part, SetType | MapType | QuorumType) for part in components(type_))


def _has_infinite_keys(type_: Type) -> bool:
    return isinstance(type_, MapType) and (
        _needs_guard(type_.key) or _has_infinite_keys(type_.value)
    )
