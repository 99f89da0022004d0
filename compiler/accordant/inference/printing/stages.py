"""`invoked R(…)` and `linearized O(…)`, the formulas for the ghosts of linearization points."""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice

from accordant.inference.language import Inexpressible
from accordant.model.layout import Flat, leaves
from accordant.model.objects import Stage
from accordant.model.system import Model
from accordant.model.term import Symbol

type _Text = Callable[[Flat, Sequence[str]], str]


def stage_atoms(model: Model, text: _Text) -> dict[Symbol, Callable[[Sequence[str], bool], str]]:
    """Return how to say that each ghost has a row, or does not; `text` writes a flat value."""
    stages = (stage for claim in model.linearizabilities for stage in claim.stages)
    return {stage.symbol: partial(_atom, stage, text) for stage in stages}


def _atom(stage: Stage, text: _Text, row: Sequence[str], yes: bool) -> str:
    if stage.phrase is None:
        raise Inexpressible(stage.symbol.name)
    columns = iter(row)
    key, *fields = (text(shape, [*islice(columns, len(leaves(shape)))]) for shape in stage.shapes)
    if stage.position is not None:
        fields.insert(stage.position, key)
    arguments = f"({', '.join(fields)})" if fields else ""
    node = f" at {key}" if stage.position is None else ""
    return f"{'' if yes else 'not '}{stage.phrase}{arguments}{node}"
