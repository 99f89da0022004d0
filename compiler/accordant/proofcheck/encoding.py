"""An obligation as SMT-LIB formulas that are unsatisfiable only if it holds.

First-order terms and arithmetic are written as they are. An operation on lists or maps is an
uninterpreted function, and so is each sum and comprehension, of its free variables. All that the
solver knows of these is in `laws`.

For example, `sum(a.balance for a: Account)` is just an unknown integer, and the same sum after a
transfer is another. The certificate asks for the law that compares the two. The real sums satisfy
every law, so unsat holds of them too. But sat may only mean that a law is missing.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import assert_never

from accordant.model import term as t
from accordant.model.formulas.forms import uniqueness
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Model
from accordant.model.term import Sort, Term
from accordant.proofcheck import laws, smtlib
from accordant.proofcheck.certificate import Comparison, Evidence, Fold, Regrouping, Shift, SumLaw
from accordant.proofcheck.columns import by_columns
from accordant.proofcheck.obligations import Obligation
from accordant.proofcheck.smtlib import Expr, Signature
from accordant.proofcheck.terms import closed, free_in_order, numbered, substitute

_KEYS = 64
"""The most keys in a comparison of sums; the law grows with their square."""


class BadEvidence(Exception):
    """The evidence for an obligation makes no sense. The message says why."""


@dataclass(frozen=True)
class Query:
    """The formulas of the obligation itself, its `hypotheses` by name, and the `laws` they need.

    If it `is_exact`, a model of all of them is a counterexample: they have no lists, maps or sums.
    """

    own: tuple[Expr, ...]
    hypotheses: dict[str, Expr]
    laws: tuple[Expr, ...]
    is_exact: bool

    @property
    def formulas(self) -> tuple[Expr, ...]:
        """All of them."""
        return (*self.laws, *self.hypotheses.values(), *self.own)


class Encoder:
    """Encodes the formulas of one model. `binders` has each sum and comprehension by its name."""

    def __init__(self, model: Model) -> None:
        self.signature = Signature(
            {
                _sort_name(sort): [_element(t.Element(element, sort)) for element in elements]
                for sort, elements in model.enums.items()
            },
            {_sort_name(sort): smtlib.name(less.name) for sort, less in model.orders.items()},
        )
        self.binders: dict[str, t.Sum | t.Join] = {}
        self.operations: dict[str, t.Operation] = {}
        self.collections = {d.sort: d for d in model.sorts if isinstance(d, ListSort | MapSort)}
        self._quorums = [q for q in model.quorums if q.met is None and q.base is None]
        self._symbols: dict[str, t.Symbol] = {}
        self._encoded: dict[Term, Expr] = {}
        self._options = {uniqueness(s): s for s in model.symbols if s.unique and s.mutable}
        self._rewritten: dict[tuple[Term, frozenset[t.Symbol]], Term] = {}

    def query(self, obligation: Obligation, evidence: Evidence) -> Query:
        """Return the question about an obligation. Raises `BadEvidence`."""
        step = obligation.step
        used: dict[str, Term] = {}
        for name in evidence.uses:
            if name not in obligation.hypotheses:
                raise BadEvidence(f"it uses `{name}`, which is not one of its hypotheses")
            used[name] = obligation.hypotheses[name]
        options = self._options if evidence.columns else {}
        relations = frozenset(options[one] for one in used.values() if one in options)
        hypotheses = {
            name: self._by_columns(step.before(formula), relations)
            for name, formula in used.items()
            if formula not in options
        }
        needed = (part for n, part in enumerate(step.enabled) if n not in evidence.ignores)
        guard = (self._by_columns(part, relations) for part in needed)
        goal = by_columns(obligation.goal, relations) if relations else obligation.goal
        own = (*guard, ("not", self._term(goal)))
        names = smtlib.atoms((*own, *hypotheses.values()))
        is_exact = self.binders.keys().isdisjoint(names) and self.operations.keys().isdisjoint(
            names
        )
        is_exact &= not any(_sort_name(sort) in names for sort in self.collections)
        found = self._laws(names)
        for hint in evidence.laws:
            for law in self._asked(hint, names):
                found[encoded := self.formula(closed(law))] = None
                names |= smtlib.atoms(encoded)
            if isinstance(hint, Fold):  # later hints may name the length of a new comprehension
                found |= self._laws(names)
        found |= self._laws(names) if evidence.laws else {}
        return Query(own, hypotheses, tuple(found), is_exact)

    def formula(self, formula: Term) -> Expr:
        """Return a closed formula whose variables are numbered."""
        if formula not in self._encoded:
            self._encoded[formula] = self._term(formula)
        return self._encoded[formula]

    def _by_columns(self, formula: Term, relations: frozenset[t.Symbol]) -> Expr:
        if not relations:
            return self.formula(formula)
        if (key := (formula, relations & t.symbols_of(formula))) not in self._rewritten:
            self._rewritten[key] = by_columns(formula, relations)
        return self.formula(self._rewritten[key])

    def _laws(self, names: dict[str, None]) -> dict[Expr, None]:
        """Return the laws about the functions among `names`, and add those that the laws use."""
        found, seen = dict[Expr, None](), 0
        while seen < len(names):
            seen = len(names)
            found |= dict.fromkeys(self.formula(closed(law)) for law in self._applying(names))
            names |= smtlib.atoms(tuple(found))
        return found

    def _applying(self, names: dict[str, None]) -> Iterator[Term]:
        """Yield the laws for the sorts in use, except about operations that nothing mentions."""
        functions = (self.signature.functions.get(name) for name in names)
        sorts = {*names, *(s for f in functions if f is not None for s in (*f[0], f[1]))}
        for sort, of in self.collections.items():
            basic = ("length", "at") if isinstance(of, ListSort) else ("contains", "get")
            every = laws.of_lists(of) if isinstance(of, ListSort) else laws.of_maps(of)
            for law in every if _sort_name(sort) in sorts else ():
                used = (part for part in t.subterms(law) if isinstance(part, t.Operation))
                if all(one.operator in basic or _operation(one) in names for one in used):
                    yield law
        for binder in [self.binders[name] for name in names if name in self.binders]:
            of_binder = self.collections.get(binder.sort)
            if isinstance(binder, t.Join) and isinstance(of_binder, ListSort):
                yield from laws.of_list_comprehension(of_binder, binder)
            elif isinstance(binder, t.Join) and isinstance(of_binder, MapSort):
                yield from laws.of_map_comprehension(of_binder, binder)
            elif [variable.sort for variable in binder.variables] == [t.INT]:
                yield laws.of_ranges()
            for quorum in self._quorums:
                if isinstance(binder, t.Sum) and smtlib.name(quorum.member.name) in names:
                    yield from laws.of_quorum(quorum, binder)

    def _asked(self, hint: SumLaw, names: dict[str, None]) -> list[Term]:
        def named(name: str) -> t.Sum:
            found = self.binders.get(name) if name in names else None
            if not isinstance(found, t.Sum):
                raise BadEvidence(f"{name} is not one of its sums")
            return found

        def sorts(name: str) -> tuple[Sort, ...]:
            return tuple(variable.sort for variable in named(name).variables)

        match hint:
            case Comparison():
                if len({sorts(name) for _, name in hint.sums}) == 1 and 0 <= hint.keys <= _KEYS:
                    return [laws.comparison([(f, named(name)) for f, name in hint.sums], hint.keys)]
            case Regrouping():
                if set(hint.outer) <= set(range(len(sorts(hint.sum)))):
                    return [laws.regrouping(named(hint.sum), hint.outer)]
            case Shift():
                if sorts(hint.sum) == (t.INT,):
                    return [laws.shift(named(hint.sum))]
            case Fold():
                binder = self.binders.get(hint.binder) if hint.binder in names else None
                if binder is not None and (found := [*laws.of_fold(binder, self.collections)]):
                    return found
        raise BadEvidence("it asks for a law that does not apply to its sums")

    def sort(self, sort: Sort) -> str:
        """Return the name of a sort."""
        if sort in (t.BOOL, t.INT):
            return "Bool" if sort == t.BOOL else "Int"
        self.signature.sorts.add(name := _sort_name(sort))
        return name

    def _call(self, name: str, arguments: Sequence[Term], result: Sort) -> Expr:
        self.signature.declare(name, [self.sort(one.sort) for one in arguments], self.sort(result))
        return smtlib.call(name, [self._term(one) for one in arguments])

    def _term(self, term: Term) -> Expr:
        match term:
            case t.Var():
                return term.name
            case t.Apply():
                if self._symbols.setdefault(term.symbol.name, term.symbol) != term.symbol:
                    raise ValueError(f"two symbols are called {term.symbol}")
                return self._call(smtlib.name(term.symbol.name), term.arguments, term.sort)
            case t.Truth():
                return "true" if term.value else "false"
            case t.Element():
                return _element(term)
            case t.Number():
                return smtlib.number(term.value)
            case t.Quantified():
                bound = tuple((v.name, self.sort(v.sort)) for v in term.variables)
                return (term.kind, bound, self._term(term.body))
            case t.Operation():
                self.operations[name := _operation(term)] = term
                return self._call(name, term.arguments, term.sort)
            case t.Sum() | t.Join():
                free = free_in_order(term)
                binder = substitute(term, numbered(free))
                assert isinstance(binder, t.Sum | t.Join)
                name = smtlib.name_of(type(term).__name__.lower(), repr(binder))
                self.binders[name] = binder
                return self._call(name, free, term.sort)
            case (
                t.Not()
                | t.And()
                | t.Or()
                | t.Implies()
                | t.Iff()
                | t.Ite()
                | t.Equal()
                | t.AtMost()
                | t.Arithmetic()
            ):
                return (smtlib.head_of(term), *[self._term(part) for part in t.children(term)])
            case _:
                assert_never(term)


def _sort_name(sort: Sort) -> str:
    return smtlib.name(f"sort {sort}")


def _element(element: t.Element) -> str:
    return smtlib.name(f"{element.name} of {element.sort}")


def _operation(term: t.Operation) -> str:
    sorts = ", ".join(str(argument.sort) for argument in term.arguments)
    return smtlib.name(f"{term.operator} {term.position}({sorts}): {term.sort}")
