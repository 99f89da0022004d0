"""The lemmas about a replicated log as declarations, with the histories that they need."""

from collections.abc import Iterator, Sequence
from functools import partial

from accordant.inference.language import Projection
from accordant.inference.printing import NOT, FormulaPrinter, Names, folded, name_variables
from accordant.inference.replication.detection import Candidate
from accordant.inference.replication.records import Records
from accordant.model.term import (
    Apply,
    Equal,
    Iff,
    Operation,
    Quantified,
    Sort,
    Term,
    Var,
    symbols_of,
)
from accordant.prove.lemmas import Declaration


def _call(name: str, arguments: Sequence[str], yes: bool) -> str:
    return f"{'not ' * (not yes)}{name}({', '.join(arguments)})"


def _name(text: str) -> str:
    return text.whole if isinstance(text, Projection) else text


class Printer(FormulaPrinter):
    """Also prints the abbreviations for a log that is a list, and variables that are unions."""

    def __init__(self, f: Records) -> None:
        super().__init__(f.model)
        self._f = f
        self.reserved |= {symbol.name for symbol in f.histories.bodies}
        log = f.log
        entry = partial(self._whole.text, log.shapes[0])
        self._atoms[log.is_at] = lambda row, yes: (
            f"{'not ' * (not yes)}{row[0]}[{row[1]}] = {entry(row[2:])}"
        )
        self._atoms |= {s: partial(_call, s.name) for s in f.histories.monotone}

    def declarations(
        self, lemmas: Sequence[Candidate], uses: Sequence[tuple[Candidate, Candidate | str, str]]
    ) -> Iterator[Declaration]:
        """Yield the histories and definitions that some lemmas use, and then the lemmas.

        Each of `uses` is a lemma, a claim whose proof has used it, and the action.
        """
        histories = self._f.histories
        used = {symbol for lemma in lemmas for symbol in symbols_of(lemma.written)}
        yield from histories.declarations(used, self)
        names = {lemma: histories.unused(lemma.name) for lemma in lemmas}
        for lemma in sorted(lemmas, key=lambda lemma: -lemma.layer):
            supports = tuple(
                (claim if isinstance(claim, str) else names[claim], action)
                for one, claim, action in uses
                if one == lemma
            )
            text = f"invariant {names[lemma]}:\n{self.body(lemma.written, {})}"
            yield Declaration(names[lemma], text, supports)

    def body(self, formula: Term, names: Names) -> str:
        """Return the indented lines of a formula. Raises `Inexpressible`."""
        if not isinstance(formula, Quantified) or formula.kind != "forall":
            return folded(f"    {self.render(formula, names)}") + "\n"
        names = self._binding(formula.variables, names)
        head = f"    forall {self.declared(formula.variables, names)}:"
        return f"{folded(head)}\n{folded(' ' * 8 + self.render(formula.body, names))}\n"

    def _formula(self, term: Term, names: Names, yes: bool) -> tuple[str, int]:
        """Print the columns of one element of a list as that element."""
        match term:
            case Apply(symbol, (epoch, index, Operation(operator="at") as first, *_)):
                own = self._f.element(*first.arguments)
                if symbol == self._f.histories.had and term.arguments[2:] == own:
                    t, i, whole, k = (
                        self._value(x, names) for x in (epoch, index, *first.arguments)
                    )
                    return _call(symbol.name, (t, i, f"{whole}[{k}]"), yes), NOT
        return super()._formula(term, names, yes)

    # --- unions -------------------------------------------------------------------------------

    def _whole_of(self, variable: Var) -> Var:
        """Return one variable for all columns of a union, and any other as it is."""
        if variable not in self._f.log.unions:
            return variable
        shape, columns = self._f.log.unions[variable]
        return Var(columns[0].name, Sort(self._whole.type_text(shape)))

    def _binding(self, variables: Sequence[Var], names: Names) -> Names:
        wholes = [*dict.fromkeys(map(self._whole_of, variables))]
        called = name_variables(wholes, self.reserved.union(map(_name, names.values())))
        found = {**names, **{variable: called[self._whole_of(variable)] for variable in variables}}
        for variable in (v for v in variables if v in self._f.log.unions):
            shape, columns = self._f.log.unions[variable]
            found[variable] = Projection(found[variable], shape, columns.index(variable))
        return found

    def declared(self, variables: Sequence[Var], names: Names) -> str:
        """Return variables with their types; the columns of a union are one variable."""
        wholes = {self._whole_of(variable): _name(names[variable]) for variable in variables}
        return super().declared([*wholes], wholes)

    def _column_equation(self, term: Term, names: Names) -> tuple[Projection, str] | None:
        match term:
            case Equal(Var() as left, right) | Iff(Var() as left, right):
                if isinstance(column := names[left], Projection):
                    return column, self._value(right, names)
        return super()._column_equation(term, names)

    def _value(self, term: Term, names: Names) -> str:
        if isinstance(term, Var) and isinstance(names[term], Projection):
            return names[term]
        return super()._value(term, names)
