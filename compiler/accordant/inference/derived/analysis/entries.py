"""Sets and maps that are one value in a step or a late call, but entries in a local or an answer.

A literal ties the two forms together: `forall k: local(k) = value[k]`. No equation says so, and
therefore `literals.solved` cannot replace one by the other.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from accordant.inference.derived.analysis.literals import applications, canonical
from accordant.model.formulas.forms import instantiate, rebuild
from accordant.model.formulas.operations import contains, empty, entry
from accordant.model.term import (
    TRUE,
    Apply,
    Equal,
    Iff,
    Ite,
    Join,
    Operation,
    Quantified,
    Term,
    Var,
    children,
    free_variables,
    subterms,
)


@dataclass(frozen=True, slots=True)
class Entries:
    """For all `keys`, the entry `stored` in the state is the one that is `read` from a `value`."""

    keys: tuple[Var, ...]
    stored: Apply
    read: Term
    value: Var

    def in_state(self, term: Term) -> Term:
        """Return a term that reads the state wherever it read an entry of the value."""
        return canonical(self._replaced(term, self.read, self.stored))

    def in_value(self, term: Term) -> Term:
        """Return a term that reads the value wherever it read an entry of the state."""
        return canonical(self._replaced(term, self.stored, self.read))

    def _replaced(self, term: Term, old: Term, new: Term) -> Term:
        term = rebuild(term, lambda child: self._replaced(child, old, new))
        keys = {
            key: given
            for key, given in zip(children(old), children(term), strict=False)
            if isinstance(key, Var) and key in self.keys and key.sort == given.sort
        }
        return instantiate(new, keys) if instantiate(old, keys) == term else term


def entries_in(literals: Iterable[Term]) -> Iterator[Entries]:
    """Yield what some literals say of all entries of a set or map that is a variable."""
    for literal in literals:
        match literal:
            case Quantified(kind="forall", variables=keys, body=Iff() | Equal() as body):
                for stored, read in (children(body), children(body)[::-1]):
                    is_stored = isinstance(stored, Apply) and stored.symbol.mutable
                    if is_stored and (value := _collection(read, keys)) is not None:
                        assert isinstance(stored, Apply)
                        yield Entries(keys, stored, read, value)
            case _:
                pass


def _collection(read: Term, keys: Collection[Var]) -> Var | None:
    """Return the variable of which a term reads the entry for some keys, if it does that."""
    if isinstance(read, Apply | Operation) and not applications([read]):
        others = free_variables(read).difference(keys)
        if len(others) == 1 and {*others, *keys} <= {*children(read)}:
            return next(iter(others))
    return None


def packed_set(term: Term, name: str) -> Entries | None:
    """Return a variable for a term that packs the elements of a set into one value, if it does."""
    match term:
        case Join(variables=keys, body=Ite(condition=Apply() as stored) as body):
            if body == Ite(stored, entry(term.sort, keys), empty(term.sort)):
                value = Var(name, term.sort)
                return Entries(keys, stored, contains(value, keys), value)
        case _:
            pass
    return None


def without_values(premises: Sequence[Term], conclusion: Term) -> tuple[Sequence[Term], Term]:
    """Return an implication that speaks of the state in place of sets and maps that copy it.

    A premise about nothing but such a value says that it has a normal form, and is left out.
    """
    ties = [*entries_in(premises)]
    for value in dict.fromkeys(tie.value for tie in ties):
        own = [tie for tie in ties if tie.value == value]
        premises = [
            premise
            for premise in premises
            if not _is_about_only(value, premise)
            or value not in free_variables(_in_state(own, premise))
        ]
        *given, said = (_in_state(own, term) for term in (*premises, conclusion))
        if all(value not in free_variables(term) for term in (*given, said)):
            premises = [premise for premise in given if premise != TRUE]
            conclusion = said
    return _without_unused_maps(premises, conclusion), conclusion


def _without_unused_maps(premises: Sequence[Term], conclusion: Term) -> list[Term]:
    """Return the premises without those that only give the entries of a map that nothing reads."""
    universal = [one for one in premises if _is_universal(one)]
    maps = {
        part.arguments[0]
        for premise in universal
        for part in subterms(premise)
        if isinstance(part, Operation) and part.operator == "get"
    }
    others = (one for one in (*premises, conclusion) if one not in universal)
    unused = maps.difference(free_variables(conclusion), *map(free_variables, others))
    return [one for one in premises if unused.isdisjoint(free_variables(one))]


def _is_universal(premise: Term) -> bool:
    return isinstance(premise, Quantified) and premise.kind == "forall"


def _in_state(ties: Iterable[Entries], term: Term) -> Term:
    for tie in ties:
        term = tie.in_state(term)
    return term


def _is_about_only(value: Var, premise: Term) -> bool:
    is_alone = free_variables(premise) == {value} and not applications([premise])
    return is_alone and _is_universal(premise)
