"""Hypothesis selection for open obligations of a spec with histories: hints from an `Advisor`.

Inferred invariants come with hints (see `prover`), but lose them when they are written into the
spec. `inference.advisor` recovers them from unsat cores in a small instance.

Needed by tests/inference/logs/terms.accord with its inferred invariants.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from msgspec import structs

from accordant.finite.domains import has_computed_values
from accordant.model.history import has_histories
from accordant.verdict import Obligation
lazy from accordant.model.system import Model
lazy from accordant.prove.obligations import Obligations

type Advisor = Callable[[Model, Sequence[Obligation], float], Mapping[Obligation, set[str]]]
"""Names, within some seconds, the properties that the proofs of some obligations probably need.
One without an action is that its property follows from the invariants."""


def lacks_hints(model: Model) -> bool:
    """Whether a model has histories and no hints, and is one that an advisor can ground."""
    hinted = any(one.supports for one in model.properties)
    return has_histories(model) and not hinted and not has_computed_values(model)


def advised(work: Obligations, model: Model, advisor: Advisor, seconds: float) -> Obligations:
    """Return some work on a model with hints for its goals."""
    steps = [goal.obligation for goal in work.goals if goal.inductive]
    needs = advisor(model, steps, seconds) if steps else {}
    uses = {(o.name, o.action.name if o.action else ""): names for o, names in needs.items()}

    def supports(name: str) -> tuple[tuple[str, str], ...]:
        """One without any is given to every goal, as those of the encoding must be."""
        own = ((name, name),) * any(p.name == name for p in model.properties)
        return *own, *(use for use, names in uses.items() if name in names)

    properties = tuple(structs.replace(p, supports=supports(p.name)) for p in work.model.properties)
    return replace(work, model=structs.replace(work.model, properties=properties)) if uses else work
