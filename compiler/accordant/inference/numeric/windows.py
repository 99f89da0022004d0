"""Time windows: the terms that a clock is compared with, and the terms that these come from.

A lease holds while `n.now < n.until`. Since `until := asked + 9800` on receiving `Grant(asked)`,
an invariant about the lease needs a like one about every such message while
`n.now < asked + 9800`. So windows start at the spec's comparisons with a clock, and are followed
back through assignments by weakest preconditions. This is a heuristic; see `timed` for their use.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from itertools import islice, product
from typing import Final, TypeAlias

from accordant.inference.atoms.atom import occurrences
from accordant.inference.logs.log import unfolded
from accordant.inference.numeric.linear import coefficients, difference, written
from accordant.inference.numeric.templates import Templates
from accordant.model.clocks import rounded
from accordant.model.forms import (
    branches,
    instantiate,
    lift_conditionals,
    numbered,
    rename,
    replace,
    transform,
)
from accordant.model.system import Action, Ticked
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    And,
    Apply,
    AtMost,
    Equal,
    Implies,
    Ite,
    Not,
    Number,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    conjuncts,
    free_variables,
    negation,
    subterms,
    symbols_of,
)

_Case: TypeAlias = tuple[Term, ...]
"""A conjunction of literals."""

_CASES: Final = 48
"""The most cases into which one formula is split."""

_WINDOWS, _DEPTH, _OPTIONS = 24, 3, 4
"""The most windows, the most steps by which one is followed back, and the most options of one."""


class Use(IntEnum):
    """How a spec uses a window: a step waits for its end, happens in it, or a claim is about it."""

    AWAITED = 0
    TESTED = 1
    CLAIMED = 2


@dataclass(eq=False)
class Window:
    """The time while `node.now < end`, for the rows of the `source` atoms.

    `options` are further conditions under which the spec looks at it. `quorums`: it opens when a
    quorum's members each have a window, given with the relation of members and the member's name.
    """

    node: Term
    end: Term
    source: tuple[Apply, ...]
    options: tuple[Term, ...]
    use: Use
    quorums: list[tuple[Symbol, Window, Term]] = field(default_factory=list)

    @property
    def is_message(self) -> bool:
        """Whether it is that of a message, request or output, and not stored by a node."""
        return any(atom.symbol.is_history for atom in self.source)

    @property
    def is_asked(self) -> bool:
        """Whether its node has only sent a message about it, so that nothing is promised yet."""
        return any(a.symbol.kind == "sent" and a.arguments[0] == self.node for a in self.source)

    @property
    def variables(self) -> tuple[Var, ...]:
        """Its free variables, in order."""
        terms = (self.node, self.end, *self.source)
        free = frozenset[Var]().union(*map(free_variables, terms))
        return tuple(dict.fromkeys(v for t in terms for v in occurrences(t) if v in free))


def has_clock(term: Term) -> bool:
    """Whether a term reads a clock."""
    return any(symbol.kind == "clock" for symbol in symbols_of(term))


def windows(templates: Templates) -> list[Window]:
    """Return the windows of a model with clocks, those that the spec mentions first."""
    return _Finder(templates).run()


class _Finder:
    def __init__(self, templates: Templates) -> None:
        self._templates, self._model = templates, templates.model
        self._fresh = numbered("window ")
        self._actions = [a for a in self._model.actions if not isinstance(a.trigger, Ticked)]
        self._found: dict[tuple[Term, ...], Window] = {}

    def run(self) -> list[Window]:
        for property_ in self._model.properties:
            self._seed(negation(property_.formula), (), Use.CLAIMED)
        self._follow_all()
        for action in self._actions:
            for assertion in action.assertions:
                violated = conjunction((action.enabling, negation(assertion.formula)))
                self._seed(unfolded(action, violated), _contents(action), Use.CLAIMED)
            formulas: list[Term] = [TRUE]
            for update in action.updates:
                if update.symbol.result == BOOL:
                    formulas.append(update.value)
                else:
                    formulas += (condition for condition, _ in branches(update.value, TRUE))
            for formula in dict.fromkeys(formulas):
                whole = conjunction((action.enabling, formula))
                self._seed(unfolded(action, whole), _contents(action), Use.TESTED)
        self._follow_all()
        return [*self._found.values()]

    def _follow_all(self) -> None:
        done = 0
        for _ in range(_DEPTH):
            waiting, done = [*self._found.values()][done:], len(self._found)
            for window, action in product(waiting, self._actions):
                self._follow(window, action)

    def _seed(self, formula: Term, known: _Case, use: Use) -> None:
        """Add a window for each comparison with a clock in a formula."""
        timed = [part for part in conjuncts(formula) if has_clock(part)]
        for part in timed:
            others = conjunction(other for other in conjuncts(formula) if other not in timed)
            rest = self._opened(others)
            for case in self._cases(lift_conditionals(part), True):
                for literal in case:
                    if (found := _compared(literal)) is not None:
                        node, end, inside = found
                        self._add(
                            (node, end), (*case, *rest, *known), use if inside else Use.AWAITED
                        )
                    elif isinstance(literal, Quantified) and has_clock(literal):
                        self._seed(negation(literal), known, Use.AWAITED)

    def _follow(self, window: Window, action: Action) -> None:
        """Add the windows from which an action makes this one."""
        given = conjunction((*window.source, *window.options))
        if action.changed.isdisjoint(symbols_of(given) | symbols_of(window.end)):
            return
        marker = Symbol("window", (window.node.sort, INT), BOOL, False)
        updates = {update.symbol: update for update in action.updates}

        def before(atom: Apply) -> Term:
            if (update := updates.get(atom.symbol)) is None:
                return atom
            row = dict(zip(update.formals, atom.arguments, strict=True))
            return rename(update.value, self._fresh, row)

        formula = transform(conjunction((Apply(marker, (window.node, window.end)), given)), before)
        guard = (*self._opened(unfolded(action, action.enabling)), *_contents(action))
        for case in self._cases(lift_conditionals(unfolded(action, formula)), True):
            mark, *_ = (one for one in case if isinstance(one, Apply) and one.symbol == marker)
            literals = tuple(one for one in case if one != mark)
            if mark.arguments[1] == window.end and {*conjuncts(given)} <= {*literals}:
                continue  # it was there before
            literals += guard
            messages = [a for a in literals if isinstance(a, Apply) and a.symbol.is_history]
            for equation, general in _fields_equal_to_state(literals):
                # The window of a message that matches now was that of any such message before.
                node, end = (replace(head, general) for head in mark.arguments)
                if not free_variables(end).isdisjoint(general.values()):
                    others = tuple(one for one in literals if one != equation)
                    self._precedes(window, (node, end), others, messages[:1], counted=False)
            self._precedes(window, mark.arguments, literals, messages[:1], counted=True)

    def _precedes(
        self, window: Window, heads: _Case, case: _Case, message: Sequence[Term], counted: bool
    ) -> None:
        """Add the window of a step's message, and with `counted` those of earlier votes."""
        self._add(heads, case, window.use, message)
        for member, node, condition in _quorum_conditions(case):
            for each in self._cases(condition, True):
                votes = [atom for atom in each if isinstance(atom, Apply)]
                if counted or not votes:
                    found = self._add((*heads, node), (*each, *case), window.use, votes or message)
                    window.quorums += [(member, *found)] if found else []

    def _add(
        self, heads: Sequence[Term], case: _Case, use: Use, required: Sequence[Term] = ()
    ) -> tuple[Window, Term] | None:
        """Add the window of a node and an end, the first `heads`, in one case.

        Return it, and the last of the heads in its own variables.
        """
        terms = _solved((*heads, *required, *case), len(heads), self._model.singles)
        if terms is None:
            return None
        (node, end, *_), literals = terms[: len(heads)], terms[len(heads) :]
        end = written(coefficients(end))
        source = self._source(node, end, literals[: len(required)], literals)
        if source is None or has_clock(end) or isinstance(end, Number):
            return None
        variables = Window(node, end, source, (), use).variables
        names: dict[Var, Term] = {v: Var(f"window #{i}", v.sort) for i, v in enumerate(variables)}
        options = [
            instantiate(literal, names)
            for literal in literals
            if literal not in source
            and not any(isinstance(part, AtMost) for part in subterms(literal))
            and not has_clock(literal)
            and free_variables(literal) <= {*variables}
            and symbols_of(literal)
            and self._templates.is_expressible(literal)
        ]
        key = tuple(instantiate(term, names) for term in (node, end, *source))
        if key not in self._found:
            if len(self._found) >= _WINDOWS or not all(
                map(self._templates.is_expressible, key[1:])
            ):
                return None
            atoms = tuple(atom for atom in key[2:] if isinstance(atom, Apply))
            self._found[key] = Window(key[0], key[1], atoms, (), Use.AWAITED)
        window = self._found[key]
        if use > window.use:
            window.use, window.options = use, tuple(dict.fromkeys(options))[:_OPTIONS]
        return window, instantiate(terms[len(heads) - 1], names)

    def _source(
        self, node: Term, end: Term, required: Iterable[Term], literals: Iterable[Term]
    ) -> tuple[Apply, ...] | None:
        """Return the `required` atoms, and those that give a window's integers their values."""
        templates = self._templates
        atoms = [
            atom
            for atom in dict.fromkeys(literals)
            if isinstance(atom, Apply) and atom.symbol in templates.supported
            if atom.symbol.mutable and not has_clock(atom) and templates.is_expressible(atom)
        ]
        own = free_variables(node) | free_variables(end)
        source = [atom for atom in atoms if atom in required]
        while True:
            free = own.union(*map(free_variables, source))
            bound = {argument for atom in source for argument in atom.arguments}
            missing = {v for v in free - bound if v.sort in templates.computed}
            if not missing:
                return tuple(source)
            binder = next((a for a in atoms if not missing.isdisjoint(a.arguments)), None)
            if binder is None:
                return None
            source.append(binder)

    def _opened(self, formula: Term) -> _Case:
        """Return the conjuncts of a formula, with free variables for the existential ones."""
        found: list[Term] = []
        for part in conjuncts(formula):
            if isinstance(part, Quantified) and part.kind == "exists":
                found += self._opened(self._body(part))
            else:
                found.append(part)
        return tuple(found)

    def _body(self, formula: Quantified) -> Term:
        return instantiate(formula.body, {v: self._fresh(v) for v in formula.variables})

    def _cases(self, formula: Term, truth: bool) -> list[_Case]:
        """Return some of the cases in which a formula has a truth value."""

        def every(parts: Iterable[tuple[Term, bool]]) -> list[_Case]:
            found: list[_Case] = [()]
            for part in parts:
                joined = (one + other for one, other in product(found, self._cases(*part)))
                consistent = (c for c in joined if {*c}.isdisjoint(map(negation, c)))
                found = [*islice(consistent, _CASES)]
            return found

        match formula:
            case Not(operand=operand):
                return self._cases(operand, not truth)
            case Implies(left=left, right=right):
                return self._cases(Or((negation(left), right)), truth)
            case And(operands=operands) | Or(operands=operands):
                if isinstance(formula, And) == truth:
                    return every((operand, truth) for operand in operands)
                return [case for part in operands for case in self._cases(part, truth)][:_CASES]
            case Ite(condition=condition, then=then, otherwise=otherwise):
                taken = every(((condition, True), (then, truth)))
                return [*taken, *every(((condition, False), (otherwise, truth)))][:_CASES]
            case Quantified(kind=kind, variables=variables, body=body):
                if (kind == "exists") == truth:
                    return self._cases(self._body(formula), truth)
                return [(formula if truth else Quantified("forall", variables, negation(body)),)]
            case _:
                literal = formula if truth else negation(formula)
                return [] if literal == FALSE else [conjuncts(literal)]


def _contents(action: Action) -> _Case:
    return tuple(c.formula for c in action.contents if isinstance(c.formula, Apply))


def _compared(literal: Term) -> tuple[Term, Term, bool] | None:
    """Return a comparison with one clock as `node.now < end`, and whether it affirms that."""
    atom = literal.operand if isinstance(literal, Not) else literal
    if not isinstance(atom, AtMost):
        return None
    form = difference(atom.left, atom.right)
    timed = [term for term in form if has_clock(term)]
    if len(timed) != 1 or (clock := rounded(timed[0])) is None:
        return None
    factor = form.pop(timed[0])
    if factor > 0:  # factor * now <= -form, that is, factor * now < 1 - form
        form = {term: -c for term, c in form.items()}
    form[ONE] = form.get(ONE, 0) + (factor > 0) + abs(factor) - 1
    end = arithmetic("//", written(form), Number(abs(factor)))
    return clock.arguments[0], end, (factor > 0) == (atom is literal)


def within(reading: Term, end: Term) -> Term:
    """Return `reading < end`."""
    return negation(at_most(end, reading))


def _fields_equal_to_state(literals: Iterable[Term]) -> Iterator[tuple[Term, dict[Term, Term]]]:
    """Yield the equations between a stored integer and a variable, also as a replacement."""
    for literal in literals:
        match literal:
            case (
                Equal(left=Var() as name, right=Apply() as stored)
                | Equal(left=Apply() as stored, right=Var() as name)
            ) if name.sort == INT:
                yield literal, {stored: name}
            case _:
                pass


def _quorum_conditions(literals: Iterable[Term]) -> Iterator[tuple[Symbol, Var, Term]]:
    """Yield what holds of all members of a quorum, with the relation and the member's variable."""
    for literal in literals:
        match literal:
            case Quantified(
                kind="forall",
                variables=(node,),
                body=Implies(left=Apply(symbol=Symbol(kind="member") as member), right=condition),
            ):
                yield member, node, condition
            case _:
                pass


def _solved(terms: _Case, heads: int, singles: dict[Sort, Symbol]) -> _Case | None:
    """Eliminate the variables that the literals after the `heads` equate with terms."""
    free = frozenset[Var]().union(*map(free_variables, terms))
    given: dict[Var, Term] = {v: Apply(singles[v.sort], ()) for v in free if v.sort in singles}
    while True:
        terms = tuple(instantiate(term, given) for term in terms)
        equations = (
            {side: other}
            for literal in terms[heads:]
            if isinstance(literal, Equal)
            for side, other in ((literal.left, literal.right), (literal.right, literal.left))
            if isinstance(side, Var) and side not in free_variables(other)
        )
        if not (given := next(equations, {})):
            return None if FALSE in terms[heads:] else terms
