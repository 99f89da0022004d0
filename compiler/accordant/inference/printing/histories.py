"""Derived history relations as declarations of the language."""

from __future__ import annotations

from collections.abc import Sequence

from accordant.inference.declaration import Declaration
from accordant.inference.printing.declare import folded
from accordant.inference.printing.formulas import Phrases, name_variables
from accordant.model.term import Term, Var


def history_declaration(
    phrases: Phrases, name: str, formals: Sequence[Var], body: Term, comment: str
) -> Declaration:
    """Return the declaration of a history. Raises `Unsayable`."""
    names = name_variables(formals, phrases.reserved)
    parameters = ", ".join(phrases.declared([formal], names) for formal in formals)
    formula = folded(f"    {phrases.say(body, names)}")
    return Declaration(name, f"# {comment}\nhistory {name}({parameters}):\n{formula}\n")
