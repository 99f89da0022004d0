"""Clausifies formulas and chooses their triggers, for proofs by E-matching alone.

Z3 instantiates quantifiers in two ways. *E-matching* uses terms that already occur; it is cheap,
and ends soon, with or without a proof. *Model-based* instantiation looks for terms that falsify a
candidate model; it misses nothing, but may not terminate. Most obligations need only E-matching,
given good triggers. Z3's own are often poor: it handles nested quantifiers badly, and "any two
majorities meet" or "two terms are comparable" has no atom to match.

So a formula is converted to clauses, and each clause gets its triggers: sets of atoms in which all
its variables occur. Each sort also gets a predicate `noticed`. It is asserted of the obligation's
constants and of all Skolem terms, and is the trigger for a variable that no other atom can match.

Why it is sound. Skolemization, and Tseitin's atoms for parts of long disjunctions, preserve
satisfiability. `noticed` can be read as true of everything, and triggers only leave instances out.

There are two forms, and each proves obligations that the other does not:

- `forward`: a clause's triggers are the atoms that it assumes;
- `both ways`: each atom that it concludes is a trigger too.

Needed by tests/survey/tendermint.accord.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, assert_never

import z3

from accordant.deadline import Deadline
from accordant.model.formulas.forms import instantiate, one_point
from accordant.model.term import (
    BOOL,
    INT,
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
    disjunction,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.prove.encoding.translate import Translator

Form = Literal["forward", "both ways"]

_CLAUSES = 24  # a disjunction that would make more clauses than this is taken apart


def noticed(term: Term) -> Term:
    """Return the atom that `term` is noticed."""
    return Apply(Symbol(f"noticed {term.sort}", (term.sort,), BOOL, False), (term,))


@dataclass(frozen=True, slots=True)
class _Clause:
    variables: tuple[Var, ...]
    literals: tuple[Term, ...]


class Matching:
    """Translates formulas in negation normal form for a solver that only matches."""

    def __init__(
        self,
        translator: Translator,
        members: Mapping[Sort, Sequence[Element]],
        orders: frozenset[Symbol],
        weight: int = 1,
    ) -> None:
        """`orders`: the relations `<`. Their axioms decide them.

        `weight`: for how many generations of terms an instance counts that has a new witness.
        """
        self._weight = weight
        self.translator = translator
        self._members = members
        self._orders = orders
        self._label = ""
        self._made = 0  # functions and atoms that are new
        self._witnesses: set[Symbol] = set()

    def formula(self, term: Term, form: Form, label: str, deadline: Deadline | None = None) -> Any:
        """Return what Z3 is given for a formula. `label` makes its new names unique.

        Raises `OutOfTime` at the deadline: a step with nested loops can have minutes of clauses.
        """
        self._label, self._made = label, 0
        clauses = []
        for clause in self._clauses(term):
            if deadline is not None:
                deadline.check()
            clauses.append(self._patterned(clause, form == "forward"))
        return z3.And(clauses, self.translator.context)  # of none as well, for what is true anyway

    def constant(self, variable: Var) -> Any | None:
        """Return the formula that a constant is noticed, or None for one of a finite sort."""
        return self.translator.term(noticed(variable)) if self._open(variable) else None

    def _open(self, variable: Var) -> bool:
        return variable.sort != BOOL and variable.sort not in self._members

    # --- clauses ------------------------------------------------------------------------

    def _clauses(self, term: Term) -> Iterator[_Clause]:
        """Yield clauses that are equisatisfiable with a formula."""
        for clause in self._distributed(term):
            body = disjunction(clause.literals)
            solved = one_point(True, clause.variables, body)
            while solved != body:
                body, solved = solved, one_point(True, clause.variables, solved)
            if not (isinstance(body, Truth) and body.value):
                literals = body.operands if isinstance(body, Or) else (body,)
                yield _Clause(clause.variables, literals)

    def _distributed(self, term: Term) -> list[_Clause]:
        match term:
            case And(operands=operands):
                return [clause for operand in operands for clause in self._distributed(operand)]
            case Or(operands=operands):
                parts = [self._distributed(operand) for operand in operands]
                defined: list[_Clause] = []
                while math.prod(len(part) for part in parts) > _CLAUSES:
                    index = max(range(len(parts)), key=lambda i: len(parts[i]))
                    name = self._name(operands[index])
                    defined += [
                        _Clause(clause.variables, (Not(name), *clause.literals))
                        for clause in parts[index]
                    ]
                    parts[index] = [_Clause((), (name,))]
                return defined + [
                    _Clause(
                        tuple(v for clause in choice for v in clause.variables),
                        tuple(literal for clause in choice for literal in clause.literals),
                    )
                    for choice in itertools.product(*parts)
                ]
            case Quantified(kind="forall", variables=variables, body=body):
                return [
                    _Clause((*variables, *clause.variables), clause.literals)
                    for clause in self._distributed(body)
                ]
            case Quantified(variables=variables, body=body):
                named = self._named(variables, sorted(free_variables(term), key=lambda v: v.name))
                known = [noticed(variable) for variable in variables if self._open(variable)]
                return self._distributed(instantiate(conjunction([*known, body]), named))
            case _:
                return [_Clause((), (term,))]

    def _name(self, part: Term) -> Apply:
        """Return a new atom that stands for a part of a formula."""
        self._made += 1
        free = sorted(free_variables(part), key=lambda v: v.name)
        sorts = tuple(variable.sort for variable in free)
        return Apply(Symbol(f"part {self._label} {self._made}", sorts, BOOL, False), tuple(free))

    def _named(self, variables: Sequence[Var], free: Sequence[Var]) -> dict[Var, Term]:
        """Return a Skolem function of `free` for each existential variable."""
        sorts = tuple(variable.sort for variable in free)
        named: dict[Var, Term] = {}
        for variable in variables:
            self._made += 1
            symbol = Symbol(f"found {self._label} {self._made}", sorts, variable.sort, False)
            self._witnesses.add(symbol)
            named[variable] = Apply(symbol, tuple(free))
        return named

    # --- patterns -----------------------------------------------------------------------

    def _patterned(self, clause: _Clause, forward: bool) -> Any:
        body = disjunction(clause.literals)
        free = free_variables(body)
        variables = [v for v in clause.variables if v in free]
        if not variables:
            return self.translator.term(body)
        patterns = {frozenset(atoms): None for atoms in self._covers(clause, variables, forward)}
        weight = 1 if self._weight == 1 or not self._is_witnessing(clause) else self._weight
        ordered = [sorted(atoms, key=repr) for atoms in patterns]
        return self.translator.clause(variables, body, ordered, weight)

    def _is_witnessing(self, clause: _Clause) -> bool:
        """Whether a clause has a witness other than a position in a list."""
        symbols = frozenset[Symbol]().union(*map(symbols_of, clause.literals))
        return any(symbol.result != INT for symbol in symbols & self._witnesses)

    def _covers(
        self, clause: _Clause, variables: Sequence[Var], forward: bool
    ) -> Iterator[list[Term]]:
        """Yield sets of atoms in which all variables occur."""
        assumed: dict[Apply, frozenset[Var]] = {}
        starts: dict[Apply, frozenset[Var]] = {}
        wanted = frozenset(variables)
        for literal in clause.literals:
            for atom, positive in _atoms(literal, True):
                if not is_pattern(atom):
                    continue
                found = free_variables(atom) & wanted
                if found and not positive:
                    assumed[atom] = found
                elif found and atom.symbol not in self._orders and _is_flat(atom):
                    starts[atom] = found
        # A comparison of integers can't be matched, but the values of functions in it can.
        values = {
            value: found
            for literal in clause.literals
            for value in (*self._observed(literal), *_integer_values(literal))
            if (found := free_variables(value) & wanted)
        }
        missing = wanted.difference(*assumed.values())
        if forward and missing:
            starts = {a: found for a, found in starts.items() if a.symbol.kind == "observer"}
            observed = {value for literal in clause.literals for value in self._observed(literal)}
            starts = {
                start: found
                for start, found in (starts | values).items()
                if found & missing or (start in values and start not in observed)
            }
            forward = False
        elif not forward:
            starts |= values
        assumed |= values
        for start in (None, *(() if forward else starts)):
            chosen: list[Term] = []
            left = set(wanted)
            if start is not None:
                chosen.append(start)
                left -= starts[start]
            while left and assumed:
                best = max(
                    assumed, key=lambda a: (len(assumed[a] & left), a.symbol not in self._orders)
                )
                if not assumed[best] & left:
                    break
                chosen.append(best)
                left -= assumed[best]
            yield [*chosen, *(noticed(v) for v in sorted(left, key=lambda v: v.name))]

    def _observed(self, term: Term, argument: bool = False) -> Iterator[Apply]:
        """Yield the lists and maps that are read, and then what is read of them.

        A constructed value or a witness does not occur before the clause is instantiated.
        """
        if isinstance(term, Quantified):
            return
        kind = term.symbol.kind if isinstance(term, Apply) else None
        for child in children(term):
            yield from self._observed(child, kind in ("observer", "constructor"))
        wanted = kind == "observer" or (argument and kind != "constructor")
        if wanted and isinstance(term, Apply) and term.sort != BOOL and is_pattern(term):
            yield from (term,) if self._witnesses.isdisjoint(symbols_of(term)) else ()


def _is_flat(atom: Apply) -> bool:
    return not any(isinstance(term, Apply) and term.arguments for term in atom.arguments)


def is_pattern(atom: Term) -> bool:
    """Whether it has no arithmetic or formula inside, which Z3 can't match."""
    return all(isinstance(t, Apply | Var | Element | Truth | Number) for t in subterms(atom))


def _integer_values(term: Term) -> Iterator[Apply]:
    """Yield the applications of integer-valued functions outside of quantifiers."""
    if isinstance(term, Apply) and term.symbol.kind == "observer" and term.sort == INT:
        return  # see `Matching._observed`
    if isinstance(term, Apply) and term.sort == INT and is_pattern(term):
        yield term
    elif not isinstance(term, Quantified):
        for child in children(term):
            yield from _integer_values(child)


def _atoms(literal: Term, positive: bool) -> Iterator[tuple[Apply, bool]]:
    """Yield the atoms outside of quantifiers, and whether each is concluded."""
    match literal:
        case Not(operand=operand):
            yield from _atoms(operand, not positive)
        case And(operands=operands) | Or(operands=operands):
            for operand in operands:
                yield from _atoms(operand, positive)
        case Apply():
            yield literal, positive
        case Var() | Truth() | Element() | Equal() | Implies() | Iff() | Ite() | Quantified():
            return
        case Number() | Arithmetic() | AtMost() | Sum() | Operation() | Join():
            return
        case _:
            assert_never(literal)
