"""Provenance lemmas, mined from the samples: what was sent or stored wherever a row exists.

An example is `sent Copied(v, n) from b to p implies sent Copy(v, n, _) from p to b`. It is too long
to be the cheapest explanation, but without it each lemma about a cause must be found again for each
effect (Zhang and others, Basilisk, 2025). Functional dependencies are mined too.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import product

from accordant.inference.atoms import entails
from accordant.inference.language import NEVER, Atom, Lemma, Part, byzantine_nodes, growing
from accordant.inference.sampling import Evidence
from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import VariableLayout, symbols_in
from accordant.model.sorts import OrderedSort
from accordant.model.term import (
    Apply,
    Equal,
    Implies,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    symbols_of,
)

type _Column = tuple[Symbol, int]


def origins(evidence: Evidence) -> Iterator[Lemma]:
    """Yield, for each kind of row and state of a node, the strongest causes in the samples."""
    model = evidence.model
    atoms = [a for a in evidence.atoms if not a.rigid and not byzantine_nodes(model, a.term)]
    outputs = {history.symbol for output in model.outputs for history in output.histories}
    ghosts = _symbols(model.ghosts.variables)
    monotone = growing(model) - outputs | ghosts
    causes = [atom for atom in atoms if any(row.symbol in monotone for row in _rows(atom.term))]
    causes = sorted((a for a in causes if a.neg_cost < NEVER), key=lambda atom: len(atom.formals))
    variables = (v for role in model.roles for v in role.variables)
    control = _symbols(v for v in variables if v.is_state)
    states = [a for a in atoms if a.kind == "atom" and control & symbols_of(a.term)]
    zeros = {Apply(d.zero, ()) for d in model.sorts_of(OrderedSort)}
    for atom in atoms:
        if atom.kind == "atom" and not bound_variables(atom.term):
            yield from _Effect(evidence, _whole(atom)).lemmas(causes)
            for state in states:
                if _holder(state) == _holder(atom) and len(atom.formals) > len(state.formals):
                    yield from _Effect(evidence, _whole(atom), _whole(state)).lemmas(causes)
            if symbols_of(atom.term) <= ghosts and atom.neg_cost < NEVER:
                yield from filter(evidence.allows, _one_value(atom, evidence.atoms))
        elif isinstance(atom.term, Equal) and atom.term.right in zeros:
            yield from _Effect(evidence, _whole(atom, False)).lemmas(causes)


def _one_value(atom: Atom, atoms: Sequence[Atom]) -> Iterator[Lemma]:
    """Yield that the last column of a relation is a function of the others."""
    sorts, last = [formal.sort for formal in atom.formals], len(atom.formals) - 1
    if last > 0 and isinstance(atom.term, Apply) and not atom.term.symbol.unique:
        for equal in (a for a in atoms if a.kind == "equal" and a.formals[0].sort == sorts[last]):
            other = Part(atom, (*range(last), last + 1), True)
            parts = (Part(equal, (last, last + 1), False), _whole(atom), other)
            yield Lemma.numbered([*sorts, sorts[last]], parts)


class _Effect:
    """A literal, perhaps in a `state` of its node. Further variables name that node's values."""

    def __init__(self, evidence: Evidence, effect: Part, *state: Part) -> None:
        self._allows, self._effect, self._state = evidence.allows, effect, state
        formals = effect.atom.formals
        values = [
            atom
            for atom in evidence.atoms
            if atom.kind == "value"
            and _holder(atom) == _holder(effect.atom)
            and atom.formals[:-1] == formals[: len(atom.formals) - 1]
        ]
        self._values = {
            number: Part(atom, (*range(len(atom.formals) - 1), number), True)
            for number, atom in enumerate(values, len(formals))
        }
        self._sorts = [formal.sort for formal in (*formals, *(a.formals[-1] for a in values))]
        self._never: set[tuple[_Column, int]] = set()

    def lemmas(self, causes: Sequence[Atom]) -> Iterator[Lemma]:
        """Yield the lemmas for some `causes`, which are sorted by their number of variables."""
        if self._allows(self._lemma(self._effect, *self._state)):
            return  # an effect that is never seen implies everything
        own = self._term(self._effect)
        found = {part: self._term(part) for atom in causes for part in self._always(atom)}
        weaker = [part for part, term in found.items() if entails(own, term)]
        weaker.sort(key=lambda part: (len(part.row), -len(_rows(part.atom.term))))
        for cause in _maximal({p: term for p, term in found.items() if p not in weaker}):
            if self._state and not self._needs_state(cause):
                continue
            used = {i for part in self._with_values(*self._state, cause) for i in part.row}
            effects = [Part(p.atom, p.row, True) for p in weaker if used <= {*p.row, *self._values}]
            lemmas = (self._lemma(one, *self._state, cause) for one in (*effects, self._effect))
            yield next(filter(self._allows, lemmas))

    def _needs_state(self, cause: Part) -> bool:
        """Whether a cause mentions the whole row, and holds only in this state."""
        whole = {*self._effect.row[1:]} <= {*cause.row}
        return whole and not self._allows(self._lemma(self._effect, cause))

    def _always(self, atom: Atom) -> Iterator[Part]:
        """Yield, negated, each application of an atom that the effect implies in the samples."""
        rows = _rows(atom.term)
        columns = [
            [(a.symbol, i) for a in rows for i, x in enumerate(a.arguments) if x == formal]
            for formal in atom.formals
        ]
        choices = [
            [
                number
                for number, sort in enumerate(self._sorts)
                if sort == formal.sort and not all((c, number) in self._never for c in some)
            ]
            for formal, some in zip(atom.formals, columns, strict=True)
        ]
        general = all(isinstance(x, Var | Apply) for applied in rows for x in applied.arguments)
        for row in product(*choices):
            cause = Part(atom, row, False)
            if self._allows(self._lemma(self._effect, *self._state, cause)):
                yield cause
            elif len(row) == 1 and atom.kind == "atom" and general:
                self._never.update((column, row[0]) for column in columns[0])

    def _lemma(self, *parts: Part) -> Lemma:
        return Lemma.numbered(self._sorts, self._with_values(*parts))

    def _with_values(self, *parts: Part) -> list[Part]:
        return [*parts, *(value for i, value in self._values.items() if i in parts[-1].row)]

    def _term(self, part: Part) -> Term:
        return part.atom.at([Var(f"v{i}", self._sorts[i]) for i in part.row])


def _maximal(causes: Mapping[Part, Term]) -> Iterator[Part]:
    """Yield the maximal causes, by entailment and by the variables that they mention."""
    informative = {part: term for part, term in causes.items() if _is_specific(part.atom)}
    for cause, term in informative.items():
        kind, named = cause.atom.kind, {*cause.row}
        if len(named) < max(len(cause.row), 1 + (kind == "atom")):
            continue
        if any(named < {*other.row} for other in informative if other.atom.kind == kind):
            continue
        if not any(
            entails(other, term) and not entails(term, other) for other in informative.values()
        ):
            yield cause


def _is_specific(atom: Atom) -> bool:
    """Whether an atom names all columns of a row, or half for a message or a quorum."""
    rows, bound = _rows(atom.term), {*bound_variables(atom.term)}
    hidden = max(len(bound.intersection(applied.arguments)) for applied in rows)
    if atom.kind != "atom":
        return hidden - 1 <= len(atom.formals)
    return hidden <= len(atom.formals) * rows[0].symbol.is_history


def _rows(term: Term) -> list[Apply]:
    """Return the rows of which a formula says that one is there, or one for each of a quorum."""
    match term:
        case Apply(symbol=symbol, arguments=row):
            nested = any(inner.mutable for x in row for inner in symbols_of(x))
            return [term] if symbol.mutable and not nested else []
        case Or(operands=cases):
            found = [*map(_rows, cases)]
            return [atom for some in found for atom in some] if all(found) else []
        case Quantified(kind="exists", body=Quantified(body=Implies(right=body)) | body):
            return _rows(body)
        case _:
            return []


def _whole(atom: Atom, truth: bool = True) -> Part:
    return Part(atom, tuple(range(len(atom.formals))), truth)


def _symbols(variables: Iterable[VariableLayout]) -> set[Symbol]:
    return {symbol for variable in variables for symbol in symbols_in(variable.stored)}


def _holder(atom: Atom) -> set[str]:
    """Return the roles whose state an atom reads, and the kinds of its other mutable symbols."""
    return {symbol.holder or symbol.kind for symbol in symbols_of(atom.term) if symbol.mutable}
