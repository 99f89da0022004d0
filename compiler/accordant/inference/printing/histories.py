"""Derived history relations as declarations of the language."""

from collections.abc import Sequence

from accordant.inference.language import Projection, Values
from accordant.inference.printing.declare import folded
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.model.layout import Flat, Leaf, leaves
from accordant.model.term import Sort, Term, Var
from accordant.prove.lemmas import Declaration


def history_declaration(
    printer: FormulaPrinter,
    name: str,
    formals: Sequence[Var],
    body: Term,
    comment: str,
    shapes: Sequence[Flat] | None = None,
    keyword: str = "history",
) -> Declaration:
    """Return a declaration whose parameters have some `shapes`, or one formal each.

    Raises `Inexpressible`.
    """
    shapes = shapes or [Leaf(formal.sort) for formal in formals]
    types = map(Values(printer.model, str).type_text, shapes)
    wholes = [Var(str(number), Sort(text)) for number, text in enumerate(types)]
    called = name_variables(wholes, printer.reserved)
    columns = (
        called[whole] if isinstance(shape, Leaf) else Projection(called[whole], shape, position)
        for whole, shape in zip(wholes, shapes, strict=True)
        for position in range(len(leaves(shape)))
    )
    parameters = ", ".join(f"{called[whole]}: {whole.sort}" for whole in wholes)
    formula = folded(f"    {printer.render(body, dict(zip(formals, columns, strict=True)))}")
    return Declaration(name, f"# {comment}\n{keyword} {name}({parameters}):\n{formula}\n")
