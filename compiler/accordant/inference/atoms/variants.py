"""Atoms for variables that hold unions or nested options: each case with some of its fields."""

from collections.abc import Iterator, Sequence

from accordant.inference.atoms.histories import projected, selections
from accordant.inference.language import (
    EXISTS,
    PART,
    Atom,
    Kind,
    argument_shapes,
    cases_of,
    formals_for,
    growing,
    has_variant,
    rows,
    stored_parts,
    unused,
    variables,
)
from accordant.model.formulas.forms import instantiate
from accordant.model.layout import StoredVariant, leaves
from accordant.model.system import Model
from accordant.model.term import BOOL, Apply, Term, Var, conjunction, equal


def of_variants(model: Model) -> Iterator[Atom]:
    """Yield the atoms of symbols with tag columns, and of variables that are unions."""
    monotone = growing(model)
    for symbol, shape in argument_shapes(model).items():
        cost = PART + (symbol.mutable and symbol not in monotone)
        for case in cases_of(shape, formals_for(leaves(shape), "y")) if has_variant(shape) else ():
            atom = Apply(symbol, case)
            if symbol.result != BOOL:
                value = Var("value", symbol.result)
                yield from _atoms(model, equal(atom, value), (*variables(case), value))
            elif symbol.kind == "member":
                yield from (
                    Atom(a.formals, a.term, 6, "member")
                    for a in _atoms(model, atom, variables(case))
                )
            else:
                yield from of_relation(model, atom, cost)
    for keys, stored in stored_parts(model):
        if isinstance(stored, StoredVariant):
            for row in cases_of(keys, formals_for(leaves(keys), "y")):
                for term, fields in _case_tests(stored, row):
                    yield from _atoms(model, term, (*variables(row), *fields))


def _case_tests(
    stored: StoredVariant, row: tuple[Term, ...]
) -> Iterator[tuple[Term, tuple[Var, ...]]]:
    """Yield that a variable has some case with some of its fields, and the variables for these."""
    columns = [Apply(symbol, row) for symbol in stored.symbols]
    for case in cases_of(stored.shape, formals_for(leaves(stored.shape), "z")):
        blanks, fields = dict(unused(stored.shape, case)), variables(case)
        tags = [
            equal(columns[i], value)
            for i, value in enumerate(case)
            if i not in blanks and value not in fields
        ]
        for said in selections(len(fields)):
            kept = tuple(fields[i] for i in said)
            yield conjunction((*tags, *(equal(columns[case.index(v)], v) for v in kept))), kept


def of_relation(model: Model, applied: Apply, cost: int) -> Iterator[Atom]:
    """Yield the atoms for a row of a relation, with wildcards in some columns."""
    symbol, free = applied.symbol, variables(applied.arguments)
    keys = variables(applied.arguments[: len(applied.arguments) - symbol.unique])
    kind: Kind = "atom" if symbol.mutable else "rigid"
    for chosen in selections(len(free)):
        kept = [free[i] for i in chosen]
        whole = {*keys} <= {*kept}
        for atom in projected(model, [applied], kept, cost) if whole or symbol.mutable else ():
            yield Atom(
                atom.formals, atom.term, atom.cost, kind, atom.neg_cost + EXISTS * (not whole)
            )


def _atoms(model: Model, term: Term, formals: Sequence[Var]) -> Iterator[Atom]:
    for row in rows(model, [formal.sort for formal in formals]):
        said = instantiate(term, dict(zip(formals, row, strict=True)))
        yield Atom(variables(row), said, PART + len(variables(row)), "atom", 1)
