"""The three parts of a request to `solve`: what it may use, how it proceeds, and when it stops."""

from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING

from accordant.cache.hints import NO_HINTS, Hints

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

    from accordant.cache import Cache
    from accordant.prove.obligations.theory import Effort
    from accordant.verdict import Key, Obligation

type Failing = Callable[[Iterable[Obligation]], Iterable[Obligation]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Resources:
    """What the solvers may use."""

    seed: int = 0
    jobs: int = 1
    """How many solvers run at once."""
    pool: WorkerPool | None = None
    """Who solves, in place of `jobs` processes here."""
    cache: Cache | None = None
    hints: Hints = NO_HINTS


@dataclass(frozen=True, slots=True, kw_only=True)
class Strategy:
    """Which attempts are made, and in which order."""

    effort: Effort = "high"
    """`high` gives up early, so that a false obligation is soon left to the search for a
    counterexample; for what that search leaves open, ask again with `highest` and
    `dataclasses.replace(work, goals=…)`. `normal` gives up sooner still, where that loses nothing.
    """
    first: Container[Key] = ()
    """The goals that come first in each pass."""
    light: bool = True
    """Without it, the second pass is left out."""
    failing: Failing = lambda obligations: ()
    """Gives those of the obligations that the light encoding leaves open which a step breaks. The
    prover does not get them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Stopping:
    """What ends the work early. A goal that has no answer by then is `Unknown`."""

    timeout: float = 300.0
    """In seconds, for all goals."""
    most: float = inf
    """The work after which this process begins no further attempt."""
    first_failure: bool = False
    """Once a goal has failed, no other is asked."""
    fails_once: bool = False
    """Once a goal has failed, the others of its property are not asked."""
    is_ended: Callable[[], bool] = lambda: False
    """Once this is true after an answer, no other goal is asked."""
