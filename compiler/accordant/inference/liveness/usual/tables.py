"""Tables with a function for each column, in which form steps are guessed, and the way back."""

from collections.abc import Collection, Iterator, Sequence

from accordant.model.clocks import rounded
from accordant.model.formulas.forms import numbered, rebuild, replace
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.layout import Flat, Product, Stored, StoredMap, StoredOption, Variant, leaves
from accordant.model.system import Model
from accordant.model.term import (
    TRUE,
    And,
    Apply,
    AtMost,
    Equal,
    Not,
    Operation,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    subterms,
)
from accordant.prove.light import Columns


class Tables:
    """The options and tables of a model. `relation_of` has the table of each column."""

    def __init__(self, model: Model) -> None:
        self.columns = Columns(model, every=True)
        tables = self.columns.tables
        self.relation_of = {one: whole for whole in tables for one in tables[whole].columns}
        self._keys_of = {table.has: whole for whole, table in tables.items()}
        self._new = numbered("column ")

    def guarded(self, formula: Term) -> Term:
        """Return that the rows which a formula reads exist, and that it holds."""
        rows = (
            Apply(self.columns.tables[self.relation_of[read.symbol]].has, read.arguments)
            for read in self._reads(formula, ())
            if free_variables(read) <= free_variables(formula)
        )
        return conjunction((*rows, formula))

    def relational(self, term: Term, kept: Collection[Symbol] = ()) -> Term:
        """Return a guarded formula in the model's own symbols, but for those that are `kept`."""
        if (read := self._first_read(term, kept)) is not None:
            return self._looked_up(term, read, kept)
        if isinstance(term, And):
            return self._by_rows(term.operands, kept)
        if isinstance(term, Apply) and term.symbol in self._keys_of and term.symbol not in kept:
            relation = self._keys_of[term.symbol]
            content = self._content(relation)
            return exists(content, Apply(relation, (*term.arguments, *content)))
        return rebuild(term, lambda part: self.relational(part, kept))

    def _first_read(self, term: Term, kept: Collection[Symbol]) -> Apply | None:
        """Return a read of a column, if a term is a literal that has any."""
        atom = term.operand if isinstance(term, Not) else term
        if isinstance(atom, Apply | Equal | AtMost | Operation):
            return next(iter(self._reads(atom, kept)), None)
        return None

    def _by_rows(self, parts: Sequence[Term], kept: Collection[Symbol]) -> Term:
        """Return a conjunction in which the literals about one row share its lookup.

        A deadline has its own, since a `never` demands that what it binds does not change.
        """
        groups: dict[Term, list[Term]] = {}
        for part in parts:
            read = self._first_read(part, kept)
            if read is None or any(map(rounded, subterms(part))):
                groups.setdefault(part, [])
            else:
                has = self.columns.tables[self.relation_of[read.symbol]].has
                groups.setdefault(Apply(has, read.arguments), []).append(part)
        found = []
        for head, literals in groups.items():
            if not literals or (isinstance(head, Apply) and head.symbol in kept):
                found.append(self.relational(head, kept))
            if literals:
                read = self._reads(literals[0], kept)[0]
                found.append(self._looked_up(conjunction(literals), read, kept))
        return conjunction(found)

    def _reads(self, term: Term, kept: Collection[Symbol]) -> list[Apply]:
        """Return the reads of columns in a term, each after those in its key."""
        applied = [part for part in subterms(term) if isinstance(part, Apply)]
        return [
            a for a in reversed(applied) if a.symbol in self.relation_of and a.symbol not in kept
        ]

    def _content(self, relation: Symbol) -> list[Var]:
        return [self._new(Var("", sort)) for sort in relation.arguments[-relation.unique :]]

    def _looked_up(self, literal: Term, read: Apply, kept: Collection[Symbol]) -> Term:
        """Return some literals with variables for the columns of one row.

        The other columns have a quantifier of their own, so that a `never` lets them change.
        """
        relation = self.relation_of[read.symbol]
        content = self._content(relation)
        cells = (Apply(one, read.arguments) for one in self.columns.tables[relation].columns)
        rest = replace(literal, dict[Term, Term](zip(cells, content, strict=True)))
        flags: dict[Term, Term] = {part: TRUE for part in conjuncts(rest) if part in content}
        used = [one for one in content if one in free_variables(rest)]
        others = [one for one in content if one not in used]
        row = exists(others, Apply(relation, (*read.arguments, *content)))
        return exists_conjunction(
            used, conjuncts(replace(conjunction((row, self.relational(rest, kept))), flags))
        )


def both(first: Term, second: Term) -> Term:
    """Return a conjunction in which the second formula does not repeat the first one's atoms."""
    atoms = (part for part in conjuncts(first) if isinstance(part, Apply))
    return conjunction((first, replace(second, dict.fromkeys(atoms, TRUE))))


def table_in(stored: Stored) -> StoredOption | None:
    """Return the rows of a variable that is a map to options."""
    if isinstance(stored, StoredMap) and isinstance(stored.value, StoredOption):
        return stored.value
    return None


def optional_columns(shape: Flat, start: int = 0) -> Iterator[tuple[int, int]]:
    """Yield the position of each column that is in an option, with that of the option's tag."""
    if isinstance(shape, Variant) and shape.name is None:
        yield from ((start + offset, start) for offset in range(1, len(leaves(shape))))
    elif isinstance(shape, Product):
        for part in shape.parts:
            yield from optional_columns(part, start)
            start += len(leaves(part))
