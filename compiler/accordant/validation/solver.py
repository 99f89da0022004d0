"""Decides formulas of `logic` with Z3.

Sums, choices and handles become uninterpreted functions of the bound variables around them, with
axioms that are true of their intended meaning. So `unsat` is sound, and `sat` may be spurious. The
budget counts the solver's steps and not time, so that a verdict is the same on every machine.
"""

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Literal

import z3

from accordant.validation import algebra, logic
from accordant.validation.logic import (
    BINDERS,
    BOOL,
    ONE,
    TRUE,
    ZERO,
    Row,
    Sort,
    Symbol,
    Term,
    both,
    either,
    implies,
    negate,
)

_GENERATIONS: Final = 2
"""Axioms mention further sums. Those of later generations are not compared with each other."""
_PAIRS: Final = 400
"""How many pairs of sums or handles are compared at most."""


@dataclass(frozen=True, slots=True)
class Effort:
    """`counted`: up to which number a count is related to the existence of distinct rows.

    `instances`: whether quantifiers are instantiated with the choices beforehand.
    """

    budget: int
    counted: int = 1
    instances: bool = False


def _axiom(application: Term) -> Term:
    symbol: Symbol = application.data
    return TRUE if symbol.axiom is None else symbol.axiom(application.args)


class Query:
    """Whether a formula is satisfiable; its free variables are constants.

    `axiom` returns what holds of a function's value.
    """

    def __init__(
        self, formula: Term, effort: Effort, axiom: Callable[[Term], Term] = _axiom
    ) -> None:
        self._effort, self._axiom = effort, axiom
        self._lines: list[str] = []
        self._texts: dict[Term, str] = {}
        self._names: dict[object, str] = {}
        self._pending: list[tuple[int, Term, Row]] = [(0, formula, ())]
        self._generation = 0
        self._comparable: dict[object, list[Term]] = {}
        self._handles: set[Term] = set()
        self._pairs = 0
        self._model: z3.ModelRef | None = None
        for generation, pending, patterns in self._pending:
            self._generation = generation
            self._assert(pending, patterns)

    def check(self, seconds: float | None = None) -> Literal["sat", "unsat", "unknown"]:
        """Run the solver."""
        solver = z3.SimpleSolver(ctx=z3.Context())
        solver.set("rlimit", self._effort.budget)
        if seconds is not None:
            solver.set("timeout", max(1, min(int(seconds * 1000), 2**31)))
        solver.from_string(self.text)
        answer = solver.check()
        if answer == z3.sat:
            self._model = solver.model()
        return "sat" if answer == z3.sat else "unsat" if answer == z3.unsat else "unknown"

    @property
    def text(self) -> str:
        """The query in SMT-LIB."""
        return "\n".join(self._lines)

    def interpretation(self) -> Callable[[Symbol, Sequence[int]], int]:
        """Return the functions of the solver's model, in which handles are numbered."""
        model = self._model
        assert model is not None
        declared = {declaration.name(): declaration for declaration in model.decls()}
        elements: list[z3.ExprRef | None] = [None]

        def value(symbol: Symbol, arguments: Sequence[int]) -> int:
            function = declared.get(self._names.get(symbol, ""))
            row = [
                elements[one] if not sort.smt else bool(one) if sort == BOOL else one
                for one, sort in zip(arguments, symbol.arguments, strict=True)
            ]
            if function is None or any(one is None for one in row):
                return 0
            found = model.eval(function(*row), model_completion=True)
            if symbol.result.smt:
                return int(z3.is_true(found)) if symbol.result == BOOL else int(found.as_long())
            known = (i for i, one in enumerate(elements) if one is not None and one.eq(found))
            elements.append(found)
            return next(known)

        return value

    # --- text ----------------------------------------------------------------------------------

    def _assert(self, formula: Term, patterns: Row) -> None:
        if formula is TRUE:
            return
        bound = _bound_in(formula, *patterns)
        text = self._text(formula if bound else _skolemized(formula))
        if bound:
            triggers = " ".join(map(self._inline, patterns))
            text = f"(forall ({self._declarations(bound)}) (! {text} :pattern ({triggers})))"
        self._lines.append(f"(assert {text})")

    def _sort(self, sort: Sort) -> str:
        if not sort.smt and sort not in self._names:
            self._names[sort] = f"S{len(self._names)}"
            self._lines.append(f"(declare-sort {self._names[sort]} 0)")
        return sort.smt or self._names[sort]

    def _declare(self, key: object, arguments: Sequence[Sort], result: Sort) -> str:
        if key not in self._names:
            sorts = " ".join(map(self._sort, arguments)), self._sort(result)
            self._names[key] = f"{getattr(key, 'name', 'x')}{len(self._names)}"
            self._lines.append(f"(declare-fun {self._names[key]} ({sorts[0]}) {sorts[1]})")
        return self._names[key]

    def _declarations(self, variables: Sequence[Term]) -> str:
        return " ".join(f"({self._text(v)} {self._sort(v.sort)})" for v in variables)

    def _text(self, term: Term) -> str:
        """Return a short text for a term, which is defined once."""
        found = self._texts.get(term)
        if found is None:
            found = self._inline(term)
            if term.args:
                bound = _bound_in(term)
                signature = f"({self._declarations(bound)}) {self._sort(term.sort)}"
                name = f"t{len(self._texts)}"
                self._lines.append(f"(define-fun {name} {signature} {found})")
                found = _applied(name, [self._text(variable) for variable in bound])
            self._texts[term] = found
        return found

    def _inline(self, term: Term) -> str:
        op = term.op
        if op == "literal":
            return str(term.data).lower() if term.sort == BOOL else _number(term.data)
        if op == "var" and isinstance(term.data, tuple):
            return self._names.setdefault(term, f"b{len(self._names)}")
        if op == "var":
            return self._declare(term, (), term.sort)
        if op in ("exists", "choice") and self._effort.instances and not _bound_in(term):
            self._instantiate(term)
        if op == "exists":
            return f"(exists ({self._declarations(term.data[0])}) {self._text(term.args[0])})"
        if op in BINDERS:
            return self._lifted(term)
        texts = [self._text(argument) for argument in term.args]
        if op == "apply":
            self._note(term)
            return _applied(self._declare(term.data, term.data.arguments, term.sort), texts)
        if op == "linear":
            products = (
                f"(* {_number(f)} {text})" for f, text in zip(term.data[0], texts, strict=True)
            )
            return _applied("+", [*products, _number(term.data[1])])
        if op == "=":
            self._compare_handles(term.args)
        return _applied(op, texts)

    # --- axioms --------------------------------------------------------------------------------

    def _add(self, axiom: Term, *patterns: Term) -> None:
        self._pending.append((self._generation + 1, axiom, patterns))

    def _note(self, application: Term) -> None:
        symbol: Symbol = application.data
        self._compare_handles(application.args[1:])
        if _bound_in(application):
            row = (logic.placeholder(0, i, sort) for i, sort in enumerate(symbol.arguments))
            application = logic.apply(symbol, *row)
        if ("axiom", application) not in self._names:
            self._names["axiom", application] = ""
            self._add(self._axiom(application), application)

    def _compare_handles(self, terms: Row) -> None:
        """State that handles with the same content are equal."""
        for term in terms:
            if term.sort.smt or term in self._handles or self._generation > _GENERATIONS:
                continue
            self._handles.add(term)
            content = algebra.HANDLES[term.sort].content
            if _bound_in(term):
                one, other = logic.fresh(term.sort), logic.fresh(term.sort)
                pairs = [] if term.sort in self._comparable else [(one, other)]
                self._comparable.setdefault(term.sort, [])
            else:
                earlier = self._comparable.setdefault(("ground", term.sort), [])
                pairs = [(term, other) for other in earlier]
                earlier.append(term)
            for one, other in pairs:
                if not self._spend():
                    break
                same = algebra.equal(content(one), content(other), by_handle=False)
                axiom = implies(same, logic.equal(one, other))
                self._add(logic.forall((one, other), axiom) if _bound_in(term) else axiom)

    def _instantiate(self, term: Term) -> None:
        """State that each choice is a candidate for each `exists` over the same sorts."""
        if term.data[1] or self._generation > _GENERATIONS + 1:
            return  # a row is met by its first column
        sorts = tuple(variable.sort for variable in term.data[0])
        self._comparable.setdefault((term.op, sorts), []).append(term)
        is_choice = term.op == "choice"
        for other in self._comparable.get(("exists" if is_choice else "choice", sorts), ()):
            choice, formula = (term, other) if is_choice else (other, term)
            variables, (condition, extra) = logic.opened(choice)
            row = (choice, *tuple(logic.choose(variables, condition, extra).values())[1:])
            if self._spend():
                self._add(implies(logic.opened(formula, row)[1][0], formula))

    def _spend(self) -> bool:
        self._pairs += 1
        return self._pairs <= _PAIRS

    def _lifted(self, term: Term) -> str:
        bound = _bound_in(term)
        template = _with_parameters(term, 0)
        new = template not in self._names
        name = self._declare(template, [variable.sort for variable in bound], term.sort)
        if new:
            self._add(self._meaning(template), template)
            if template.op in ("sum", "nth") and self._generation <= _GENERATIONS:
                kind = template.op, tuple(variable.sort for variable in template.data[0])
                for other in self._comparable.setdefault(kind, []):
                    if self._spend():
                        self._congruence(template, _with_parameters(other, -1))
                self._comparable[kind].append(template)
        return _applied(name, [self._text(variable) for variable in bound])

    def _meaning(self, term: Term) -> Term:
        row, (condition, second) = logic.opened(term)
        if term.op == "handle":
            return implies(*logic.opened(term, (term,))[1])
        if term.op == "choice":
            chosen = logic.choose(row, condition, second)
            own = {**chosen, row[term.data[1]]: term}
            return implies(
                logic.exists(row, condition), logic.substitute(both(condition, second), own)
            )
        if term.op == "nth":
            there = logic.between(ZERO, second, logic.total(row, condition))
            return implies(there, logic.substitute(condition, {row[0]: term}))
        if second is not ONE:
            return either(
                logic.equal(term, ZERO),
                logic.exists(row, both(condition, negate(logic.equal(second, ZERO)))),
            )
        found, rows = [logic.at_most(ZERO, term)], list[Row]()
        for count in range(1, self._effort.counted + 1):
            rows.append(tuple(logic.fresh_like(row).values()))
            each = (logic.substitute(condition, dict(zip(row, own, strict=True))) for own in rows)
            distinct = (negate(logic.equal_rows(*pair)) for pair in itertools.combinations(rows, 2))
            enough = logic.exists(itertools.chain(*rows), both(*each, *distinct))
            more = logic.at_most(logic.literal(count), term)
            found += (implies(more, enough), implies(enough, more))
        return logic.all_of(found)

    def _congruence(self, one: Term, other: Term) -> None:
        """State that two sums are equal unless they differ at some row.

        The code's `len(votes)` and the model's `size(votes)` may be sums with different texts, and
        so unrelated functions. `differs` is a Skolem function for a row at which their summands
        disagree. If the solver shows that they agree even there, the sums are equal.
        """
        bound = _bound_in(one, other)
        sorts = tuple(variable.sort for variable in bound)
        row = [logic.apply(Symbol("differs", sorts, v.sort), *bound) for v in one.data[0]]
        (condition, value), (also, theirs) = (logic.opened(term, row)[1] for term in (one, other))
        same = both(logic.equal(condition, also), logic.equal(value, theirs))
        if one.op == "sum" and (value is not ONE or theirs is not ONE):
            same = logic.equal(logic.ite(condition, value, ZERO), logic.ite(also, theirs, ZERO))
        patterns = (term for term in (one, other) if _bound_in(term))
        self._add(implies(same, logic.equal(one, other)), *patterns)


def _with_parameters(term: Term, group: int) -> Term:
    """Return a binder with fixed names for the bound variables that are free in it."""
    names = {v: logic.placeholder(group, i, v.sort) for i, v in enumerate(_bound_in(term))}
    return logic.substituting(names, renaming=True)(term)


def _bound_in(*terms: Term) -> list[Term]:
    """Return the free variables of some terms that a binder around them has."""
    found = {v for term in terms for v in term.free if isinstance(v.data, tuple)}
    return sorted(found, key=lambda variable: (variable.data, variable.sort))


def _skolemized(formula: Term) -> Term:
    """Return a formula that is satisfiable if this one is, without its outermost `exists`."""
    if not formula.height or formula.op not in ("exists", "and", "or"):
        return formula
    if formula.op == "exists":
        return _skolemized(logic.opened(formula)[1][0])
    return logic.rebuild(formula, tuple(map(_skolemized, formula.args)))


def _applied(name: str, arguments: Sequence[str]) -> str:
    return f"({name} {' '.join(arguments)})" if arguments else name


def _number(value: int) -> str:
    return f"(- {-value})" if value < 0 else str(value)
