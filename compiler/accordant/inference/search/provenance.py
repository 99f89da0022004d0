"""Where things come from: what was sent or noted wherever a row is there, said in full.

`sent Copied(v, n) from b to p implies sent Copy(v, n, _) from p to b`. Such a lemma is long, so it
is hardly ever the cheapest explanation of a state. But without it, all that is true of a cause has
to be found again of each of its effects (Zhang and others, Basilisk, 2025). So these are read off
the samples before the search, and so is which sets of rows are maps.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import TypeAlias

from accordant.inference.atoms.atom import NEVER, Word, growing, liars
from accordant.inference.atoms.entailment import entails
from accordant.inference.lemma import Lemma, Part
from accordant.inference.sampling.evidence import Evidence
from accordant.model.layout import VariableLayout, symbols_in
from accordant.model.sorts import OrderedSort
from accordant.model.substitute import bound_variables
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

_Column: TypeAlias = tuple[Symbol, int]


def origins(evidence: Evidence) -> Iterator[Lemma]:
    """Yield for each kind of row, and each state of a node, the most that is always beside it."""
    model = evidence.model
    words = [w for w in evidence.words if not w.rigid and not liars(model, w.term)]
    outputs = {history.symbol for output in model.outputs for history in output.histories}
    ghosts = _symbols(model.ghosts.variables)
    lasting = growing(model) - outputs | ghosts
    causes = [word for word in words if any(a.symbol in lasting for a in _atoms(word.term))]
    causes = sorted((w for w in causes if w.denied < NEVER), key=lambda word: len(word.formals))
    variables = (v for role in model.roles for v in role.variables)
    control = _symbols(v for v in variables if v.kind == "control" and v.name != "phase")
    states = [w for w in words if w.kind == "atom" and control & symbols_of(w.term)]
    zeros = {Apply(d.zero, ()) for d in model.sorts_of(OrderedSort)}
    for word in words:
        if word.kind == "atom" and not bound_variables(word.term):
            yield from _Effect(evidence, _whole(word)).lemmas(causes)
            for state in states:
                if _holder(state) == _holder(word) and len(word.formals) > len(state.formals):
                    yield from _Effect(evidence, _whole(word), _whole(state)).lemmas(causes)
            if symbols_of(word.term) <= ghosts and word.denied < NEVER:
                yield from filter(evidence.allows, _one_value(word, evidence.words))
        elif isinstance(word.term, Equal) and word.term.right in zeros:
            yield from _Effect(evidence, _whole(word, False)).lemmas(causes)


def _one_value(word: Word, words: Sequence[Word]) -> Iterator[Lemma]:
    """Yield that the last place of a row follows from the others."""
    sorts, last = [formal.sort for formal in word.formals], len(word.formals) - 1
    if last > 0 and isinstance(word.term, Apply) and not word.term.symbol.unique:
        for equal in (w for w in words if w.kind == "equal" and w.formals[0].sort == sorts[last]):
            other = Part(word, (*range(last), last + 1), True)
            parts = (Part(equal, (last, last + 1), False), _whole(word), other)
            yield Lemma.numbered([*sorts, sorts[last]], parts)


class _Effect:
    """Something that is so of some elements, perhaps in a `state` of their node.

    Further variables stand for the other values of that node.
    """

    def __init__(self, evidence: Evidence, effect: Part, *state: Part) -> None:
        self._allows, self._effect, self._state = evidence.allows, effect, state
        formals = effect.word.formals
        values = [
            word
            for word in evidence.words
            if word.kind == "value"
            and _holder(word) == _holder(effect.word)
            and word.formals[:-1] == formals[: len(word.formals) - 1]
        ]
        self._values = {
            number: Part(word, (*range(len(word.formals) - 1), number), True)
            for number, word in enumerate(values, len(formals))
        }
        self._sorts = [formal.sort for formal in (*formals, *(w.formals[-1] for w in values))]
        self._never: set[tuple[_Column, int]] = set()

    def lemmas(self, causes: Sequence[Word]) -> Iterator[Lemma]:
        """Yield what follows of some `causes`, which have those with few places first."""
        if self._allows(self._lemma(self._effect, *self._state)):
            return  # of what is never seen all is true
        own = self._term(self._effect)
        found = {part: self._term(part) for word in causes for part in self._always(word)}
        vaguer = [part for part, term in found.items() if entails(own, term)]
        vaguer.sort(key=lambda part: (len(part.row), -len(_atoms(part.word.term))))
        for cause in _fullest({p: term for p, term in found.items() if p not in vaguer}):
            if self._state and not self._needs_state(cause):
                continue
            used = {i for part in self._with_values(*self._state, cause) for i in part.row}
            effects = [Part(p.word, p.row, True) for p in vaguer if used <= {*p.row, *self._values}]
            lemmas = (self._lemma(one, *self._state, cause) for one in (*effects, self._effect))
            yield next(filter(self._allows, lemmas))

    def _needs_state(self, cause: Part) -> bool:
        """Whether a cause says something of the whole row that is not so in every state."""
        whole = {*self._effect.row[1:]} <= {*cause.row}
        return whole and not self._allows(self._lemma(self._effect, cause))

    def _always(self, word: Word) -> Iterator[Part]:
        """Yield that a word does not hold, for all variables of which it always does."""
        atoms = _atoms(word.term)
        columns = [
            [(a.symbol, i) for a in atoms for i, x in enumerate(a.arguments) if x == formal]
            for formal in word.formals
        ]
        choices = [
            [
                number
                for number, sort in enumerate(self._sorts)
                if sort == formal.sort and not all((c, number) in self._never for c in some)
            ]
            for formal, some in zip(word.formals, columns, strict=True)
        ]
        general = all(isinstance(x, Var | Apply) for atom in atoms for x in atom.arguments)
        for row in product(*choices):
            cause = Part(word, row, False)
            if self._allows(self._lemma(self._effect, *self._state, cause)):
                yield cause
            elif len(row) == 1 and word.kind == "atom" and general:
                self._never.update((column, row[0]) for column in columns[0])

    def _lemma(self, *parts: Part) -> Lemma:
        return Lemma.numbered(self._sorts, self._with_values(*parts))

    def _with_values(self, *parts: Part) -> list[Part]:
        return [*parts, *(value for i, value in self._values.items() if i in parts[-1].row)]

    def _term(self, part: Part) -> Term:
        return part.word.at([Var(f"v{i}", self._sorts[i]) for i in part.row])


def _fullest(causes: Mapping[Part, Term]) -> Iterator[Part]:
    """Yield the causes than which no other says more, or speaks of more variables."""
    telling = {part: term for part, term in causes.items() if _says_enough(part.word)}
    for cause, term in telling.items():
        kind, named = cause.word.kind, {*cause.row}
        if len(named) < max(len(cause.row), 1 + (kind == "atom")):
            continue
        if any(named < {*other.row} for other in telling if other.word.kind == kind):
            continue
        if not any(entails(other, term) and not entails(term, other) for other in telling.values()):
            yield cause


def _says_enough(word: Word) -> bool:
    """Whether a word names all of a row; or half, if it is of a message or of a quorum."""
    atoms, bound = _atoms(word.term), {*bound_variables(word.term)}
    hidden = max(len(bound.intersection(atom.arguments)) for atom in atoms)
    if word.kind != "atom":
        return hidden - 1 <= len(word.formals)
    return hidden <= len(word.formals) * atoms[0].symbol.is_history


def _atoms(term: Term) -> list[Apply]:
    """Return the rows of which a formula says that one is there, or one for each of a quorum."""
    match term:
        case Apply(symbol=symbol, arguments=row):
            nested = any(inner.mutable for x in row for inner in symbols_of(x))
            return [term] if symbol.mutable and not nested else []
        case Or(operands=cases):
            found = [*map(_atoms, cases)]
            return [atom for some in found for atom in some] if all(found) else []
        case Quantified(kind="exists", body=Quantified(body=Implies(right=body)) | body):
            return _atoms(body)
        case _:
            return []


def _whole(word: Word, truth: bool = True) -> Part:
    return Part(word, tuple(range(len(word.formals))), truth)


def _symbols(variables: Iterable[VariableLayout]) -> set[Symbol]:
    return {symbol for variable in variables for symbol in symbols_in(variable.stored)}


def _holder(word: Word) -> set[str]:
    """Return the role whose state a word speaks of."""
    return {symbol.holder or symbol.kind for symbol in symbols_of(word.term) if symbol.mutable}
