"""Merging lemmas with the same first premise, such as one message, into one formula.

Of `sent M(a, _) implies p` and `sent M(_, b) from n implies q` this makes
`sent M(a, b) from n implies p and q`. Each place of the row gets one variable for all of them.
"""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from math import inf

from accordant.inference.language import Lemma, needs_witness, occurrences, witnessed
from accordant.inference.printing.implications import Implication, as_implication
from accordant.model.formulas.forms import instantiate
from accordant.model.term import (
    INT,
    Apply,
    Operation,
    Or,
    Quantified,
    Term,
    Var,
    disjunction,
    exists,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.modelcheck.circuits import counted

_MOST = 6
"""The most lemmas in one formula."""


@dataclass(frozen=True, slots=True)
class Meaning:
    """`given` implies all `clauses`, which come from the `lemmas`."""

    given: tuple[Term, ...]
    clauses: tuple[Implication, ...]
    lemmas: tuple[Lemma, ...]

    @property
    def terms(self) -> list[Term]:
        """Its formulas from left to right."""
        return [*self.given, *(t for one in self.clauses for t in (*one.given, *one.then))]


def meanings(lemmas: Iterable[Lemma], premises: float = inf) -> list[Meaning]:
    """Return formulas equivalent to some lemmas. One with more `premises` stays alone."""
    groups: list[dict[Lemma, Implication]] = []
    last: dict[Hashable, dict[Lemma, Implication]] = {}
    for lemma in lemmas:
        plain = _by_places(as_implication(lemma))
        subject = lemma if len(plain.given) > premises else _subject(plain)
        if subject not in last or len(last[subject]) == _MOST:
            last[subject] = {}
            groups.append(last[subject])
        last[subject][lemma] = plain
    return [*map(_together, groups)]


def _subject(plain: Implication) -> Hashable:
    """Return the key by which implications are merged.

    The prover uses all of an invariant or none, and witnesses slow it down. So provenance lemmas
    are kept apart from universal ones, and other existential lemmas stay alone.
    """
    origin = needs_witness(plain.formula, False)
    if not plain.given or (origin and not _is_origin(plain)):
        return plain
    first, *rest = plain.given
    in_row = free_variables(first) if _cases(first) else ()
    if any(_needs_guard(v) and v not in in_row for v in plain.variables):
        return plain  # in a conjunction with others the variable would not be guarded
    if any(isinstance(part, Operation) for term in rest for part in subterms(term)):
        return origin, plain.given  # it may guard a variable too
    if not any(s.mutable for s in symbols_of(first)):
        return origin, plain.given
    fixed = ((a.symbol, *(x if _is_fixed(x) else None for x in a.arguments)) for a in _cases(first))
    return origin, tuple(fixed) or first


def _needs_guard(variable: Var) -> bool:
    """Whether a variable is an integer, a list or a map; such sorts are named after their types."""
    return variable.sort == INT or variable.sort.name.startswith(("list ", "map ", "nested "))


def _is_origin(plain: Implication) -> bool:
    """Whether its only witnesses are the fields of rows that are left open."""

    def is_row(term: Term) -> bool:
        if isinstance(term, Quantified):
            return term.kind == "exists" and is_row(term.body)
        return all(map(is_row, term.operands)) if isinstance(term, Or) else type(term) is Apply

    return not any(needs_witness(term, True) for term in plain.given) and all(
        is_row(term) or not needs_witness(term, False) for term in plain.then
    )


def _together(group: dict[Lemma, Implication]) -> Meaning:
    plains = sorted(group.values(), key=lambda plain: len(plain.given))
    given = plains[0].given
    if any(plain.given != given for plain in plains):
        given = (_widest([plain.given[0] for plain in plains]),)
    clauses = (Implication((), plain.given[len(given) :], plain.then) for plain in plains)
    return Meaning(given, tuple(dict.fromkeys(clauses)), tuple(group))


def _widest(rows: Sequence[Term]) -> Term:
    """Return a row that has a variable wherever one of some rows has."""
    named = frozenset[Var]().union(*map(free_variables, rows))
    cases = []
    for atoms in zip(*map(_cases, rows), strict=True):
        places = zip(*(atom.arguments for atom in atoms), strict=True)
        row = tuple(max(place, key=named.__contains__) for place in places)
        hidden = [x for x in row if isinstance(x, Var) and x not in named]
        cases.append(exists(hidden, Apply(atoms[0].symbol, row)))
    return disjunction(cases) if cases else rows[0]


def _by_places(plain: Implication) -> Implication:
    """Name the variables of the first row by their places in it, and the others in turn."""
    row = next((atom.arguments for term in plain.given[:1] for atom in _cases(term)), ())
    names = {v: Var(f"place {row.index(v)}", v.sort) for v in plain.variables if v in row}
    others = [v for v in plain.variables if v not in names]
    for variable, number in zip(others, counted(v.sort for v in others), strict=True):
        names[variable] = Var(f"{variable.sort} {number}", variable.sort)
    given, then = (tuple(instantiate(t, names) for t in part) for part in (plain.given, plain.then))
    return Implication(tuple(names.values()), given, then)


def _cases(term: Term) -> list[Apply]:
    """Return the rows of which a formula says that one is there, if no two places are tied."""
    found = []
    for case in term.operands if isinstance(term, Or) else (term,):
        _, atom = witnessed(case)
        if not isinstance(atom, Apply) or not atom.symbol.mutable:
            return []
        loose = [x for x in atom.arguments if not _is_fixed(x)]
        if loose != [*dict.fromkeys(occurrences(atom))]:
            return []
        if not free_variables(term) <= {*loose}:
            return []
        found.append(atom)
    return found


def _is_fixed(term: Term) -> bool:
    return not free_variables(term)
