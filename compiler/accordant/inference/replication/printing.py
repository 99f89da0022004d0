"""The lemmas about a replicated log as declarations, with the histories that they need."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import partial

from accordant.inference.declaration import Declaration
from accordant.inference.printing.declare import folded
from accordant.inference.printing.formulas import Names, Phrases, name_variables
from accordant.inference.printing.values import Projection, column_text
from accordant.inference.replication.candidates import Candidate
from accordant.inference.replication.notions import Named, Notions
from accordant.model.layout import leaves
from accordant.model.term import Quantified, Sort, Symbol, Term, Var, symbols_of

_RESERVED = frozenset(("self", "zero", "size", "total", "len", "old", "now", "min", "max", "sum"))


def _call(name: str, arguments: Sequence[str], yes: bool) -> str:
    return f"{'not ' * (not yes)}{name}({', '.join(arguments)})"


class Printer(Phrases):
    """Also says the abbreviations of `notions`, and variables that are unions."""

    def __init__(self, notions: Notions) -> None:
        super().__init__(notions.model)
        self._notions = notions
        self.reserved |= {symbol.name for symbol in notions.named}
        width = len(leaves(notions.shape.entry))

        def entry(columns: Sequence[str]) -> str:
            return self._whole.text(notions.shape.entry, columns)

        def sign(yes: bool) -> str:
            return "=" if yes else "!="

        self._atoms[notions.same] = lambda row, yes: (
            f"{entry(row[:width])} {sign(yes)} {entry(row[width:])}"
        )
        self._atoms[notions.has] = lambda row, yes: (
            f"{'not ' * (not yes)}{row[0]}[{row[1]}] = {entry(row[2:])}"
        )
        self._atoms[notions.copies] = lambda row, yes: (
            f"{'not ' * (not yes)}{notions.had.name}({row[0]}, {row[1]}, {row[2]}[{row[3]}])"
        )
        self._atoms |= {
            s: partial(_call, s.name) for s in (notions.acknowledged, notions.may_commit)
        }

    def declarations(
        self, lemmas: Sequence[Candidate], uses: Sequence[tuple[Candidate, Candidate | str, str]]
    ) -> Iterator[Declaration]:
        """Yield the histories and definitions that some lemmas use, and then the lemmas.

        Each of `uses` is a lemma, a claim whose proof has used it, and the action.
        """
        named = self._notions.named
        used = set[Symbol]().union(*(symbols_of(c.written) | symbols_of(c.formula) for c in lemmas))
        for symbol in (symbol for symbol in named if symbol in used):
            yield Declaration(symbol.name, self._named(symbol.name, named[symbol]))
        names = {lemma: self._notions.unused(lemma.name) for lemma in lemmas}
        for lemma in sorted(lemmas, key=lambda lemma: -lemma.layer):
            supports = tuple(
                (claim if isinstance(claim, str) else names[claim], action)
                for one, claim, action in uses
                if one == lemma
            )
            text = f"invariant {names[lemma]}:\n{self.body(lemma.written, {})}"
            yield Declaration(names[lemma], text, supports)

    def body(self, formula: Term, names: Names) -> str:
        """Return the indented lines of a formula. Raises `Unsayable`."""
        if not isinstance(formula, Quantified) or formula.kind != "forall":
            return folded(f"    {self.say(formula, names)}") + "\n"
        names = self._binding(formula.variables, names)
        head = f"    forall {self.declared(formula.variables, names)}:"
        return f"{folded(head)}\n{folded(' ' * 8 + self.say(formula.body, names))}\n"

    def _named(self, name: str, named: Named) -> str:
        names: dict[Var, str] = {}
        listed, wholes = [], {}
        for shape, columns in named.parameters:
            text = self._name(columns[0] if len(columns) == 1 else Var("e", Sort("entry")), names)
            names |= {column: column_text(text, shape, i) for i, column in enumerate(columns)}
            listed.append(f"{text}: {self._whole.type_text(shape)}")
            wholes[self._whole.text(shape, [names[column] for column in columns])] = text
        body = self.body(named.body, names)
        for parts, whole in wholes.items():
            body = body.replace(parts, whole)
        return f"{named.keyword} {name}({', '.join(listed)}):\n{body}"

    # --- variables ----------------------------------------------------------------------------

    def _name(self, variable: Var, names: Names) -> str:
        """Return the name that a variable suggests, or else one by its sort."""
        words = (word for text in names.values() for word in re.findall(r"\w+", text))
        taken = self.reserved.union(words, _RESERVED)
        hint = variable.name.partition(" ")[0]
        if len(hint) == 1 and hint not in taken:
            return hint
        return name_variables((variable,), taken)[variable]

    def _binding(self, variables: Sequence[Var], names: Names) -> Names:
        found = dict(names)
        for variable in sorted(variables, key=lambda v: v.name.find(" ") != 1):
            if variable not in self._notions.unions:
                found[variable] = self._name(variable, found)
            elif variable not in found:
                shape, columns = self._notions.unions[variable]
                whole = self._name(Var("", Sort(self._whole.type_text(shape))), found)
                found |= {column: Projection(whole, shape, i) for i, column in enumerate(columns)}
        return found

    def declared(self, variables: Sequence[Var], names: Names) -> str:
        """Return variables with their types; the columns of a union are one variable."""
        types: dict[str, dict[str, None]] = {}
        for variable in variables:
            if isinstance(name := names[variable], Projection):
                types.setdefault(self._whole.type_text(name.shape), {})[name.whole] = None
            else:
                types.setdefault(self._whole.sort_text(variable.sort), {})[name] = None
        return ", ".join(f"{', '.join(found)}: {type_}" for type_, found in types.items())

    def _value(self, term: Term, names: Names) -> str:
        if isinstance(term, Var) and isinstance(names[term], Projection):
            return names[term]
        return super()._value(term, names)
