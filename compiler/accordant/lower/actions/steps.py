"""Expressions and conditions in a handler, with the parameters and obligations that they bring.

Some values of code have no term in first-order logic. They become parameters of the action, with a
formula that says what they are. In `if voted is some c`, `c` satisfies `voted(self, c)` if any
value does. `max(ballots)` is a member with none above it, and `term.next` a value that the
successor relation relates to `term`.

Other expressions can raise. `log[i]` brings the obligation that `i` is in range, but only under the
conditions on which the code gets there. That is why this scope tracks the path and the enclosing
loops.
"""

from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager

from accordant.diagnostics import Span
from accordant.lower.actions.assignments import Loop, Place
from accordant.lower.actions.effects import Effects
from accordant.lower.actions.obligations import Obligations, Raising
from accordant.lower.actions.sharing import Sharing
from accordant.lower.state.storage import Storage
from accordant.lower.terms import values
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.extremes import extreme
from accordant.lower.terms.values import (
    Columns,
    Names,
    OptionValue,
    SymbolicValue,
)
from accordant.model.formulas.tags import padded
from accordant.model.layout import (
    Variant,
)
from accordant.model.system import (
    Choice,
    Content,
)
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Implies,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    forall,
    free_variables,
    implication,
    ite,
    never,
)
from accordant.typecheck.tree import checked, types
from accordant.typecheck.values.extremes import commits, is_first

_PREDICATES = types.OptionType | types.SetType


class StepScope(Scope):
    """The action so far; `span` is the place of its handler, if that stands in the spec."""

    def __init__(
        self,
        storage: Storage,
        names: Names,
        role: str,
        node: Var,
        span: Span | None = None,
        sharing: bool = True,
    ) -> None:
        if (role, node) not in storage.before_steps:
            storage.before_steps[role, node] = {
                (layout.name, v.name): values.read(v.stored, () if layout.sort is None else (node,))
                for layout in (*storage.roles, storage.ghosts)
                if layout.name in (role, "")
                for v in layout.variables
            }
        before = storage.before_steps[role, node]
        self.assigned: dict[Place, SymbolicValue] = {}
        self.now = ChainMap(self.assigned, before)  # writes go to `assigned`
        super().__init__(storage, names, node, self.assigned, before)
        self.role = role
        self.stepping = node
        self.span = span
        self.parameters: list[Var] = [node]
        self.guard: list[Term] = []
        self.conditions: dict[Term, Span] = {}  # conjuncts of the guard, and their places
        self.choices: list[Choice] = []
        self.contents: list[Content] = []
        self.sharing = Sharing(names, self.parameters, self.contents, sharing)
        self._writes: list[tuple[Place, Callable[[SymbolicValue], SymbolicValue]]] = []
        self.obligations = Obligations()
        self.raising: list[Raising] = []
        self._matched: list[Content] = []  # parameters that the present decision will fix
        self._checked: list[Term] = []  # what the actions for `raising` show
        self._stored: dict[Term, tuple[Var, ...]] = {}  # contents of options, by their formulas
        self._assumed: set[int] = set()  # the indices in `guard` of what code does not test
        self.has_assume = False
        self.sets: list[Term] = []
        self.fresh: list[Var] = []
        self.above: list[Term] = []
        self.answers: dict[str, SymbolicValue] = {}
        self.asked: dict[str, Choice] = {}  # by the handlers that decline the event
        self.keys: Mapping[str, str] = {}  # of the answers; see `answer_keys`
        self.effects = Effects(node, names)
        self.questions = Effects(node, names)
        self.computes = self.executes = True
        self._at = span  # of the statement that is being lowered
        self._calls = ""  # of procedures; tells apart the instances of an assertion in one
        self._path: Term = TRUE  # under which what is being lowered is evaluated
        self._loop_variables: frozenset[Var] = frozenset()  # those in scope
        self._in_round: list[tuple[Var, str, Term]] = []  # neighbours that differ by round
        self._in_rounds: dict[tuple[str, Term], Var] = {}
        self._round_condition: Term = TRUE
        self._rounds: Term = TRUE  # the condition of the loops around the statement
        self._neighbours: dict[tuple[str, Term], tuple[Var, Term, list[frozenset[Term]]]] = {}

    # --- conditions ------------------------------------------------------------------------

    def require(self, condition: Term, span: Span | None) -> None:
        """Add to the guard what stands at `span`, unless a part of it has a place already."""
        self.guard.append(condition)
        for part in condition.operands if isinstance(condition, And) else (condition,):
            if span is not None:
                self.conditions.setdefault(part, span)

    def assume(self, condition: Term, span: Span | None) -> None:
        """Add to the guard what the environment guarantees."""
        self.decide(never(self.stepping) if condition == FALSE else condition, span)
        self._assumed.add(len(self.guard) - 1)

    @property
    def assumption(self) -> Term:
        """The conjuncts of the guard that code does not test, before or after their `assume`."""
        tested, assumed = list[Term](), list[Term]()
        for index, condition in enumerate(self.guard):
            (assumed if index in self._assumed else tested).extend(conjuncts(condition))
        return conjunction(part for part in assumed if part not in tested)

    def _is_there(
        self, condition: Term, variable: Var | None = None, span: Span | None = None
    ) -> None:
        """Add to the guard what is true of some value, which only an instance may lack."""
        self.require(condition, span)
        self.above.append(condition)
        if variable is not None and variable not in self.fresh:
            self.fresh.append(variable)

    def shared(self, value: SymbolicValue, hint: str) -> SymbolicValue:
        """Return the value with parameters for its large columns."""
        return self.sharing.value(value, hint)

    def ask(self, expression: checked.AskValue) -> SymbolicValue:
        """Return the answer, a new parameter the first time."""
        name = expression.question.name
        arguments = [
            self.value(one) if isinstance(one.type, _PREDICATES) else self.packed(one)
            for one in expression.arguments
        ]
        reached = (*self.guard, *(content.formula for content in self._matched), self._path)
        self.questions.add("output", name, arguments, conjunction(reached), Loop())
        if name not in self.answers:
            shape = self.shapes.of(expression.type)
            variables = self.names.for_shape(shape, name)
            self.guard += conjuncts(padded(shape, variables))
            self.parameters.extend(variables)
            self.choices.append(
                Choice("ask", name, variables, None, shape, self.keys.get(name, name))
            )
            self.answers[name] = self.unpack(shape, variables)
        return self.answers[name]

    def neighbour(self, expression: checked.Neighbour) -> Term:
        """Return a parameter for the next or previous value, or a variable of the loop.

        The same subterm has one parameter. The guard says what it is under the path on which it
        is needed.
        """
        subject = self.term(expression.subject)
        hint, sort = expression.direction, subject.sort
        key = (hint, subject)
        if free_variables(subject) & self._loop_variables:
            found = self._in_rounds.get(key)
            if found is None or found not in self._loop_variables:
                found = self.names.fresh(hint, sort)
                holds = self.is_neighbour(expression, subject, found)
                self._in_rounds[key] = found
                self._in_round.append((found, hint, holds))
                self._loop_variables |= {found}
            return found
        if key not in self._neighbours:
            variable = self.names.fresh(hint, sort)
            holds = self.is_neighbour(expression, subject, variable)
            self._neighbours[key] = variable, holds, []
            self.parameters.append(variable)
            if self._path != TRUE:
                self.contents.append(Content((variable,), holds))
        variable, holds, paths = self._neighbours[key]
        path = frozenset(conjuncts(self._path))
        if not any(other <= path for other in paths):
            paths.append(path)
            self._is_there(implication(self._path, holds), variable)
        return variable

    def best(self, expression: checked.Best) -> SymbolicValue:
        """Return parameters for the element, and assert that the set has one."""
        found = extreme(self, expression)
        self.parameters.extend(found.variables)
        self.guard.append(found.formula)
        if expression.key is None:
            self.contents.append(Content(found.variables, found.formula))
        else:
            name = found.variables[0].name
            path = conjunction((self._path, found.inhabited))
            self.choices.append(Choice("pick", name, found.variables, found.among, path=path))
        if commits(expression):
            what = f"non-empty set for {expression.kind}"
            self.need("choice of first" if is_first(expression.span) else what, found.defined)
        return found.value

    def option_columns(self, shape: Variant, option: OptionValue) -> Columns:
        """Return the columns by way of parameters, unless the option depends on a binder."""
        content = self._content(option)
        if content is None:
            return super().option_columns(shape, option)
        tag = option.some(content)
        return tag, *(ite(tag, *pair) for pair in zip(content, shape.blanks, strict=True))

    def content_columns(self, type_: types.Type, option: OptionValue, implicit: bool) -> Columns:
        """Return parameters for the content, unless the option depends on a binder."""
        return self._content(option) or super().content_columns(type_, option, implicit)

    def _content(self, option: OptionValue) -> tuple[Var, ...] | None:
        row = Names().for_shape(option.shape, "·")
        formula = option.some(row)
        if not free_variables(formula) <= {*self.parameters, *row}:
            return None
        if formula not in self._stored:
            variables = self._stored[formula] = self.names.for_shape(option.shape, "content")
            self.parameters.extend(variables)
            self.contents.append(Content(variables, option.some(variables)))
        return self._stored[formula]

    # --- obligations -----------------------------------------------------------------------

    def facts(self) -> set[Term]:
        """Return the facts, with those of the guard so far, the path and the loops."""
        known = (*self.guard, self._path, self._rounds, self._round_condition)
        found = super().facts().union(*map(conjuncts, known))
        for formula in self._checked:
            if isinstance(formula, Implies) and found.issuperset(conjuncts(formula.left)):
                found.update(conjuncts(formula.right))
        return found.union(self._checked)

    def _assert(self, what: str, formula: Term, span: Span, evaluated: bool = False) -> None:
        self.obligations.add(f"{what} at line {span.line}{self._calls}", formula, span, evaluated)

    def _oblige(self) -> None:
        """Turn the needs of the present statement into obligations."""
        for need in self.needs:
            assert self._at is not None
            formula = need.under(self._path).formula
            self._assert(need.name(self._at), formula, self._at, evaluated=True)
        self.needs.clear()

    def decide(self, condition: Term, span: Span | None) -> None:
        """Require a condition by which the node may refuse the step; see `obligations`."""
        self._oblige()
        for assertion in self.obligations.take(evaluated_only=True):
            self._checked += conjuncts(assertion.formula)
            place = self.parameters.index
            contents = sorted((*self.contents, *self._matched), key=lambda c: place(c.variables[0]))
            self.raising.append(Raising(assertion, conjunction(self.guard), tuple(contents)))
        self._matched.clear()
        self.require(condition, span)

    def when(self, guard: checked.Expression) -> None:
        """Require the guard of the handler."""
        self._at = guard.span
        self.decide(self.bound_condition(guard, always=True), guard.span)

    @contextmanager
    def _called(self, call: checked.Perform) -> Iterator[None]:
        late = call.span == call.procedure.span  # the call of an operation that has no task
        where = "late" if late else f"at line {call.span.line}"
        outer, self._calls = self._calls, f", called {where}{self._calls}"
        yield
        self._calls = outer

    @contextmanager
    def _executed(self, executes: bool) -> Iterator[None]:
        outer, self.executes = self.executes, executes
        yield
        self.executes = outer

    # --- loops, and conditions that bind ---------------------------------------------------

    def _with_neighbours(self, loop: Loop) -> tuple[Loop, Term]:
        """Return the loop with variables for the neighbours just used in it, and what these are.

        In a finite carrier a round may need a next value that is not there: then the step is
        not possible.
        """
        known: list[Term] = []
        for variable, direction, holds in self._in_round:
            if direction == "next":
                round_ = conjunction((self._path, loop.condition, self._round_condition, *known))
                there = exists((variable,), holds)
                self._is_there(forall(loop.variables, implication(round_, there)))
            loop = loop.extended((variable,))
            known.append(holds)
        self._in_round.clear()
        round_ = conjunction((loop.condition, self._round_condition, *known))
        self.needs[:] = [need.under(round_, loop.variables) for need in self.needs]
        self._oblige()
        self._loop_variables |= set(loop.variables)
        return loop, conjunction(known)

    def _widened(self, loop: Loop) -> Loop:
        loop, holds = self._with_neighbours(loop)
        return loop.extended((), holds)

    def bound_condition(self, condition: checked.Expression, always: bool) -> Term:
        """Lower a condition whose conjuncts may match options and so bind names.

        `always`: the step depends on the condition as a whole (it is part of the guard), so
        the names are plain parameters. Else they are contents: parameters which, where the
        option is none, do not matter.
        """
        match condition:
            case checked.Logical(operator="and", left=left, right=right):
                first = self.bound_condition(left, always)
                outer = self._path
                if not always:
                    self._path = conjunction((outer, first))
                with self.given(first):
                    second = self.bound_condition(right, always)
                self._path = outer
                if always:
                    for part, side in ((first, left), (second, right)):
                        for term in part.operands if isinstance(part, And) else (part,):
                            self.conditions.setdefault(term, side.span)
                return conjunction((first, second))
            case checked.Match(subject=subject, pattern=pattern):
                variables, holds = self._match(subject, pattern)
                self.parameters.extend(variables)
                if variables:
                    (self._matched if always else self.contents).append(Content(variables, holds))
                return holds
            case _:
                return self.formula(condition)

    def _match(
        self, subject: checked.Expression, pattern: checked.Pattern
    ) -> tuple[tuple[Var, ...], Term]:
        """Bind a pattern to an option's content; return new variables, and the condition."""
        start, option = len(self.needs), self.value(subject)
        assert isinstance(option, OptionValue)
        variables = self.bind_content(pattern, option)
        holds = option.some(variables) if variables else values.is_present(option, self.names)
        return variables, self._atom(start, holds)
