"""Guesses as the steps of a proof: as terms of the model, and as the text of a spec."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

from accordant.inference.derived import Writer
from accordant.inference.liveness.usual.guesses import Guess
from accordant.inference.liveness.usual.tables import Tables, table_in
from accordant.inference.printing import FormulaPrinter, Inexpressible, name_variables
from accordant.model.added_steps import FoundStep
from accordant.model.formulas.forms import numbered, rename
from accordant.model.layout import Leaf, Product, leaves
from accordant.model.system import Eventuality, Model, TimerLayout
from accordant.model.term import INT, Symbol, Term, Var, exists, free_variables
from accordant.model.term_json import to_json


def found_step(guess: Guess, tables: Tables) -> FoundStep:
    """Return a guess as a step in the model's own symbols."""
    variables, formula = _parts(guess)
    formula = rename(tables.relational(formula), numbered("part of a step "), {})
    declared = tuple((variable.name, variable.sort.name) for variable in variables)
    return FoundStep(guess.kind, to_json(formula), declared, guess.name)


def _parts(guess: Guess) -> tuple[tuple[Var, ...], Term]:
    if guess.kind == "never":
        return (), exists(guess.variables, guess.formula)
    return guess.variables, guess.formula


class StepPrinter(FormulaPrinter):
    """Prints steps in their order. It knows `armed`, and reads the fields of rows as code does."""

    def __init__(self, model: Model, claim: Eventuality, tables: Tables) -> None:
        super().__init__(model)
        self._tables = tables
        self._writer = Writer(model)
        self._kept = {*self._register_tables()}
        for timer in model.timers:
            self._atoms[timer.armed] = partial(self._armed, timer)
        written = [(name, columns) for name, columns in claim.names for _ in range(columns)]
        pairs = zip(claim.variables, written, strict=True)
        self._names = {variable: name for variable, (name, columns) in pairs if columns == 1}
        self.reserved = self.reserved.union(name for name, _ in claim.names)

    def _register_tables(self) -> Iterator[Symbol]:
        """Yield the symbols that a spec can write: `k in T`, and `T[k].f` for a plain field."""
        for role in (role for role in self.model.roles if role.name in self.model.services):
            for variable in role.variables:
                rows = table_in(variable.stored)
                table = self._tables.columns.tables.get(rows.symbol) if rows else None
                if not (rows and table) or len(table.has.arguments) != 2 or variable.grouped:
                    continue
                place = f"{role.name}.{variable.name}"
                self._atoms[table.has] = _membership(place)
                yield table.has
                if not (isinstance(rows.content, Product) and rows.content.names):
                    continue
                position = 0
                for name, part in zip(rows.content.names, rows.content.parts, strict=True):
                    if isinstance(part, Leaf):
                        self._register_field(table.columns[position], place, name)
                        yield table.columns[position]
                    position += len(leaves(part))

    def _register_field(self, column: Symbol, place: str, name: str) -> None:
        def value(row: Sequence[str]) -> str:
            return f"{place}[{row[1]}].{name}"

        self._values[column] = value
        self._atoms[column] = lambda row, yes: value(row) if yes else f"not {value(row)}"

    def _armed(self, timer: TimerLayout, row: Sequence[str], yes: bool) -> str:
        fields = self._whole.text(Product(timer.fields), row[1:]) if timer.fields else ""
        text = f"armed({row[0]}.{timer.name}{fields})"
        return text if yes else f"not {text}"

    def step(self, guess: Guess) -> str | None:
        """Return the text of a step, if the language has one."""
        variables, formula = _parts(guess)
        taken = self.reserved.union(self._names.values())
        names = self._names | name_variables(variables, taken)
        if "n" not in taken.union(names.values()) and variables and variables[-1].sort == INT:
            names[variables[-1]] = "n"
        if (text := self.formula(formula, names)) is None:
            return None
        head = f"every {guess.name} shrinks" if guess.kind == "every" else guess.kind
        try:
            binders = f" {self.declared(variables, names)} where" if variables else ""
        except Inexpressible:
            return None
        if guess.kind == "choose":
            self._names = names
        return f"{head}{binders} {text}"

    def formula(self, formula: Term, names: Mapping[Var, str] = {}) -> str | None:
        """Return the text of a formula, with some `names` beside those of the steps so far."""
        names = {**self._names, **names}
        if not free_variables(formula) <= names.keys():
            return None
        formula = self._tables.relational(formula, self._kept)
        if not self.can_express(formula):
            formula = self._writer.plain(formula)
        try:
            return self.render(formula, names)
        except Inexpressible:
            return None


def _membership(place: str) -> Callable[[Sequence[str], bool], str]:
    return lambda row, yes: f"{row[1]} {'in' if yes else 'not in'} {place}"
