"""Lowering of handlers: a handler becomes one action.

The body is run symbolically. `own` holds the value of each of the node's variables so far, as
a function of the state before the step; an `if` runs both branches and merges them by
if-then-else; what is sent is collected as predicates over the columns of the histories. At the
end, each variable that has changed and each history that was sent to is one update.

Questions, picks and the contents of options that a condition matches become parameters of the
action. That is exact: in each state their values are free (questions), constrained by the
guard (picks), or determined (contents). So do the values `i.next` and `i.previous`, of which the
guard says what they are. Where that is needed in a branch only, they are like contents: elsewhere
they do not matter. In a large handler intermediate results are parameters too: see `sharing`.

The rounds of a `for` happen at once. Its body is run once for a symbolic element, into a list
of primitive effects; each is then applied for all elements together. The checker has seen to
it that no round reads what another writes.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from typing import assert_never

from msgspec.structs import replace

from accordant.lower.actions.assignments import Assigned, Loop, assign, clear, map_at
from accordant.lower.actions.limits import limit_size
from accordant.lower.actions.obligations import has_code, is_ghost
from accordant.lower.actions.steps import StepScope
from accordant.lower.state.defaults import initial_value
from accordant.lower.state.histories import new_rows
from accordant.lower.state.updates import define, merge
from accordant.lower.terms import values
from accordant.lower.terms.expressions import Recorded
from accordant.lower.terms.values import (
    Columns,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
)
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.formulas.tags import in_range, padded
from accordant.model.layout import (
    FieldLayout,
    SignatureLayout,
    VariableLayout,
)
from accordant.model.sorts import ListSort, OrderedSort
from accordant.model.system import (
    Choice,
    EffectKind,
    Update,
)
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    negation,
)
from accordant.typecheck.tree import checked


class HandlerScope(StepScope):
    """Runs the statements of one handler."""

    def _let(self, statement: checked.Let) -> None:
        hint = _pattern_name(statement.pattern) or "let"
        self.bind_pattern(statement.pattern, self.shared(self.value(statement.value), hint))

    # --- statements ------------------------------------------------------------------------

    def run(self, body: Sequence[checked.Statement], path: Term) -> None:
        """Run statements; `path` is the condition, over the state before, under which."""
        for statement in body:
            with self._executed(self.executes and not is_ghost(statement)):
                self._statement(statement, path)
            self._oblige()

    def _statement(self, statement: checked.Statement, path: Term) -> None:
        self._path, self._at = path, statement.span
        match statement:
            case checked.Assign():
                self._apply(self._assigned(statement, TRUE, Loop()))
            case checked.Clear():
                self._clear(statement)
            case checked.If(branches=branches, otherwise=otherwise):
                self._branch(branches, otherwise, path)
            case checked.Let():
                self._let(statement)
            case checked.Perform(body=body):
                with self._called(statement):
                    self.run(body, path)
            case checked.For():
                effects: list[Assigned | Recorded] = []
                self._round(statement, Loop(), TRUE, path, effects)
                self._rounds = self._round_condition = TRUE
                for effect in effects:
                    if isinstance(effect, Recorded):
                        self.records.append(effect)
                    else:
                        self._apply(effect)
            case checked.Send() | checked.Broadcast() | checked.Emit():
                self.records.extend(self._recorded(statement, path, Loop()))
            case checked.Become(state=state):
                place = (self.role, "state")
                present = self.now[place]
                assert isinstance(present, Scalar)
                self.now[place] = Scalar(Element(state, present.term.sort))
            case checked.PickFrom(binding=binding, domain=domain, condition=condition):
                at, variables = len(self.choices), self._pick(binding)
                if statement.parts is not None:
                    self.bind_pattern(statement.parts, self.locals[binding.number])
                elements = self.elements(domain)
                self.choices[at] = Choice("pick", binding.name, variables, elements.list, path=path)
                there = implication(path, elements.contains(variables))
                self.decide(there, statement.span)
                if condition is not None:
                    self.decide(implication(path, self.formula(condition)), condition.span)
            case checked.PickAbove(binding=binding, bounds=bounds, owner=node):
                (variable,) = self._pick(binding)
                for bound in bounds:
                    above = self._less(self.term(bound), variable)
                    self._is_there(implication(path, above), variable, statement.span)
                owner = self.storage.declared(OrderedSort, variable.sort.name).owner
                if owner is not None and node is not None:
                    belongs = equal(Apply(owner, (variable,)), self.term(node))
                    self._is_there(implication(path, belongs), variable, statement.span)
            case checked.Arm() | checked.Disarm():
                self._time(statement, path, Loop())
            case checked.Require(condition=condition):
                holds = self.bound_condition(condition, always=path == TRUE)
                self.decide(implication(path, holds), condition.span)
            case checked.Assume(condition=condition):
                holds = implication(path, self.formula(condition))
                self.assume(holds, None if statement.implied else condition.span)
                self.has_assume |= not statement.implied
            case checked.Assert(ends=True):
                pass
            case checked.Assert(condition=condition, span=span):
                # An outline computes no neighbour, since that would add to the guard.
                with self.binding() if statement.outline else nullcontext():
                    asserted = implication(path, self.formula(condition))
                self._oblige()
                self._assert(statement.keyword, asserted, span)
            case checked.Linearize():
                raise AssertionError("`with_marks` has replaced it")
            case checked.Control():
                raise AssertionError("the checker has replaced it")
            case _:
                assert_never(statement)

    def _pick(self, binding: checked.Binding) -> tuple[Var, ...]:
        variables = self.bind_fresh((binding,))
        self.parameters.extend(variables)
        self.choices.append(Choice("pick", binding.name, variables, path=self._path))
        return variables

    def _branch(
        self,
        branches: Sequence[checked.Branch],
        otherwise: Sequence[checked.Statement],
        path: Term,
    ) -> None:
        if not branches:
            self.run(otherwise, path)
            return
        self._path, self._at = path, branches[0].condition.span
        with self._executed(self.executes and has_code(branches, otherwise)):
            condition = self.bound_condition(branches[0].condition, always=False)
        self._oblige()
        limit_size(condition, branches[0].condition.span)
        condition = self.sharing.term(condition, "condition")
        if self.executes and has_code(branches, otherwise):
            for outcome, holds in ((True, condition), (False, negation(condition))):
                taken_if = conjunction((path, holds))
                self.effects.branch(branches[0].condition.span, outcome, taken_if, Loop())
        start, written, earlier = self.now.copy(), len(self._writes), self.obligations.names
        self.run(branches[0].body, conjunction((path, condition)))
        taken = self.now.copy()
        self.assigned.clear()
        self.assigned.update(start.maps[0])
        with self.obligations.beside(self.obligations.names - earlier):
            self._branch(branches[1:], otherwise, conjunction((path, negation(condition))))
        for place in self.storage.in_order({*taken.maps[0], *self.assigned}):
            value = taken[place]
            if value is self.now[place]:
                continue
            if self.sharing.enabled and not isinstance(value, Scalar | Parts):
                # No parameter can stand for a collection, and both branches contain the old one.
                # Their paths exclude each other, so their writes can be applied in sequence.
                merged = start[place]
                for target, write in self._writes[written:]:
                    if target == place:
                        merged = write(merged)
            else:
                merged = values.choose(condition, value, self.now[place])
            self.now[place] = self.shared(merged, place[1])

    # --- what is sent ------------------------------------------------------------------------

    def _recorded(
        self,
        statement: checked.Send | checked.Broadcast | checked.Emit,
        path: Term,
        loop: Loop,
    ) -> Iterator[Recorded]:
        if isinstance(statement, checked.Emit):
            layout = self.storage.signature("output", statement.output.name)
        else:
            layout = self.storage.signature("message", statement.message.name)
        arguments = list(map(self.argument, layout.fields, statement.arguments))
        receiver: Term | None = None
        target: Sort | None = None
        if isinstance(statement, checked.Send):
            receiver = self.term(statement.receiver)
            target = receiver.sort
        elif isinstance(statement, checked.Broadcast):
            target = Sort(statement.role.name)
        loop = self._widened(loop)
        kind: EffectKind = "output" if target is None else "send"
        to = target if receiver is None else receiver
        self.effects.add(kind, layout.name, arguments, path, loop, to)
        yield from self.record(layout, target, receiver, arguments, path, loop)

    def record(
        self,
        layout: SignatureLayout,
        target: Sort | None,
        receiver: Term | None,
        arguments: Sequence[SymbolicValue],
        path: Term,
        loop: Loop,
    ) -> Iterator[Recorded]:
        """Yield the rows that the histories of a message, request or output get."""
        is_set = partial(self._sent_set, path=path, loop=loop)
        ends = self.stepping, target, receiver
        return new_rows(layout, *ends, arguments, path, loop, self.names, is_set)

    def _sent_set(
        self, field: FieldLayout, value: SetValue, path: Term, loop: Loop
    ) -> Callable[[Columns], Term]:
        """Return the formula that a column is the set `value`, and require that there is one."""
        member = field.member
        assert member is not None

        def same(row: Columns) -> Term:
            return values.is_set(member, row[0], value, self.names)

        variables = self.names.for_shape(field.shape, field.name)
        needed = conjunction((path, loop.condition))
        there = forall(loop.variables, implication(needed, exists(variables, same(variables))))
        if there not in self.sets:
            self.guard.append(there)
            self.sets.append(there)
        return same

    def remember(self, layout: SignatureLayout, arguments: Sequence[SymbolicValue]) -> None:
        """Record that the node was asked something, if a property speaks of that."""
        self.records.extend(self.record(layout, None, None, arguments, TRUE, Loop()))

    # --- timers ------------------------------------------------------------------------------

    def _time(self, statement: checked.Arm | checked.Disarm, path: Term, loop: Loop) -> None:
        """Note which timers a statement arms or disarms; without clocks no proof depends on it."""
        arguments = [self.packed(argument) for argument in statement.arguments]
        loop = self._widened(loop)
        kind: EffectKind = "disarm"
        if isinstance(statement, checked.Arm):
            kind = "arm if idle" if statement.if_idle else "arm"
        effect = self.effects.add(kind, statement.timer.name, arguments, path, loop)
        self.timings.append(replace(effect, fields=tuple(map(values.flatten, arguments))))

    # --- assignments -------------------------------------------------------------------------

    def _assigned(self, statement: checked.Assign, condition: Term, loop: Loop) -> Assigned:
        variable = statement.variable
        keys = tuple(self.columns(key) for key in statement.keys)
        lowered = self.packed if statement.operator in ("add", "remove") else self.value
        value = self.shared(lowered(statement.value), variable.name)
        return Assigned(
            ("" if variable.role is None else variable.role.name, variable.name),
            keys,
            statement.operator,
            value,
            condition,
            self._widened(loop),
            statement.span,
        )

    def _apply(self, effect: Assigned) -> None:
        written = assign(self.now[effect.place], effect.keys, (), effect)
        self.now[effect.place] = self.shared(written, effect.place[1])
        guarded = effect.under(self._path)
        self._writes.append((effect.place, lambda old: assign(old, effect.keys, (), guarded)))

    def _clear(self, statement: checked.Clear) -> None:
        variable = statement.variable
        place = ("" if variable.role is None else variable.role.name, variable.name)
        initial = initial_value(self.storage, variable, self.names, self.stepping)
        outer = tuple(self.columns(key) for key in statement.keys)
        present = map_at(self.now[place], outer)
        first = map_at(initial, outer)
        key = self.names.for_shape(present.key, _pattern_name(statement.pattern))
        start = len(self.needs)
        with self.binding(), self.given(padded(present.key, key), key):
            self.bind_pattern(statement.pattern, self.unpack(present.key, key))
            condition = self.formula(statement.condition)
        has_entry: Term = FALSE  # no test points stand for the lists that the code would try
        if any(isinstance(self.shapes.sorts.get(column.sort), ListSort) for column in key):
            has_entry = negation(values.values_equal(present.at(key), first.at(key), self.names))
        self.needs[start:] = [need.with_test_points(key, has_entry) for need in self.needs[start:]]
        self.now[place] = clear(self.now[place], outer, first, key, condition)
        guarded = conjunction((self._path, condition))
        self._writes.append((place, lambda old: clear(old, outer, first, key, guarded)))

    # --- loops -------------------------------------------------------------------------------

    def _round(
        self,
        statement: checked.For,
        outer: Loop,
        condition: Term,
        path: Term,
        effects: list[Assigned | Recorded],
    ) -> None:
        """Run one symbolic round and append its effects."""
        domain = self.elements(statement.domain)
        outer = self._widened(outer)
        variables = self.names.for_shape(domain.shape, _pattern_name(statement.pattern))
        self.bind_pattern(statement.pattern, self.unpack(domain.shape, variables))
        self._loop_variables |= set(variables)
        loop = outer.extended(variables, condition, domain.contains(variables))
        if domain.list is not None:
            index = self.names.fresh("i", INT)
            there = values.all_equal(variables, self.row_at(domain.list, index))
            loop = loop.repeated(index, conjunction((in_range(domain.list, index), there)))
            loop = loop.entered((index,), ordered=True)
        else:
            counts = isinstance(statement.domain, checked.Interval) and variables[0].sort == INT
            loop = loop.entered(variables, counts)
        self._round_body(statement.body, loop, TRUE, path, effects)

    def _round_body(
        self,
        body: Sequence[checked.Statement],
        loop: Loop,
        condition: Term,
        path: Term,
        effects: list[Assigned | Recorded],
    ) -> None:
        for statement in body:
            self._round_condition, self._rounds, self._at = (
                condition,
                loop.condition,
                statement.span,
            )
            self._loop_variables = frozenset(loop.variables)
            match statement:
                case checked.Assign():
                    inside = conjunction((path, condition))
                    with self._executed(not statement.ghost):
                        effects.append(self._assigned(statement, inside, loop))
                case checked.Send() | checked.Broadcast() | checked.Emit():
                    effects.extend(self._recorded(statement, conjunction((path, condition)), loop))
                case checked.If(branches=branches, otherwise=otherwise):
                    before: Term = condition
                    for number, branch in enumerate(branches):
                        self._round_condition, self._rounds = before, loop.condition
                        self._at = branch.condition.span
                        self._loop_variables = frozenset(loop.variables)
                        with self._executed(has_code(branches[number:], otherwise)):
                            inner, holds = self._loop_condition(branch.condition, loop)
                        taken = conjunction((before, holds))
                        self._round_body(branch.body, inner, taken, path, effects)
                        failed = exists_conjunction(inner.variables[len(loop.variables) :], [holds])
                        before = conjunction((before, negation(failed)))
                        if has_code(branches[number:], otherwise):
                            at, note = branch.condition.span, self.effects.branch
                            note(at, True, conjunction((path, taken)), inner)
                            note(at, False, conjunction((path, before)), loop)
                    self._round_body(otherwise, loop, before, path, effects)
                case checked.Let():
                    self._let(statement)
                    loop = self._widened(loop)
                case checked.Perform():
                    with self._called(statement):
                        self._round_body(statement.body, loop, condition, path, effects)
                case checked.For():
                    self._round(statement, loop, condition, path, effects)
                case checked.Arm() | checked.Disarm():
                    self._time(statement, conjunction((path, condition)), loop)
                case checked.Assert(executable=False, outline=False):
                    self._assert_in_rounds(statement, loop, conjunction((path, condition)))
                case (
                    checked.Clear()
                    | checked.Become()
                    | checked.PickFrom()
                    | checked.PickAbove()
                    | checked.Require()
                    | checked.Assert()
                    | checked.Assume()
                    | checked.Linearize()
                    | checked.Control()
                ):
                    raise AssertionError("a statement that the checker keeps out of loops")
                case _:
                    assert_never(statement)

    def _assert_in_rounds(self, statement: checked.Assert, loop: Loop, reached: Term) -> None:
        """Assert a formula of every round in which its line is `reached`.

        Like all that a round evaluates, it reads the state before the loop. A spec can't write
        such a statement; `upgrade.service_reads` adds them.
        """
        with self._executed(False):
            formula = self.formula(statement.condition)
            loop = self._widened(loop)
        claim = implication(conjunction((loop.condition, reached)), formula)
        self._assert(statement.keyword, forall(loop.variables, claim), statement.span)

    def _loop_condition(self, condition: checked.Expression, loop: Loop) -> tuple[Loop, Term]:
        """Lower a condition in a loop: what it matches are more variables of the loop.

        So are the neighbours that it needs.
        """
        match condition:
            case checked.Logical(operator="and", left=left, right=right):
                inner, first = self._loop_condition(left, loop)
                outer = self._round_condition
                self._round_condition = conjunction((outer, first))
                inner, second = self._loop_condition(right, inner)
                self._round_condition = outer
                return inner, conjunction((first, second))
            case checked.Match(subject=subject, pattern=pattern):
                variables, holds = self._match(subject, pattern)
                loop, known = self._with_neighbours(loop)
                self._loop_variables |= set(variables)
                return loop.extended(variables), conjunction((known, holds))
            case _:
                formula = self.formula(condition)
                loop, known = self._with_neighbours(loop)
                return loop, conjunction((known, formula))

    # --- the end -----------------------------------------------------------------------------

    def updates(self) -> Iterator[Update]:
        """Yield what has changed."""
        for place in self.storage.in_order(self.assigned):
            if self.now[place] is not self.before[place]:
                formals = (self._formal(self.stepping.sort),) if place[0] else ()
                yield from self._updates_of(self.storage.variable(*place), formals, self.now[place])
        rows: dict[Symbol, list[Callable[[Columns], Term]]] = {}
        for record in self.records:
            rows.setdefault(record.symbol, []).append(record.row)
        for symbol, added in rows.items():
            columns = tuple(self._formal(sort) for sort in symbol.arguments)
            new = disjunction([Apply(symbol, columns), *(row(columns) for row in added)])
            if new != Apply(symbol, columns):
                yield Update(symbol, columns, new)

    def _formal(self, sort: Sort) -> Var:
        return self.names.fresh(sort.name[0].lower(), sort)

    def _updates_of(
        self, variable: VariableLayout, formals: tuple[Var, ...], value: SymbolicValue
    ) -> Iterator[Update]:
        for symbol, columns, new in define(variable.stored, formals, value, self.names):
            old = Apply(symbol, columns)
            if self.span is not None:
                limit_size(new, self.span)
            if formals:
                here = equal(columns[0], self.stepping)
                new = merge(here, new, old, {self.stepping: columns[0]})
            if new != old:
                yield Update(symbol, columns, new)


def _pattern_name(pattern: checked.Pattern) -> str | None:
    return pattern.binding.name if isinstance(pattern, checked.BindPattern) else None
