"""What the parts of a command share while they work on one spec."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from accordant.cache.hints import NO_HINTS, Hints
from accordant.stopwatch import Times
lazy from accordant.options.settings import Settings

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

    from accordant.frontend import Compiled
    from accordant.pipeline.context.calls import Call


@dataclass(frozen=True, slots=True)
class SpecRun[S: Settings]:
    """The work on one spec. In an upgrade, that is the new version."""

    spec: Compiled
    settings: S
    call: Call
    pool: WorkerPool | None = None
    times: Times = field(default_factory=Times)
    """The time of each stage, for `--profile`."""
    hints: Hints = NO_HINTS
