"""The prover's input that all obligations of a model share, and its result for each."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from accordant.model.sorts import DeclaredSort
from accordant.model.term import Element, Sort, Symbol
from accordant.prove.goals import Hypothesis
from accordant.prove.obligations.generation import Obligations
from accordant.verdict import Cause

Effort = Literal[
    "none",
    "minimal",
    "low",
    "normal",
    "high",
    "highest",
    "high only",
    "highest only",
    "z3 only",
]
"""How much is tried, least first. With `none` the prover only replays hints. `minimal` is for
attempts that are expected to fail often, such as those with few candidate lemmas, or without hints.
`low` is `normal` with small budgets.

`high only` and `highest only` leave out the attempts of the effort before, which have failed.
`z3 only` is `normal` without model-based instantiation."""


type Failures = dict[str, tuple[Literal["sat", "unknown"], str]]
"""The attempts at one task that have given no proof, each with the solver's answer and reason."""


@dataclass(frozen=True, slots=True)
class Theory:
    """What all obligations of one model have in common."""

    axioms: tuple[Hypothesis, ...]
    properties: tuple[Hypothesis, ...]
    symbols: tuple[Symbol, ...]
    total: tuple[Symbol, ...]
    members: Mapping[Sort, tuple[Element, ...]]
    sorts: tuple[DeclaredSort, ...] = ()
    hints: tuple[tuple[str, frozenset[tuple[str, str]]], ...] = ()
    """Names of properties, each with the claims and actions that it `supports`."""

    @staticmethod
    def of(work: Obligations) -> Theory:
        """Return the theory of some obligations."""
        model = work.model
        hints = tuple((p.name, frozenset(p.supports)) for p in model.properties if p.supports)
        return Theory(
            work.axioms,
            work.properties,
            model.symbols,
            work.total,
            work.members,
            model.sorts,
            hints,
        )


@dataclass(frozen=True, slots=True)
class Finding:
    """The prover's result for one task.

    `unsat`: proved, from the hypotheses with the digests `core`. `sat`: with all hypotheses
    the solver found a state. `unknown`: it gave up; `reason` in its words. `late`: the time or the
    work ran out. `failed` has the attempts if there is no proof.
    """

    status: Literal["unsat", "sat", "unknown", "late"]
    core: frozenset[str]
    reason: str
    seconds: float
    failed: Failures = field(default_factory=dict)
    is_incomplete: bool = False
    """Whether it is `unknown` since the laws of lists and maps do not suffice."""
    attempt: str = ""
    """The name of the attempt that has found the proof."""
    given: frozenset[str] = frozenset()
    """The names of that attempt's hypotheses."""

    @property
    def cause(self) -> Cause:
        """Why there is no proof."""
        if self.status == "late":
            return Cause.TIME
        if self.status == "sat":
            return Cause.MAY_FAIL
        return Cause.INCOMPLETE_THEORY if self.is_incomplete else Cause.SOLVER_GAVE_UP
