"""Incremental queries to Z3 with E-matching, for inference. No verdict rests on them.

Ordered values are integers. A sum, an operation on lists or maps, and a quantifier inside a formula
are uninterpreted, except for a *presence*, which says that an option has some content.
"""

import operator
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache, partial
from typing import Any, assert_never

import z3

from accordant.deadline import Deadline, spend
from accordant.model.formulas.forms import numbered, rebuild, rename
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    equal,
    exists,
    free_variables,
    subterms,
)

_STEPS = 6_000_000
"""The solver's steps for one query."""

_OPERATORS: dict[object, Callable[..., Any]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "//": operator.truediv,
    "%": operator.mod, Equal: operator.eq, Iff: operator.eq, AtMost: operator.le,
    Not: z3.Not, And: z3.And, Or: z3.Or, Implies: z3.Implies, Ite: z3.If,
}  # fmt: skip


def presence(row: Apply) -> Term:
    """Return that the option of which this is a row has some content."""
    keys = row.arguments[: -row.symbol.unique]
    content = [Var(f"content {i}", x.sort) for i, x in enumerate(row.arguments[len(keys) :])]
    return exists(content, Apply(row.symbol, (*keys, *content)))


def present(term: Term) -> Apply | None:
    """Return the row in a presence; None for any other formula."""
    if type(term) is Quantified and isinstance(row := term.body, Apply) and row.symbol.unique:
        return row if row.arguments[-row.symbol.unique :] == term.variables else None
    return None


def _as_variable(term: Term) -> Term:
    return term if type(term) is Var or not free_variables(term) else Var(repr(term), term.sort)


class EMatching:
    """One solver for a model. A formula is assumed where its *switch*, a proposition, is true."""

    def __init__(self, model: Model, *, relevancy: bool = False) -> None:
        """With `relevancy`, the atoms of a clause that is true anyway trigger no instances."""
        self._context, self._model, self._steps = z3.Context(), model, 0
        self._solver = z3.SimpleSolver(ctx=self._context)
        self._solver.set(mbqi=False, auto_config=False, relevancy=2 * relevancy, rlimit=_STEPS)
        self._sorts = dict.fromkeys((INT, *model.orders), z3.IntSort(self._context))
        self._sorts[BOOL] = z3.BoolSort(self._context)
        self._terms: dict[Term, Any] = {}
        self._functions: dict[Hashable, Any] = {}
        self._successors = {*model.counters.values()}
        for sort, names in model.enums.items():
            named = [f"{sort} {name}" for name in names]
            self._sorts[sort], members = z3.EnumSort(sort.name, named, self._context)
            self._terms.update(zip((Element(n, sort) for n in names), members, strict=True))
        for symbol in model.symbols:
            self._solver.add(*self._axioms(symbol))

    def deny(self, switch: Term, body: Term, rows: Iterable[Term]) -> None:
        """Assume that no values of its variables satisfy a formula, of which `rows` are conjuncts.

        These are the triggers. A variable that they lack takes the terms given to `require`.
        """
        variables: dict[Term, None] = dict.fromkeys(sorted(free_variables(body), key=repr))
        parts, triggers, bound = [body], list[Any](), set[Term]()
        for row in rows:
            flat = rebuild(row, _as_variable)
            if not bound.issuperset(new := [x for x in children(flat) if type(x) is Var]):
                parts += map(equal, children(flat), children(row))
                variables |= dict.fromkeys(new)
                triggers.append(self._encode(flat))
                bound.update(new)
        triggers += (self._apply("term", (v,)) for v in variables if v not in bound)
        clause = self._forall([*variables], self._encode(Not(conjunction(parts))), triggers)
        self._solver.add(z3.Implies(self._encode(switch), clause))

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Forget afterwards what is required meanwhile."""
        self._solver.push()
        try:
            yield
        finally:
            self._solver.pop()

    def require(self, formulas: Iterable[tuple[Term, Term]], terms: Iterable[Term]) -> None:
        """Add ground formulas, each after its switch, and terms for instances."""
        for term in terms:
            self._solver.add(self._apply("term", (term,)))
            if term.sort in self._model.orders:
                self._solver.add(self._encode(term) >= 0)
        self._solver.add([z3.Implies(*map(self._encode, pair)) for pair in formulas])

    def solve(
        self, switches: Sequence[Term], deadline: Deadline
    ) -> set[Term] | Callable[[Term], bool] | None:
        """Return an unsat core, or the truth of formulas in a candidate model; None if neither.

        Raises `OutOfTime`.
        """
        solver, atoms = self._solver, [*map(self._encode, switches)]
        solver.set(timeout=max(1, int(min(deadline.remaining, 1e6) * 1000)))
        array = (z3.Ast * len(atoms))(*(atom.ast for atom in atoms))  # `Solver.check` is slow
        answer = z3.Z3_solver_check_assumptions(solver.ctx.ref(), solver.solver, len(atoms), array)
        before, self._steps = self._steps, solver.statistics().get_key_value("rlimit count")
        spend(2e-3 + 3e-7 * (self._steps - before))
        deadline.check()
        if answer == z3.Z3_L_FALSE:
            core = {atom.get_id() for atom in solver.unsat_core()}
            return {x for x, atom in zip(switches, atoms, strict=True) if atom.get_id() in core}
        if answer == z3.Z3_L_UNDEF and "incomplete" not in solver.reason_unknown():
            return None
        return cache(partial(self._holds, solver.model()))

    def _holds(self, model: Any, formula: Term) -> bool:
        spend(1e-4)
        return bool(z3.is_true(model.eval(self._encode(formula), model_completion=True)))

    def _axioms(self, symbol: Symbol) -> Iterator[Any]:
        """Yield that ordered values are not negative, and that an option has one content."""
        row = Apply(symbol, tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments)))
        if symbol.result in self._model.orders and symbol.kind != "zero":
            yield self._forall(row.arguments, self._encode(row) >= 0, [self._encode(row)])
        if symbol.unique and symbol not in self._successors:
            keys, content = row.arguments[: -symbol.unique], row.arguments[-symbol.unique :]
            some = self._encode(presence(row))
            pairs = [(self._encode(x), self._apply((symbol, x), keys, x.sort)) for x in content]
            unique = z3.And(some, *(one == value for one, value in pairs))
            yield self._forall(
                row.arguments, z3.Implies(self._encode(row), unique), [self._encode(row)]
            )
            yield self._forall(
                keys, z3.Implies(some, z3.substitute(self._encode(row), *pairs)), [some]
            )

    def _forall(self, variables: Sequence[Term], body: Any, triggers: Sequence[Any]) -> Any:
        """Return a universal formula with one multi-pattern."""
        if not variables:
            return body
        pattern = z3.MultiPattern(*triggers) if len(triggers) > 1 else triggers[0]
        return z3.ForAll([*map(self._encode, variables)], body, patterns=[pattern])

    def _apply(self, key: Hashable, arguments: Sequence[Term], result: Sort = BOOL) -> Any:
        """Apply the uninterpreted function that some key stands for."""
        key = key, (sorts := (*(argument.sort for argument in arguments), result))
        if key not in self._functions:
            for sort in (sort for sort in sorts if sort not in self._sorts):
                self._sorts[sort] = z3.DeclareSort(sort.name, self._context)
            name = f"f{len(self._functions)}"
            self._functions[key] = z3.Function(name, *map(self._sorts.__getitem__, sorts))
        return self._functions[key](*map(self._encode, arguments))

    def _encode(self, term: Term) -> Any:
        if term not in self._terms:
            spend(1e-4)
            self._terms[term] = self._new(term)
        return self._terms[term]

    def _new(self, term: Term) -> Any:
        match term:
            case Truth(value=value):
                return z3.BoolVal(value, self._context)
            case Number(value=number):
                return z3.IntVal(number, self._context)
            case Var() | Element():
                return self._apply(term, (), term.sort)
            case Apply(symbol=Symbol(kind="zero")):
                return self._encode(Number(0))
            case Apply(symbol=Symbol(kind="less"), arguments=(low, high)):
                return self._encode(low) < self._encode(high)
            case Apply(symbol=symbol, arguments=row) if symbol in self._successors:
                return self._encode(row[0]) + 1 == self._encode(row[1])
            case Apply(symbol=symbol, arguments=row):
                return self._apply(symbol, row, symbol.result)
            case Operation(operator=name, arguments=row):
                return self._apply((name, term.position), row, term.sort)
            case Quantified() | Sum() | Join():
                if (atom := present(term)) is None:
                    free = free_variables(term)
                    variables = [
                        v for v in dict.fromkeys(subterms(term)) if type(v) is Var and v in free
                    ]
                    names = {v: Var(f"x{i}", v.sort) for i, v in enumerate(variables)}
                    said = rename(term, numbered("b"), names)
                    return self._apply(said, variables, term.sort)
                some = self._apply((atom.symbol, "some"), atom.arguments[: -atom.symbol.unique])
                return self._encode(TRUE) if atom.symbol in self._successors else some
            case Arithmetic():
                return _OPERATORS[term.operator](*map(self._encode, children(term)))
            case Equal() | Iff() | AtMost() | Not() | And() | Or() | Implies() | Ite():
                return _OPERATORS[type(term)](*map(self._encode, children(term)))
        assert_never(term)
