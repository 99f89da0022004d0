"""One obligation and its hypotheses, before and after they are encoded."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from accordant.deadline import spend
from accordant.model.system import Action, Update
from accordant.model.term import Symbol, Term, size_of
from accordant.verdict import Obligation

_ENCODING_WORK: Final = 1e-5
"""The work of encoding a formula for the prover, for each subterm of the result."""


@dataclass(frozen=True, slots=True)
class Hypothesis:
    """A closed formula that may be used: an axiom, a proved fact, or a property before the step.

    `formula` is in the form the solver is given; `digest` is of its text, so equal for formulas
    that differ only in the names of variables.
    """

    name: str
    formula: Term
    digest: str
    symbols: frozenset[Symbol]
    source: Term | None = field(default=None, compare=False)
    """The formula before it was encoded, in a model with lists."""


@dataclass(frozen=True, eq=False)
class Premise:
    """A property that may be used, before it is encoded. Most proofs need only its `name`."""

    name: str
    encode: Callable[[], Hypothesis] = field(repr=False)

    @cached_property
    def hypothesis(self) -> Hypothesis:
        """The property for the engines other than `light`, which is costly to make."""
        encoded = self.encode()
        spend(_ENCODING_WORK * size_of(encoded.formula))
        return encoded


@dataclass(frozen=True, slots=True, eq=False)
class Question:
    """An obligation in the terms of the model itself, for `light` and `direct`.

    Where the `action` is enabled and the `assumed` formulas hold, `goal` holds after the `updates`.
    """

    action: Action | None
    updates: tuple[Update, ...]
    goal: Term
    assumed: tuple[Term, ...] = ()


@dataclass(frozen=True, slots=True)
class Task:
    """One obligation for the solver.

    The obligation holds if `formulas` (the guard and the negated goal, over constants that are
    free variables) contradict the axioms and, if `inductive`, the properties. `digest` is of
    `formulas` alone. `given` names the assertions that are among them: a proof depends on them.
    """

    obligation: Obligation
    formulas: tuple[Term, ...]
    inductive: bool
    digest: str
    symbols: frozenset[Symbol]
    given: tuple[str, ...] = ()
    question: Question | None = field(default=None, compare=False)
    is_unchanged: bool = False
    """Whether the weakest precondition is the property itself, so that no solver is needed."""


@dataclass(frozen=True, eq=False)
class Goal:
    """One obligation before it is encoded. Most are proved from the `question`, by `light`.

    `inductive` and `given` are those of its task.
    """

    obligation: Obligation
    question: Question
    inductive: bool
    given: tuple[str, ...]
    encode: Callable[[], Task] = field(repr=False)

    @cached_property
    def task(self) -> Task:
        """The obligation for the other engines, which is costly to make."""
        encoded = self.encode()
        spend(_ENCODING_WORK * sum(map(size_of, encoded.formulas)))
        return replace(encoded, obligation=self.obligation)
