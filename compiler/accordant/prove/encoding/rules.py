"""Turns quantified formulas into rules: SMT-LIB templates for their ground instances.

An instance of `forall x. p` is `p` with a term for `x`, and a new Skolem constant for each
existential. A nested `forall` becomes a new atom, and a rule of its own that this atom guards.

Why it is sound. Take a structure in which the formulas are true. Instance after instance, interpret
each new constant as a witness, if there is one, and each new atom as the truth value of its
`forall`. In negation normal form every part occurs positively, so all instances are true. Hence if
the instances have no model, the formulas have none, however the terms were chosen. An ordered sort
is encoded as the reals: instances mention finitely many values, which embed there in their order.
So the solver knows the order's axioms without being given them.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import assert_never

from msgspec import structs

from accordant.finite.fast import Indexes
from accordant.model.formulas.forms import miniscope, numbered, rename, transform
from accordant.model.term import (
    BOOL,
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
    disjunction,
    equal,
    free_variables,
)
from accordant.prove.goals import Hypothesis


@dataclass(eq=False, slots=True)
class Rule:
    """That `body` holds for all `variables`; those that are `given` are bound outside of it.

    `text` is the body with a place for a term of each of `given`, `variables` and `witnesses`, in
    this order, and for each of the `atoms` of the `inner` rules. It `reads` functions of the state
    at some of these places.
    """

    given: tuple[Var, ...]
    variables: tuple[Var, ...]
    body: Term
    text: str = ""
    witnesses: list[Var] = field(default_factory=list)
    inner: list[Rule] = field(default_factory=list)
    reads: set[tuple[Symbol, tuple[int, ...]]] = field(default_factory=set)
    of_state: bool = False


class Signature:
    """The sorts and symbols of a model, as they are declared to the solver.

    The `total` relations that stand for functions (see `relational`) become functions again. That
    is equivalent where each has exactly one value. The other total relations are the `successors`
    of counters.
    """

    def __init__(
        self,
        symbols: Sequence[Symbol],
        total: Sequence[Symbol],
        members: Mapping[Sort, Sequence[Element]],
    ) -> None:
        self.members = members
        self.successors = [symbol for symbol in total if not symbol.mutable]
        graphs = [symbol for symbol in total if symbol.mutable]
        self.functions = {
            g: structs.replace(g, arguments=g.arguments[:-1], result=g.arguments[-1], unique=0)
            for g in graphs
        }
        self.orders = {s.arguments[0]: s for s in symbols if s.kind == "less"}
        others = (self.functions.get(s, s) for s in symbols if s not in self.orders.values())
        self.names = {symbol: f"f{number}" for number, symbol in enumerate(others)}
        self._sorts = {BOOL: "Bool", **dict.fromkeys(self.orders, "Real")}
        for sort in (*members, *(s for f in self.names for s in (*f.arguments, f.result))):
            self.sort(sort)
        self.rule = lru_cache(10_000)(self._whole)
        self.indexes = Indexes()  # of a model's rows: all rules share them

    @property
    def sorts(self) -> list[Sort]:
        """The sorts of the symbols, and of all formulas so far."""
        return [*self._sorts]

    def sort(self, sort: Sort) -> str:
        """Return the solver's name for a sort."""
        return self._sorts.setdefault(sort, f"S{len(self._sorts)}")

    def element(self, element: Element) -> str:
        """Return the solver's name for a member of an enum."""
        return f"{self.sort(element.sort)}_{self.members[element.sort].index(element)}"

    def says(self, hypothesis: Hypothesis) -> bool:
        """Whether the encoding implies a hypothesis: it is only about orders, or functionality."""
        if len(hypothesis.symbols) != 1:
            return False
        (symbol,) = hypothesis.symbols
        if symbol in self.functions:
            return hypothesis.name == f"unique {symbol.name}"
        return symbol in self.orders.values() and hypothesis.name in {
            f"{symbol.arguments[0]}: {law}" for law in ("irreflexive", "transitive", "total")
        }

    def declarations(self) -> Iterator[str]:
        """Yield the declarations of all sorts and symbols."""
        for sort, name in self._sorts.items():
            if sort in self.members:
                members = "".join(f"({self.element(one)})" for one in self.members[sort])
                yield f"(declare-datatype {name} ({members}))"
            elif sort != BOOL and sort not in self.orders:
                yield f"(declare-sort {name} 0)"
        for symbol, name in self.names.items():
            arguments = " ".join(map(self.sort, symbol.arguments))
            yield f"(declare-fun {name} ({arguments}) {self.sort(symbol.result)})"

    def _whole(self, formula: Term) -> Rule:
        """Return a formula in negation normal form as a rule without variables."""
        taken = {variable.name for variable in free_variables(formula)}
        apart = rename(formula, numbered("x", taken), {})
        functional = miniscope(transform(apart, self._as_function))
        return self._rule((), rename(functional, numbered("y", taken), {}))

    def _as_function(self, atom: Apply) -> Term:
        if atom.symbol not in self.functions:
            return atom
        return equal(atom.arguments[-1], Apply(self.functions[atom.symbol], atom.arguments[:-1]))

    def _rule(self, variables: tuple[Var, ...], body: Term) -> Rule:
        given = sorted(free_variables(body).difference(variables), key=lambda v: v.name)
        rule = Rule(tuple(given), variables, body)
        rule.text = self._text(body, rule)
        return rule

    def _text(self, term: Term, rule: Rule) -> str:
        def call(head: str, *parts: Term) -> str:
            return f"({head} {' '.join(self._text(p, rule) for p in parts)})" if parts else head

        match term:
            case Var(sort=sort):
                self.sort(sort)
                return f"{{{(*rule.given, *rule.variables, *rule.witnesses).index(term)}}}"
            case Truth(value=value):
                return "true" if value else "false"
            case Element():
                return self.element(term)
            case Apply(symbol=symbol, arguments=arguments):
                places: tuple[Term, ...] = (*rule.given, *rule.variables)
                rule.of_state |= symbol.mutable
                if symbol.mutable and symbol.result != BOOL and {*arguments} <= {*places}:
                    rule.reads.add((symbol, tuple(map(places.index, arguments))))
                return call(
                    "<" if symbol in self.orders.values() else self.names[symbol], *arguments
                )
            case Equal(left=left, right=right):
                return call("=", left, right)
            case Not(operand=Apply() | Equal() | Var() as atom):
                return call("not", atom)
            case And(operands=operands):
                return call("and", *operands)
            case Or(operands=operands):
                return call("or", *operands)
            case Quantified(kind="exists", variables=variables, body=body):
                rule.witnesses += variables
                return self._text(body, rule)
            case Quantified():
                rule.inner.append(self._rule(*_prenex(term)))
                return f"{{atoms[{len(rule.inner) - 1}]}}"
            case Not() | Implies() | Iff() | Ite():
                raise AssertionError("not in negation normal form")
            case Number() | Arithmetic() | AtMost() | Sum() | Operation() | Join():
                raise ValueError("rules have no arithmetic")
        assert_never(term)


def _prenex(term: Term) -> tuple[tuple[Var, ...], Term]:
    """Return the variables of a clause, and its literals; no variable is bound twice."""
    if isinstance(term, Quantified) and term.kind == "forall":
        variables, body = _prenex(term.body)
        return (*term.variables, *variables), body
    if isinstance(term, Or):
        parts = [_prenex(operand) for operand in term.operands]
        return sum((variables for variables, _ in parts), ()), disjunction(b for _, b in parts)
    return (), term
