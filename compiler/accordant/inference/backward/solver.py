"""Relative induction for all sizes, by E-matching: an unsat core, or an implicant of a pre-image.

Z3 instantiates the universal hypotheses. Formulas that have witnesses are instantiated here, so
that an implicant can name these. Instantiation is incomplete, and sums, lists and maps are
uninterpreted, so a counterexample to induction (CTI) may be spurious.
"""

from __future__ import annotations

import operator
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from itertools import chain, combinations, islice, starmap
from typing import Any, Generic, TypeVar, assert_never

import z3

from accordant.deadline import Deadline, spend
from accordant.inference.atoms.atom import canonicalize
from accordant.inference.backward.formulas import (
    Preimages,
    denied,
    elements,
    instances,
    is_equation,
    is_inequality,
    is_row,
    leaves,
    negated,
    presence,
    present,
    skolemized,
)
from accordant.model.forms import instantiate, numbered
from accordant.model.system import Model
from accordant.model.tags import padding_invariants
from accordant.model.term import (
    BOOL,
    FALSE,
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
    conjuncts,
    equal,
    free_variables,
    negation,
    symbols_of,
)

_Claim = TypeVar("_Claim", bound=Hashable)

_STEPS = 2_000_000
"""The solver's steps for one query."""

_ROUNDS = 20
"""The most implicants of one query that lead to further instances."""

_DEPTH = 5
"""The generations of instances, such as a lemma's quorum, an intersection, and its member."""

_OPERATORS: dict[object, Callable[..., Any]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "//": operator.truediv,
    "%": operator.mod, Equal: operator.eq, Iff: operator.eq, AtMost: operator.le,
    Not: z3.Not, And: z3.And, Or: z3.Or, Implies: z3.Implies, Ite: z3.If,
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Cti:
    """The `literals` of an implicant, and further true ones that the hypotheses have `implied`."""

    literals: Sequence[Term]
    implied: Sequence[Term]


@dataclass(frozen=True, slots=True, eq=False)
class _Denial:
    """No values of the `variables` satisfy the `body`. It is assumed where `switch` is true."""

    variables: tuple[Var, ...]
    body: Term
    switch: Any
    has_witness: bool = False


class _Encoding:
    """Terms for Z3. Ordered values are integers, and a universal literal is a proposition."""

    def __init__(self, model: Model) -> None:
        self.context, self._model = z3.Context(), model
        self.solver = z3.SimpleSolver(ctx=self.context)
        self.solver.set(mbqi=False, auto_config=False, relevancy=0, rlimit=_STEPS)
        self._sorts = dict.fromkeys((INT, *model.orders), z3.IntSort(self.context))
        self._sorts[BOOL] = z3.BoolSort(self.context)
        self._terms: dict[Term, Any] = {}
        self._functions: dict[Hashable, Any] = {}
        self._successors = {*model.counters.values()}
        for sort, names in model.enums.items():
            named = [f"{sort} {name}" for name in names]
            self._sorts[sort], members = z3.EnumSort(sort.name, named, self.context)
            self._terms.update(zip((Element(n, sort) for n in names), members, strict=True))
        for symbol in model.symbols:
            self.solver.add(*self._axioms(symbol))

    def _axioms(self, symbol: Symbol) -> Iterator[Any]:
        """Yield that ordered values are not negative, and that an option has one content."""
        row = Apply(symbol, tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments)))
        if symbol.result in self._model.orders and symbol.kind != "zero":
            yield self.forall(row.arguments, self(row) >= 0, [self(row)])
        if symbol.unique and symbol not in self._successors:
            keys, content = row.arguments[: -symbol.unique], row.arguments[-symbol.unique :]
            some = self(presence(row))
            pairs = [(self(x), self.apply((symbol, x), keys, x.sort)) for x in content]
            unique = z3.And(some, *(one == value for one, value in pairs))
            yield self.forall(row.arguments, z3.Implies(self(row), unique), [self(row)])
            yield self.forall(keys, z3.Implies(some, z3.substitute(self(row), *pairs)), [some])

    def forall(self, variables: Sequence[Term], body: Any, triggers: Sequence[Any]) -> Any:
        """Return a universal formula with one multi-pattern."""
        if not variables:
            return body
        pattern = z3.MultiPattern(*triggers) if len(triggers) > 1 else triggers[0]
        return z3.ForAll([*map(self, variables)], body, patterns=[pattern])

    def apply(self, key: Hashable, arguments: Sequence[Term], result: Sort = BOOL) -> Any:
        """Apply the uninterpreted function that some key stands for."""
        key = key, (sorts := (*(argument.sort for argument in arguments), result))
        if key not in self._functions:
            for sort in (sort for sort in sorts if sort not in self._sorts):
                self._sorts[sort] = z3.DeclareSort(sort.name, self.context)
            name = f"f{len(self._functions)}"
            self._functions[key] = z3.Function(name, *map(self._sorts.__getitem__, sorts))
        return self._functions[key](*map(self, arguments))

    def __call__(self, term: Term) -> Any:
        if term not in self._terms:
            spend(1e-4)
            self._terms[term] = self._new(term)
        return self._terms[term]

    def _new(self, term: Term) -> Any:
        match term:
            case Truth(value=value):
                return z3.BoolVal(value, self.context)
            case Number(value=number):
                return z3.IntVal(number, self.context)
            case Var() | Element():
                return self.apply(term, (), term.sort)
            case Apply(symbol=Symbol(kind="zero")):
                return self(Number(0))
            case Apply(symbol=Symbol(kind="less"), arguments=(low, high)):
                return self(low) < self(high)
            case Apply(symbol=symbol, arguments=row) if symbol in self._successors:
                return self(row[0]) + 1 == self(row[1])
            case Apply(symbol=symbol, arguments=row):
                return self.apply(symbol, row, symbol.result)
            case Operation(operator=name, arguments=row):
                return self.apply((name, term.position), row, term.sort)
            case Quantified() | Sum() | Join():
                if (atom := present(term)) is None:
                    variables, said = canonicalize(free_variables(term), term)
                    return self.apply(said, variables, term.sort)
                some = self.apply((atom.symbol, "some"), atom.arguments[: -atom.symbol.unique])
                return self(TRUE) if atom.symbol in self._successors else some
            case Arithmetic():
                return _OPERATORS[term.operator](*map(self, children(term)))
            case Equal() | Iff() | AtMost() | Not() | And() | Or() | Implies() | Ite():
                return _OPERATORS[type(term)](*map(self, children(term)))
        assert_never(term)


class _Terms:
    """The `rows` in some literals, their terms `by_sort`, and `all` that are not quantified."""

    def __init__(self, literals: Iterable[Term]) -> None:
        self.all: dict[Term, None] = {TRUE: None, FALSE: None}
        for literal in literals:
            self._note(literal)
        self.rows = [*filter(elements, self.all)]
        self.by_sort = defaultdict[Sort, list[Term]](list)
        for term in self.all:
            is_value = type(term) in (Apply, Element) and term.sort not in (BOOL, INT)
            if is_value or type(term) in (Var, Truth):
                self.by_sort[term.sort].append(term)

    def _note(self, term: Term) -> None:
        if (row := present(term)) is not None:
            parts = row.arguments[: -row.symbol.unique]
        elif isinstance(term, Quantified | Sum | Join):
            parts = canonicalize(free_variables(term), term)[0]
        else:
            parts = children(term)
        self.all[term] = None
        for part in (part for part in parts if part not in self.all):
            self._note(part)


class _Query:
    """A `goal` with Skolem constants, and the `new` formulas for Z3, with their switches."""

    def __init__(self, goal: Term, encode: _Encoding) -> None:
        self._encode, self._fresh = encode, numbered("skolem ")
        self._instances: dict[tuple[int, Term], Term] = {}
        self.goal = skolemized(goal, self._fresh)
        self.new = [(encode(TRUE), self.goal)]

    def instance(self, denial: _Denial, values: Mapping[Var, Term]) -> Term:
        """Return an instance of a denial."""
        spend(1e-4)
        key = denial.switch.get_id(), (one := negated(instantiate(denial.body, values)))
        if key not in self._instances:
            self._instances[key] = skolemized(one, self._fresh)
            self.new.append((denial.switch, self._instances[key]))
        return self._instances[key]

    def instances(self, literals: Iterable[Term], terms: _Terms) -> Iterator[Term]:
        """Yield the instances of the universal ones among some literals."""
        for inner in filter(None, map(denied, literals)):
            denial = _Denial(inner.variables, inner.body, self._encode(Not(inner)))
            found = [*instances(inner.variables, inner.body, terms.rows, terms.by_sort)]
            if not found and all(symbol.mutable for symbol in symbols_of(inner)):
                found += instances(inner.variables, TRUE, (), terms.by_sort)
            yield from (self.instance(denial, values) for values in found)


def _implicant(formulas: Iterable[Term], holds: Callable[[Term], bool]) -> Iterator[Term]:
    """Yield true literals that imply true formulas. That two rows differ is a literal too."""
    for formula in formulas:
        if type(formula) is And:
            yield from _implicant(formula.operands, holds)
        elif type(formula) is Or:
            if all(is_equation(negation(operand)) for operand in formula.operands):
                yield formula
            yield from _implicant(islice(filter(holds, formula.operands), 1), holds)
        else:
            yield formula


class Solver(Generic[_Claim]):
    """Decides pre-images relative to claims that come and go."""

    def __init__(self, model: Model, preimages: Preimages, deadline: Deadline) -> None:
        self._model, self._preimages, self._deadline = model, preimages, deadline
        self._encode, self._steps = _Encoding(model), 0
        self._claims: dict[_Claim, tuple[Any, list[_Denial]]] = {}
        axioms = [a.formula for a in model.axioms if a.origin not in ("order", "single", "option")]
        always = [invariant.formula for invariant in padding_invariants(model)]
        always += (formula for _, formula in model.clocks.invariants()) if model.clocks else ()
        denials = (d for one in (*axioms, *always) for d in self._denials(one, self._encode(TRUE)))
        self._facts = [denial for denial in denials if denial.has_witness]

    def assume(self, claim: _Claim, formula: Term) -> None:
        """Make a closed formula available as a hypothesis."""
        switch = self._encode.apply(("claim", len(self._claims)), ())
        self._claims[claim] = switch, [*self._denials(formula, switch)]

    def _denials(self, formula: Term, switch: Any) -> Iterator[_Denial]:
        """Yield the clauses of a formula; Z3 gets those without witnesses."""
        encode, whole = self._encode, self._preimages.normal(formula, False)
        for case in whole.operands if isinstance(whole, Or) else (whole,):
            body = skolemized(case, numbered("bound "))
            variables = sorted(free_variables(body), key=repr)
            yield (denial := _Denial((*variables,), body, switch, any(map(denied, leaves(body)))))
            if denial.has_witness:
                continue
            parts, triggers, bound = [encode(body)], list[Any](), set[Term]()
            for row in filter(is_row, conjuncts(body)):
                flat = [
                    x if type(x) is Var or not free_variables(x) else Var(repr(x), x.sort)
                    for x in row.arguments
                ]
                parts += map(encode, conjuncts(conjunction(map(equal, flat, row.arguments))))
                if not bound.issuperset(new := [x for x in flat if type(x) is Var]):
                    variables += (x for x in dict.fromkeys(new) if x not in variables)
                    triggers.append(encode(Apply(row.symbol, tuple(flat))))
                    bound.update(new)
            triggers += (encode.apply("term", (v,)) for v in variables if v not in bound)
            clause = encode.forall(variables, z3.Not(z3.And(*parts)), triggers)
            encode.solver.add(z3.Implies(switch, clause))

    def check(self, goal: Term, given: Sequence[_Claim]) -> list[_Claim] | Cti | None:
        """Return the claims that refute a goal in normal form, or a CTI. Raises `OutOfTime`."""
        self._deadline.check()
        encode, solver, query = self._encode, self._encode.solver, _Query(goal, self._encode)
        denials = [*self._facts, *(one for claim in given for one in self._claims[claim][1])]
        switches = [self._claims[claim][0] for claim in given]
        solver.push()
        try:
            for _ in range(_ROUNDS):
                terms = _Terms(leaf for _, one in query.new for leaf in leaves(one))
                for term in chain(*terms.by_sort.values()):
                    solver.add(encode.apply("term", (term,)))
                    solver.add([encode(term) >= 0] if term.sort in self._model.orders else [])
                solver.add([z3.Implies(switch, encode(one)) for switch, one in query.new])
                query.new.clear()
                if (answer := self._solve(switches)) == z3.unsat:
                    core = {switch.get_id() for switch in solver.unsat_core()}
                    return [c for c in given if self._claims[c][0].get_id() in core]
                if answer == z3.unknown and "incomplete" not in solver.reason_unknown():
                    return None
                holds = cache(partial(self._holds, solver.model()))
                literals = dict.fromkeys(_implicant([query.goal], holds))
                for _ in range(_DEPTH):
                    terms = _Terms(literals)
                    more = [*query.instances(literals, terms)]
                    more += starmap(query.instance, self._unwitnessed(denials, terms, holds))
                    if query.new or not more:
                        break
                    literals |= dict.fromkeys(_implicant(more, holds))
                if not query.new:
                    break
            implied = dict.fromkeys(self._implied(denials, [*literals], holds))
            return Cti([*literals], [literal for literal in implied if literal not in literals])
        finally:
            solver.pop()

    def _solve(self, switches: Sequence[Any]) -> Any:
        solver = self._encode.solver
        solver.set(timeout=max(1, int(min(self._deadline.remaining, 1e6) * 1000)))
        atoms = (z3.Ast * len(switches))(*(switch.ast for switch in switches))  # `check` is slow
        answer = z3.Z3_solver_check_assumptions(solver.ctx.ref(), solver.solver, len(atoms), atoms)
        before, self._steps = self._steps, solver.statistics().get_key_value("rlimit count")
        spend(2e-3 + 3e-7 * (self._steps - before))
        self._deadline.check()
        return z3.CheckSatResult(answer)

    def _holds(self, model: Any, formula: Term) -> bool:
        spend(1e-4)
        return bool(z3.is_true(model.eval(self._encode(formula), model_completion=True)))

    def _unwitnessed(
        self, denials: Iterable[_Denial], terms: _Terms, holds: Callable[[Term], bool]
    ) -> Iterator[tuple[_Denial, Mapping[Var, Term]]]:
        """Yield the instances that need a witness, and read only what an implicant does."""
        for denial in (denial for denial in denials if denial.has_witness):
            premises = [
                part for part in conjuncts(denial.body) if not any(map(denied, leaves(part)))
            ]
            for values in instances(denial.variables, denial.body, terms.rows, terms.by_sort):
                given = [instantiate(premise, values) for premise in premises]
                read = (x for x in _Terms(given).all if type(x) is Apply and x.symbol.mutable)
                pairs = combinations(values.values(), 2) if denial in self._facts else ()
                is_sorted = all(a.sort != b.sort or repr(a) < repr(b) for a, b in pairs)
                if is_sorted and all(x in terms.all for x in read) and all(map(holds, given)):
                    yield denial, values

    def _implied(
        self, denials: Iterable[_Denial], literals: Sequence[Term], holds: Callable[[Term], bool]
    ) -> Iterator[Term]:
        """Yield what lemmas conclude by unit propagation, and whether options have contents."""
        terms, rows = _Terms(literals).by_sort, [*filter(elements, literals)]
        symbols = {row.symbol for row in rows if is_row(row)}
        for sort, _ in self._model.role_sorts():  # else the terms for nodes would nest ever deeper
            terms[sort] = [node for node in terms[sort] if type(node) is Var]
        for denial in (denial for denial in denials if not denial.has_witness):
            parts = conjuncts(denial.body)
            if symbols.issuperset(part.symbol for part in parts if is_row(part)):
                for values in instances(denial.variables, denial.body, rows, terms):
                    false = (x for part in parts if not holds(x := instantiate(part, values)))
                    if len(units := [*islice(false, 2)]) == 1:
                        # Most other literals only say that the lemma does not apply.
                        for new in filter(holds, leaves(negated(units[0]))):
                            if len(parts) <= 2 if is_inequality(new) else type(new) is not Not:
                                yield new
        for literal in literals:
            if type(literal) is Not and is_row(row := literal.operand) and row.symbol.unique:
                yield some if holds(some := presence(row)) else negation(some)
