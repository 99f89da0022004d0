"""Instances for the tests of the native engine."""

from functools import lru_cache
from pathlib import Path

from accordant.finite.domains.structure import Structure
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_file
from accordant.model.system import Model

ROOT = Path(__file__).parents[2]
SPECS = (*sorted((ROOT / "specs").glob("*.accord")), ROOT / "tests/specs/all_constructs.accord")
PREVIOUS = sorted((ROOT / "specs" / "previous").glob("*.accord"))


@lru_cache
def model_of(name: str) -> Model:
    """Return the model of a spec of the project, by the name of its file."""
    found = next(path for path in (*SPECS, *PREVIOUS) if path.stem == name)
    return compile_file(found).model


def taken(model: Model, state: Structure, rivals: HandlerPriority) -> list[tuple[int, Structure]]:
    """Return what the evaluator says can happen: the numbers of the actions, the states after."""
    return [
        (model.actions.index(action), after)
        for action, arguments, after in machine(model).successors(state)
        if not rivals.take(state, action, arguments)
    ]
