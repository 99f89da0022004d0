"""Lowering of expressions: a checked expression becomes a symbolic value.

The same code serves handlers and formulas. What differs is the `Scope`: in a handler it knows
the node that steps and the values of its variables so far, and a condition may bind names;
in a formula every variable is read from the state as it is.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, assert_never

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.lower.claims.temporal_symbols import earlier, history_relation, recalled
from accordant.lower.environment.clock_terms import compare_clocks, lower_deadline, lower_now
from accordant.lower.environment.pending import lower_armed, lower_pending
from accordant.lower.state.histories import Recorded as Recorded
from accordant.lower.state.histories import recorded as recorded
from accordant.lower.state.membership import without_sizes
from accordant.lower.state.shapes import has_set_sort
from accordant.lower.state.storage import Storage, faulty_symbol, parameter_symbol, relative_sort
from accordant.lower.terms import values
from accordant.lower.terms.collections import Data, is_case, lower_data
from accordant.lower.terms.context import Context
from accordant.lower.terms.counters import Distances
from accordant.lower.terms.division import lower_division
from accordant.lower.terms.values import (
    Columns,
    MapValue,
    Names,
    OptionValue,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
    flatten,
)
from accordant.model.formulas import operations
from accordant.model.formulas.membership import has_base
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.formulas.tags import padded, well_formed
from accordant.model.sorts import MapSort, OrderedSort, QuorumSort, RoleSort
from accordant.model.system import Effect
from accordant.model.term import (
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    AtMost,
    Element,
    Equal,
    Number,
    Sort,
    Term,
    Truth,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    implication,
    ite,
    negation,
    subterms,
    summation,
)
from accordant.typecheck.rules.finiteness import is_nested_set
from accordant.typecheck.tree import checked, types, walk

_WIDE: Final = 12
"""Fields from which a copied record is lowered only once. That changes the numbers in the names of
bound variables, by which stored certificates refer to them."""


class Scope(Context):
    """What an expression can see.

    `node` is the node that steps, in a handler. `before` gives the values of its variables (and of
    the protocol's ghosts) before the step, by role ("" for the ghosts) and name; others are read
    from the state. `own` has the present values of those that the step has assigned, and
    `records` the rows that the step has added to histories so far: a formula in a handler sees
    them also where it does not know that a node is the one that steps.
    """

    def __init__(
        self,
        storage: Storage,
        names: Names,
        node: Term | None = None,
        own: Mapping[tuple[str, str], SymbolicValue] | None = None,
        before: Mapping[tuple[str, str], SymbolicValue] | None = None,
    ) -> None:
        super().__init__(storage, names)
        self.node = node
        self.own: Mapping[tuple[str, str], SymbolicValue] = {} if own is None else own
        self.before: Mapping[tuple[str, str], SymbolicValue] = {} if before is None else before
        self.records: list[Recorded] = []
        self.timings: list[Effect] = []  # what the step has done to timers so far
        self._positive = True  # the polarity; it only chooses between equivalent forms

    # --- terms ---------------------------------------------------------------------------

    def _negative(self, expression: checked.Expression) -> Term:
        """Lower a formula that stands under a negation."""
        self._positive = not self._positive
        formula = self.formula(expression)
        self._positive = not self._positive
        return formula

    def _parts(self, parts: Sequence[checked.Expression]) -> Iterator[SymbolicValue]:
        """Lower the parts of a record. `r.f := x` copies each other field from the same `r`."""
        wholes: dict[tuple[checked.Expression, Span], SymbolicValue] = {}
        for part in parts:
            if len(parts) < _WIDE or not isinstance(part, checked.FieldOf):
                yield self.value(part)
                continue
            if (whole := wholes.get(key := (part.subject, part.span))) is None:
                whole = wholes[key] = self.value(part.subject)
            assert isinstance(whole, Parts)
            yield whole.parts[part.index]

    def value(self, expression: checked.Expression) -> SymbolicValue:
        """Lower any expression but a condition that binds and a question."""
        match expression:
            case checked.Local(binding=binding):
                return self.locals[binding.number]
            case checked.SelfNode():
                assert self.node is not None
                return Scalar(self.node)
            case checked.SingleNode(type=role):
                the = self.storage.declared(RoleSort, role.name).the
                assert the is not None
                return Scalar(Apply(the, ()))
            case checked.Read():
                return self._read(expression)
            case checked.BoolValue(value=value):
                return Scalar(Truth(value))
            case checked.EnumValue(type=enum, member=member):
                return Scalar(Element(member, Sort(enum.name)))
            case checked.Zero(type=ordered):
                return Scalar(self._zero(ordered.name))
            case checked.NoneValue(type=option):
                return values.none_of(self.shapes.of(option.content))
            case checked.SomeValue(type=option, content=content):
                return values.some_of(self.shapes.of(option.content), self.packed(content))
            case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
                return Parts(tuple(self._parts(parts)))
            case checked.SetValue(type=set_type, elements=elements):
                shape = self.shapes.of(set_type.element)
                return values.set_of(shape, [self.packed(element) for element in elements])
            case checked.Changed(set=set_, operator=operator, value=change):
                present = self.value(set_)
                assert isinstance(present, SetValue)
                lowered = self.packed if operator in ("add", "remove") else self.value
                return values.changed(present, operator, lowered(change))
            case checked.Comprehension():
                return self._comprehension(expression)
            case checked.FieldOf(subject=subject, index=index):
                whole = self.value(subject)
                assert isinstance(whole, Parts)
                return whole.parts[index]
            case checked.OwnerOf(subject=subject):
                owner = self.storage.declared(OrderedSort, str(subject.type)).owner
                assert owner is not None
                return Scalar(Apply(owner, (self.term(subject),)))
            case checked.Neighbour():
                return Scalar(self.neighbour(expression))
            case checked.Lookup(map=mapping, key=key):
                table = self.value(mapping)
                assert isinstance(table, MapValue)
                return self.shared(table.at(self.columns(key)), "entry")
            case checked.Call():
                return self._call(expression)
            case checked.Conditional():
                condition = self.formula(expression.condition)
                with self.given(condition):
                    then = self.value(expression.then)
                with self.given(negation(condition)):
                    otherwise = self.value(expression.otherwise)
                return self.shared(values.choose(condition, then, otherwise), "chosen")
            case checked.Every():
                return SetValue(self.shapes.of(expression.type.element), lambda _: TRUE)
            case checked.Keys():
                return self._keys(expression)
            case checked.SetOf():
                return self._set_of(expression)
            case checked.Best():
                return self.best(expression)
            case checked.AskValue():
                return self.ask(expression)
            case checked.IntValue(value=number):
                return Scalar(Number(number))
            case checked.IntName(role=counted, name=name):
                if counted is None:
                    return Scalar(Apply(parameter_symbol(name), ()))
                return Scalar(summation(self.names.for_shape(self.shapes.of(counted)), ONE))
            case checked.Arithmetic(operator="//" | "%"):
                return self.shared(Scalar(lower_division(self, expression)), "number")
            case checked.Arithmetic():
                left, right = self.term(expression.left), self.term(expression.right)
                return self.shared(Scalar(arithmetic(expression.operator, left, right)), "number")
            case checked.Extremum(kind=kind):
                one, other = self.value(expression.left), self.value(expression.right)
                low, high = (one, other) if kind == "max" else (other, one)
                is_less = self._noted(self.precedes(low, high), expression.span, is_whole=True)
                return self.shared(values.choose(is_less, other, one), kind)
            case checked.Size(set=container):
                return Scalar(self._size(container))
            case checked.Sum(ranges=ranges):
                with self.ranging(ranges, expression.condition, True) as (variables, within):
                    summand = ite(within, self.term(expression.element), ZERO)
                return Scalar(summation(variables, summand))
            case checked.Now():
                return Scalar(lower_now(self, expression))
            case checked.Deadline():
                return lower_deadline(self, expression, self.node, self.timings)
            case checked.PendingSum():
                return Scalar(lower_pending(self, expression, self.records))
            case checked.Match() | checked.Survives() | checked.Age():
                raise AssertionError(f"{type(expression).__name__} is lowered where it stands")
            case _:
                if isinstance(expression, Data):
                    return lower_data(self, expression)
                start = len(self.needs)
                return Scalar(self._atom(start, self._condition(expression)))

    def _condition(self, expression: checked.Condition) -> Term:
        match expression:
            case checked.Not(operand=operand):
                return negation(self._negative(operand))
            case checked.Logical(operator=operator, left=left, right=right):
                a = self._negative(left) if operator == "implies" else self.formula(left)
                with self.given({"or": negation(a), "iff": TRUE}.get(operator, a)):
                    b = self.formula(right)
                match operator:
                    case "and":
                        return conjunction((a, b))
                    case "or":
                        return disjunction((a, b))
                    case "implies":
                        return implication(a, b)
                    case "iff":
                        return equivalence(a, b)
            case checked.Compare():
                compared = self._compare(expression)
                if self.storage.compares_sets:
                    compared = without_sizes(self.storage, compared, self.names)
                if isinstance(expression.left.type, types.IntType | types.OrderedType):
                    return self._noted(compared, expression.span, is_whole=True)
                has_integer = types.has_integer(expression.left.type)
                return self._noted(compared, expression.span) if has_integer else compared
            case checked.Member(element=element, set=container):
                inside = self.contains(container, self.columns(element))
                return (
                    self._noted(inside, expression.span)
                    if types.has_integer(element.type)
                    else inside
                )
            case checked.Includes():
                return self._noted(self._includes(expression), expression.span, is_whole=True)
            case checked.QuorumOf(quorum=quorum, base=base):
                return self._has_base(self.term(quorum), base)
            case checked.InState():
                return self._in_state(expression)
            case checked.InPhase():
                return self._in_phase(expression)
            case checked.IsFaulty(node=node):
                assert isinstance(node.type, types.RoleType)
                return Apply(faulty_symbol(node.type.name), (self.term(node),))
            case checked.IsSome(subject=subject):
                option = self.value(subject)
                assert isinstance(option, OptionValue)
                return values.is_present(option, self.names)
            case checked.IsPrefix(left=left, right=right):
                return operations.prefix(self.term(left), self.term(right))
            case checked.IsCase():
                return is_case(self, expression)
            case checked.Quantified():
                return self._quantifier(expression)
            case checked.QuantifiedIn(kind=kind, binding=binding, domain=domain, body=body):
                each = checked.Range(binding, expression.parts, domain)
                with self.ranging((each,), None) as (variables, member):
                    inner = self.formula(body)
                if kind == "forall":
                    return forall(variables, implication(member, inner))
                return exists(variables, conjunction((member, inner)))
            case checked.Sent():
                return self._sent(expression)
            case checked.Pending() | checked.Ahead():
                return lower_pending(self, expression, self.records)
            case checked.Armed():
                return lower_armed(self, expression)
            case checked.Operation():
                raise AssertionError("`with_marks` has replaced it")
            case checked.Recalled():
                return recalled(self, expression)
            case checked.CallDefinition():
                if expression.definition.history:
                    return self._has_held(expression)
                return self._expanded(expression)
            case _:
                assert_never(expression)

    # --- parts ---------------------------------------------------------------------------

    def _noted(self, test: Term, span: Span, is_whole: bool = False) -> Term:
        """Return a test, and list it as a comparison; or else its parts that compare numbers.

        Other values are padded with 0, so of several numbers only greater ones count as the user's.
        """
        parts = [part for part in conjuncts(test) if not isinstance(part, Truth)]
        if not is_whole:
            own = [part for part in parts if any(one.sort == INT for one in subterms(part))]
            atoms = (part for part in subterms(test) if isinstance(part, AtMost | Equal))
            parts = [atom for atom in atoms if any(map(_is_threshold, children(atom)))]
            parts = parts or own * (len(own) == 1)
        for part in parts:
            self.compared.setdefault(part, span)
        return test

    def _call(self, call: checked.Call) -> SymbolicValue:
        start = len(self.needs)
        self.evaluate(call.arguments)
        first, result = len(self.needs), self.value(call.value)
        if (function := call.function) is not None:
            result = self.shared(result, function.name)
            self.needs[first:] = [need.within(function.span) for need in self.needs[first:]]
        if isinstance(result, Scalar) and call.type == types.BOOL and self.needs[start:]:
            return Scalar(self._atom(start, result.term))
        return result

    def _expanded(self, call: checked.CallDefinition) -> Term:
        # An argument may call the same definition: bind none before all are known.
        given = [self.shared(self.value(argument), "argument") for argument in call.arguments]
        with self.binding():
            for parameter, value in zip(call.definition.parameters, given, strict=True):
                self.locals[parameter.number] = value
            return self.formula(call.definition.body)

    def _has_held(self, call: checked.CallDefinition) -> Term:
        """Lower a call of a history. Its relation lacks what the handler has done so far."""
        symbol = history_relation(Scope(self.storage, Names()), call.definition)
        columns = tuple(column for argument in call.arguments for column in self.columns(argument))
        atom = Apply(earlier(self, symbol, call.old), columns)
        written = any(value is not self.before.get(place) for place, value in self.own.items())
        return disjunction((atom, self._expanded(call))) if written or self.records else atom

    def ask(self, expression: checked.AskValue) -> SymbolicValue:
        """Return the application's answer; only handlers ask."""
        raise AssertionError("a question in a formula")

    def neighbour(self, expression: checked.Neighbour) -> Term:
        """Return the next or previous value; only handlers compute it."""
        raise AssertionError("a neighbour in a formula that is no relation")

    def best(self, expression: checked.Best) -> SymbolicValue:
        """Return the greatest or least element of a set; only handlers compute it."""
        raise AssertionError("`min` or `max` of a set in a formula")

    def snapshot(self) -> Scope:
        """Return a scope that keeps the present values."""
        scope = Scope(self.storage, self.names, self.node, dict(self.own), self.before)
        scope.records, scope.guarded = list(self.records), self.guarded
        scope.timings = list(self.timings)
        scope.compared = self.compared
        scope.locals, scope.executes = dict(self.locals), self.executes
        return scope

    def bind_quantified(
        self, binding: checked.Binding, nested: bool = False
    ) -> tuple[tuple[Var, ...], Term]:
        """Bind a name that ranges over its type; return its columns, and that they are a value."""
        type_ = binding.type
        shape = self.shapes.of(type_) if nested else self.shapes.alone(type_)
        columns = self.bind_shaped(binding, shape)
        if nested or not has_set_sort(type_):
            self.note_guarded(binding)
        return columns, padded(shape, columns)

    def _quantifier(self, node: checked.Quantified) -> Term:
        """Lower a quantifier over types.

        A variable for a set ranges over the `SetSort`, unless the set goes into another value,
        which needs the `MapSort`.
        """
        with self.binding():
            bound = [self.bind_quantified(b, is_nested_set(b, node.body)) for b in node.bindings]
            variables = [variable for columns, _ in bound for variable in columns]
            valid = conjunction((self._met(variables), *(holds for _, holds in bound)))
            with self.given(valid, variables):
                inner = self.formula(node.body)
        if node.kind == "forall":
            return forall(variables, implication(valid, inner))
        return exists(variables, conjunction((valid, inner)))

    def _size(self, container: checked.Expression) -> Term:
        if isinstance(container, checked.Interval) and container.type.element == types.INT:
            low, high = self.term(container.start), self.term(container.stop)
            return ite(at_most(low, high), arithmetic("-", high, low), ZERO)
        row = self.names.for_shape(self.shapes.of(types.element_type(container.type)))
        inside = self.contains(container, row)
        whole = values.packed_set(inside, row)
        if whole is not None and isinstance(self.shapes.sorts[whole.sort], MapSort):
            return operations.length(whole)
        return summation(row, ite(inside, ONE, ZERO))

    def _read(self, expression: checked.Read) -> SymbolicValue:
        variable = expression.variable
        role = "" if variable.role is None else variable.role.name
        prefix: Columns = () if expression.node is None else (self.term(expression.node),)
        return self._variable(role, variable.name, prefix, expression.old)

    def _variable(self, role: str, name: str, prefix: Columns, old: bool) -> SymbolicValue:
        """Return a variable of the protocol or of the node `prefix`, as it is now."""
        own = self.own.get((role, name), self.before.get((role, name)))
        if own is not None and all(node == self.node for node in prefix):
            return own
        stored = values.read(earlier(self, self.storage.variable(role, name).stored, old), prefix)
        if own is None or own is self.before.get((role, name)):
            return stored
        assert self.node is not None
        (node,) = prefix  # it may be the one that steps
        return values.choose(equal(node, self.node), own, stored)

    def _in_state(self, test: checked.InState) -> Term:
        node = test.node
        assert isinstance(node.type, types.RoleType)
        role, place = node.type.name, self.term(node)
        present = self._variable(role, "state", (place,), test.old)
        assert isinstance(present, Scalar)
        return equal(present.term, Element(test.state, present.term.sort))

    def _in_phase(self, test: checked.InPhase) -> Term:
        node = test.node
        assert isinstance(node.type, types.RoleType)
        variable = self.storage.variable(*self.storage.phase(node.type.name))
        stored = earlier(self, variable.stored, test.old)
        present = values.read(stored, (self.term(node),))
        assert isinstance(present, Scalar)
        return equal(present.term, Element(test.phase, present.term.sort))

    def _zero(self, ordered: str) -> Term:
        return Apply(self.storage.declared(OrderedSort, ordered).zero, ())

    def _less(self, left: Term, right: Term) -> Term:
        if left.sort == INT:
            return negation(at_most(right, left))
        less = self.storage.declared(OrderedSort, left.sort.name).less
        return FALSE if left == right else Apply(less, (left, right))

    def precedes(self, left: SymbolicValue, right: SymbolicValue) -> Term:
        """Return `left < right`; tuples are compared lexicographically."""
        found: Term = FALSE
        for a, b in reversed(list(zip(flatten(left), flatten(right), strict=True))):
            found = disjunction((self._less(a, b), conjunction((equal(a, b), found))))
        return found

    def _same(self, left: checked.Expression, right: checked.Expression) -> Term:
        match left, right:
            case (checked.Neighbour() as of, other) | (other, checked.Neighbour() as of):
                return self.is_neighbour(of, self.term(of.subject), self.term(other))
            case _:
                sides = self.value(left), self.value(right)
        if any(map(self.holds_guarded, sides)):
            # The equation may be the variable's guard, so it has to give each column.
            shape = self.shapes.of(left.type)
            return values.all_equal(*(flatten(self.pack(shape, side)) for side in sides))
        return values.values_equal(*sides, self.names)

    def is_neighbour(self, of: checked.Neighbour, subject: Term, other: Term) -> Term:
        """Return the formula that `other` is the next (or previous) value of `subject`."""
        following = self.storage.declared(OrderedSort, of.type.name).next
        assert following is not None
        if of.direction == "next":
            return Apply(following, (subject, other))
        zero = self._zero(of.type.name)
        none_before = conjunction((equal(subject, zero), equal(other, zero)))
        return disjunction((Apply(following, (other, subject)), none_before))

    def _compare(self, expression: checked.Compare) -> Term:
        if (exact := compare_clocks(self, expression)) is not None:
            return exact
        operator, sides = expression.operator, (expression.left, expression.right)
        chains = [] if self.computes else [walk.steps(side) for side in sides]
        links = [link for _, own in chains for link in own]
        related = len(links) == 1 and operator in ("=", "!=") and links[0] in sides
        if links and not related:
            for side in sides:
                while isinstance(side, checked.Call | checked.Neighbour):
                    self.evaluate(side.arguments if isinstance(side, checked.Call) else ())
                    side = side.value if isinstance(side, checked.Call) else side.subject
            left, right = ((self.term(start), [x.direction for x in own]) for start, own in chains)
            order = self.storage.declared(OrderedSort, links[0].type.name)
            return Distances(order, self.names).compare(operator, left, right)
        if operator in ("=", "!="):
            same = self._same(*sides)
            return same if operator == "=" else negation(same)
        low, high = map(self.value, sides)
        if operator in (">", "<="):
            low, high = high, low
        less = self.precedes(low, high)
        return less if operator in ("<", ">") else negation(less)  # the order is total

    def _met(self, variables: Sequence[Var]) -> Term:
        """Return the formula that variables are quorums, where elements may be none."""
        relations = {
            d.sort: d.met for d in self.storage.sorts if isinstance(d, QuorumSort) and d.met
        }
        return conjunction(Apply(relations[v.sort], (v,)) for v in variables if v.sort in relations)

    def _has_base(self, quorum: Term, container: checked.Expression) -> Term:
        base = self.storage.declared(QuorumSort, quorum.sort.name).base
        assert base is not None
        node = self.names.fresh("m", base.arguments[0])
        return has_base(base, quorum, node, self.contains(container, (node,)))

    def _includes(self, test: checked.Includes) -> Term:
        sort = Sort(test.quorum.name) if test.base is None else relative_sort(test.quorum)
        member = self.storage.declared(QuorumSort, sort.name).member
        value = self.value(test.set)
        assert isinstance(value, SetValue)
        chosen = self.names.fresh("q", sort)
        valid = self._met((chosen,)) if test.base is None else self._has_base(chosen, test.base)
        node = self.names.fresh("m", member.arguments[0])
        inside = implication(Apply(member, (node, chosen)), value.contains((node,)))
        return exists((chosen,), conjunction((valid, forall((node,), inside))))

    def _keys(self, expression: checked.Keys) -> SetValue:
        table = self.value(expression.map)
        assert isinstance(table, MapValue)
        entry_at = table.at

        def contains(row: Columns) -> Term:
            entry = entry_at(row)
            assert isinstance(entry, OptionValue)
            # The invariant `padded` covers a set's elements, but not a map's keys.
            is_key = well_formed(self.shapes.sorts, table.key, row, self.names, minimal=False)
            return conjunction((is_key, values.is_present(entry, self.names)))

        return SetValue(table.key, contains)

    def _set_of(self, expression: checked.SetOf) -> SetValue:
        self.visit(expression.ranges, expression.condition, expression.element)
        scope = self.snapshot()  # the predicate is asked later, when variables have changed

        def contains(row: Columns) -> Term:
            with scope.ranging(expression.ranges, expression.condition) as (variables, within):
                same = values.all_equal(scope.columns(expression.element), row)
            return exists_conjunction(variables, [same, within])

        return SetValue(self.shapes.of(expression.type.element), contains)

    def _comprehension(self, expression: checked.Comprehension) -> SetValue:
        shape = self.shapes.of(expression.type.element)
        scope = self.snapshot()  # the predicate is asked later, when variables have changed

        def contains(row: Columns) -> Term:
            variables = scope.bind_fresh(expression.bindings)
            scope.note_guarded(*expression.bindings)
            equations = [equal(v, column) for v, column in zip(variables, row, strict=True)]
            condition = scope.formula(expression.condition)
            valid = conjunction((scope._met(variables), padded(shape, variables)))
            return exists_conjunction(variables, [*equations, valid, condition])

        return SetValue(shape, contains)

    def _sent(self, expression: checked.Sent) -> Term:
        match expression.subject:
            case checked.Message(name=name):
                layout = self.storage.signature("message", name)
            case checked.Request(name=name):
                layout = self.storage.signature("request", name)
            case checked.Output(name=name):
                layout = self.storage.signature("output", name)
            case _:
                assert_never(expression.subject)
        layout = replace(layout, histories=earlier(self, layout.histories, expression.old))
        arguments = zip(layout.fields, expression.arguments, strict=True)
        fields = [None if a is None else self.argument(field, a) for field, a in arguments]
        sender = None if expression.sender is None else self.term(expression.sender)
        receiver = None if expression.receiver is None else self.term(expression.receiver)
        return recorded(layout, sender, receiver, fields, self.names, self.records, self._positive)


def _is_threshold(term: Term) -> bool:
    return isinstance(term, Number) and abs(term.value) > 1
