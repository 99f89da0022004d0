"""Lists and maps as uninterpreted sorts, so that formulas with them can be given to the solver.

Each operation becomes a function or relation, and each comprehension a function of the terms in it
that do not depend on its variables. What the solver knows of them is in `collection_laws`.

A law about all values of `a + b` would make new lists without end. So each constructor also has a
relation, its *graph*, and its laws are about the rows of that relation. A formula that mentions
`a + b` also says that this row is in the graph. In the same way a formula that denies `a = b` says
that the two are `compared`, which gives them a position or key at which they differ.

Why it is sound. In a state of an execution, let the sorts be all finite lists and maps, each symbol
its operation, each graph the whole graph, and `compared` true. Then every encoded formula has the
value of the formula that it came from, and the laws hold. So if the encoded formulas and some laws
have no model, no such state satisfies the original ones. A model of them is no counterexample.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import combinations, islice
from typing import Final

from accordant.model.formulas.forms import numbered, quantified, rebuild, rename
from accordant.model.formulas.operations import empty, length
from accordant.model.sorts import DeclaredSort, ListSort, MapSort
from accordant.model.term import (
    BOOL,
    ZERO,
    And,
    Apply,
    Element,
    Equal,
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
    disjunction,
    forall,
    free_variables,
    implication,
    subterms,
    symbols_of,
)
from accordant.prove.encoding.collection_laws import (
    Law,
    Strength,
    compared,
    join_laws,
    laws_of,
    result,
)
from accordant.prove.encoding.collection_rewriting import Rewriter, less
from accordant.prove.goals import Hypothesis
from accordant.prove.obligations import digest, normal_form

_BUILDING: Final = ("empty", "unit", "entry", "+", "slice")

_PAIRS: Final = 60
"""The most pairs of ground terms that are compared although no formula compares them."""


@dataclass(frozen=True, slots=True)
class _Encoded:
    """A law as a hypothesis. It is of use if the question has the constructor that it is `about`.

    `reads`: of the operators `at`, `contains` and `prefix`, those that it applies to its own lists.
    """

    hypothesis: Hypothesis
    about: Symbol | None
    reads: frozenset[str]
    law: Law


class Collections:
    """Encodes the formulas over one vocabulary. It is false if there are no lists or maps."""

    def __init__(
        self, sorts: Iterable[DeclaredSort], members: Mapping[Sort, tuple[Element, ...]]
    ) -> None:
        self._sorts = {d.sort: d for d in sorts if isinstance(d, ListSort | MapSort)}
        self.has_lists = any(isinstance(of, ListSort) for of in self._sorts.values())
        self._members = members
        self._operators: dict[Symbol, str] = {}
        self._joins: dict[Symbol, Join] = {}
        self._laws: dict[Sort | Symbol, list[_Encoded]] = {}
        self.law_digests: set[str] = set()
        self.formula = lru_cache(10_000)(self._formula)
        self.hypothesis = lru_cache(10_000)(self._hypothesis)

    def __bool__(self) -> bool:
        return bool(self._sorts)

    def question(
        self,
        formulas: Sequence[Term],
        hypotheses: Sequence[Hypothesis],
        strength: Strength,
        matching: bool,
    ) -> tuple[tuple[Term, ...], tuple[Hypothesis, ...]]:
        """Return a task's formulas and hypotheses, whose digests stay, and the laws after them."""
        own = [*dict.fromkeys(p for formula in formulas for p in conjuncts(self.formula(formula)))]
        given = [self.hypothesis(hypothesis) for hypothesis in hypotheses]
        if strength == Strength.EXTENSIONAL:
            own += islice(self._pairs(own), _PAIRS)
        symbols = set[Symbol]().union(*map(symbols_of, own), *(h.symbols for h in given))
        return tuple(own), (*given, *self._chosen(symbols, strength, matching))

    # --- which laws -------------------------------------------------------------------------

    def _reads(self, symbols: Iterable[Symbol]) -> set[tuple[str, Sort]]:
        return {
            (self._operators[symbol], symbol.arguments[0])
            for symbol in symbols
            if self._operators.get(symbol) in ("at", "contains", "prefix")
            and isinstance(self._sorts[symbol.arguments[0]], ListSort)
        }

    def _chosen(self, symbols: set[Symbol], strength: Strength, matching: bool) -> list[Hypothesis]:
        """Return the laws about some symbols, and about those that these laws mention."""
        bodies = (self._term(self._joins[s].body) for s in symbols & self._joins.keys())
        allowed = {operator for operator, _ in self._reads(symbols.union(*map(symbols_of, bodies)))}
        if strength == Strength.ORDER:
            allowed = (allowed - {"at"}) | {"prefix"}
        else:
            allowed |= {"at"} if strength == Strength.ELEMENTS else {"at", "prefix", "contains"}
        found: dict[str, Hypothesis] = {}
        while True:
            sorts = {sort for s in symbols for sort in (*s.arguments, s.result)}
            subjects: tuple[Sort | Symbol, ...] = (
                *(sort for sort in self._sorts if sort in sorts),
                *sorted(symbols & self._joins.keys(), key=str),
            )
            new = [
                law.hypothesis
                for subject in subjects
                for law in self._laws_about(subject)
                if law.hypothesis.digest not in found
                and (law.about is None or law.about in symbols)
                and (law.reads <= allowed)
                and strength in law.law.only
                and (matching or not law.law.matched)
            ]
            if not new:
                return list(found.values())
            found |= {hypothesis.digest: hypothesis for hypothesis in new}
            symbols = symbols.union(*(hypothesis.symbols for hypothesis in new))

    def _laws_about(self, subject: Sort | Symbol) -> list[_Encoded]:
        if subject not in self._laws:
            if isinstance(subject, Sort):
                sort, laws = subject, laws_of(self._sorts[subject])
            else:
                sort = subject.result
                laws = join_laws(self._sorts[sort], self._joins[subject])
            about = subject if isinstance(subject, Symbol) else None
            self._laws[subject] = [self._law(law, sort, about) for law in laws]
        return self._laws[subject]

    def _law(self, law: Law, sort: Sort, join: Symbol | None) -> _Encoded:
        about, trigger = join, law.trigger
        if join is not None:
            trigger = _in_graph(join, _parameters(join.arguments), result(sort))
        elif isinstance(law.about, Operation):
            about = self._symbol(law.about)
            trigger = _in_graph(about, law.about.arguments, result(sort))
        open_ = implication(trigger, law.formula)
        closed = forall(sorted(free_variables(open_), key=str), open_)
        formula = self._formula(closed, sort if join is None else None)
        symbols = symbols_of(formula)
        encoded = Hypothesis("law", formula, f"law {digest((formula,), self._members)}", symbols)
        self.law_digests.add(encoded.digest)
        reads = frozenset(operator for operator, of in self._reads(symbols) if of == sort)
        return _Encoded(encoded, about, reads, law)

    def _pairs(self, formulas: Sequence[Term]) -> Iterator[Term]:
        """Yield that the ground lists and maps of a task are compared, constructed ones first."""
        constants = frozenset[Var]().union(*map(free_variables, formulas))
        parts = (part for formula in formulas for part in subterms(formula))
        terms = dict.fromkeys(
            part for part in parts if part.sort in self._sorts and free_variables(part) <= constants
        )
        for one, other in combinations(sorted(terms, key=lambda t: not _is_constructed(t)), 2):
            if one.sort == other.sort:
                yield compared(one, other)

    # --- operations as symbols --------------------------------------------------------------

    def _hypothesis(self, hypothesis: Hypothesis) -> Hypothesis:
        formula = self.formula(hypothesis.formula)
        return replace(hypothesis, formula=formula, symbols=symbols_of(formula))

    def _formula(self, formula: Term, assumed: Sort | None = None) -> Term:
        """Return a formula without operations, in negation normal form.

        Values of the sort `assumed` are not compared: a law denies its premises only in form.
        """
        if not any(part.sort in self._sorts for part in subterms(formula)):
            return formula
        rewritten = Rewriter(self._sorts)(rename(formula, numbered("bound "), {}))
        plain = normal_form(self._term(rewritten), self._members)
        marked, rows = self._marked(plain, assumed)
        return rename(conjunction((*rows, marked)), numbered("a"), {})

    def _symbol(self, term: Operation) -> Symbol:
        building = term.operator in _BUILDING
        of = term.sort if building else term.arguments[0].sort
        sorts = tuple(a.sort for a in term.arguments[: -1 if term.operator == "get" else None])
        name = f"{term.operator} {term.position} of {of}"
        symbol = Symbol(
            name, sorts, term.sort, False, kind="constructor" if building else "observer"
        )
        self._operators[symbol] = term.operator
        return symbol

    def _term(self, term: Term) -> Term:
        if isinstance(term, Join):
            return self._comprehension(term)
        if not isinstance(term, Operation):
            return rebuild(term, self._term)
        symbol = self._symbol(term)  # after rewriting, the default of `get` is that of its sort
        return Apply(symbol, tuple(map(self._term, term.arguments[: len(symbol.arguments)])))

    def _comprehension(self, join: Join) -> Term:
        """Return a function, named after the shape of a join, applied to the terms in it."""
        arguments: list[Term] = []

        def shape(part: Term, bound: frozenset[Var]) -> Term:
            if _is_argument(part) and bound.isdisjoint(free_variables(part)):
                arguments.append(part)
                return _parameters([a.sort for a in arguments])[-1]
            if isinstance(part, Sum | Join | Quantified):
                bound = bound.union(part.variables)
            return rebuild(part, lambda child: shape(child, bound))

        general = Join(join.variables, shape(join.body, frozenset(join.variables)))
        named = rename(general, numbered("joined "), {})
        assert isinstance(named, Join)
        sorts = tuple(argument.sort for argument in arguments)
        name = f"join {digest((named,), {})}"
        symbol = Symbol(name, sorts, join.sort, False, kind="constructor")
        self._joins[symbol] = named
        return Apply(symbol, tuple(map(self._term, arguments)))

    # --- rows of the graphs -----------------------------------------------------------------

    def _marked(
        self, formula: Term, assumed: Sort | None, general: bool = False
    ) -> tuple[Term, list[Term]]:
        """Return a formula, and rows that have to be stated beside it or further out.

        A row moves outwards until a quantifier binds one of its variables. There it stays behind
        the guards, the disjuncts that need no such row, so that it has few instances.
        `general`: the formula is under a `forall`, where a conjunct would double the clauses.
        """
        if isinstance(formula, And | Or):
            parts = [self._marked(operand, assumed, general) for operand in formula.operands]
            rows = [row for _, some in parts for row in some]
            join = conjunction if isinstance(formula, And) else disjunction
            return join(done for done, _ in parts), rows
        if not isinstance(formula, Quantified):
            return self._denied(formula, assumed, general), [*_rows(formula)]
        bound = frozenset(formula.variables)

        def place(part: Term) -> Term:
            if isinstance(part, And):
                return rebuild(part, place)
            guards, rest, own = list[Term](), list[Term](), list[Term]()
            for operand in part.operands if isinstance(part, Or) else (part,):
                done, rows = self._marked(operand, assumed, general or formula.kind == "forall")
                inner = [row for row in rows if not bound.isdisjoint(free_variables(row))]
                outer.extend(row for row in rows if row not in inner)
                (rest if inner else guards).append(done)
                own += inner
            return disjunction((*guards, conjunction((*own, disjunction(rest)))))

        outer: list[Term] = []
        return quantified(formula.kind, formula.variables, place(formula.body)), outer

    def _denied(self, literal: Term, assumed: Sort | None, general: bool) -> Term:
        """Return a literal, with what it takes to find a difference if it denies an agreement."""
        match literal:
            case Not(operand=atom) if any(part.sort == assumed for part in children(atom)):
                pass
            case Not(operand=Equal(left=left, right=right)) if left.sort in self._sorts:
                if isinstance(self._sorts[left.sort], ListSort):
                    for one, other in ((left, right), (right, left)):
                        if other == self._term(empty(left.sort)):
                            return less(ZERO, self._term(length(one)))
                return conjunction((literal, compared(left, right)))
            case Not(operand=Apply(symbol=symbol, arguments=(left, right))) if not general:
                if self._operators.get(symbol) == "prefix":
                    return conjunction((literal, compared(left, right, "prefix")))
        return literal


def _parameters(sorts: Sequence[Sort]) -> tuple[Var, ...]:
    return tuple(Var(f"argument {number}", sort) for number, sort in enumerate(sorts))


def _is_argument(term: Term) -> bool:
    """Whether a term in a comprehension can be replaced without hiding its structure."""
    if isinstance(term, Operation):
        return term.sort != BOOL and term.operator not in ("empty", "unit", "entry")
    if isinstance(term, Truth | Number | Element | Ite) or (
        isinstance(term, Apply) and not term.arguments and not term.symbol.mutable
    ):
        return False
    return term.sort != BOOL or isinstance(term, Var)


def _is_constructed(term: Term) -> bool:
    return isinstance(term, Apply) and term.symbol.kind == "constructor"


def _in_graph(constructor: Symbol, arguments: Sequence[Term], value: Term) -> Term:
    sorts = (*constructor.arguments, constructor.result)
    graph = Symbol(f"graph of {constructor.name}", sorts, BOOL, False, kind="observer")
    return Apply(graph, (*arguments, value))


def _rows(term: Term) -> Iterator[Term]:
    """Yield the row of each constructed term in a literal; inside a sum, for all its values."""
    for child in children(term):
        for row in _rows(child):
            yield forall(term.variables, row) if isinstance(term, Sum | Quantified) else row
    if isinstance(term, Apply) and _is_constructed(term):
        yield _in_graph(term.symbol, term.arguments, term)
