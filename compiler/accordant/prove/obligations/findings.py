"""What the stages of a proof have found out, for the stages after them.

All of it is hints or confirmed counterexamples. Nothing here can make a claim count as proved.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from accordant.verdict import Counterexample, Key, Reachable

if TYPE_CHECKING:
    from accordant.model.system import Eventuality, Model
    from accordant.searches import NoveltySearch, Survey
    from accordant.verdict import ScenarioResult


class StuckSearch(Protocol):
    """A search for a counterexample to one `eventually`, which can be continued."""

    def refutation(self, work: float) -> Reachable | None:
        """Go on for so much work; return a confirmed counterexample if one is found."""


@dataclass(slots=True)
class Findings:
    """What is known of one spec, whichever lemmas are added to it."""

    suspects: frozenset[Key] = frozenset()
    """The obligations that have failed before, and so are tried first."""
    scenarios: tuple[ScenarioResult, ...] = ()
    """The verdicts of a first look at those that expect a violation."""
    search: NoveltySearch | None = None
    """The search that has looked for violations, which later ones of the same model continue."""
    paused: dict[str, Survey] = field(default_factory=dict)
    """The liveness checks that a first look has left unfinished, which later ones continue."""
    simulation: Callable[[Model, Eventuality, int, Mapping[str, int]], StuckSearch] | None = None
    """What begins a search in the spec's generated code, given a seed and the fixed sizes."""


@dataclass(frozen=True, slots=True)
class DerivedLemmas:
    """What is known of the lemmas that were read off the code for one model."""

    names: frozenset[str] = frozenset()
    """Those that are among the model's properties."""
    steps: Mapping[Key, Counterexample] | None = None
    """All failing steps, if the instances have been asked with the candidates. No other step is
    then shown, since a candidate that is not in the model may exclude it."""
    causes: Mapping[Key, str] = field(default_factory=dict)
    """The obligations of outlines that fail since a step breaks a lemma, with its name."""
    is_settled: bool = True
    """Whether their selection has ended."""
