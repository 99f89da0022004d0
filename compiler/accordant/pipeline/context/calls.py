"""A running pipeline's connection to its caller, and to the processes that it may use."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
lazy from importlib.util import find_spec

from accordant_common.cpus import usable_cpus
lazy from accordant_common.processes import deaf_to_interrupts
lazy from accordant_common.workers.dask_cluster import Machines
lazy from accordant_common.workers.pool import WorkerPool, WorkerPoolError

from accordant.errors import UsageError
from accordant.options.kinds import dask_address
lazy from accordant.diagnostics import Diagnostic
lazy from accordant.diagnostics.render import render
lazy from accordant.document.common import Document
lazy from accordant.document.proofs import Verification

if TYPE_CHECKING:
    from accordant.diagnostics import Source
    from accordant.report.html.document import Execution


class Warnings(str):
    """Rendered warnings, with a variant for terminals."""

    colored: str

    def __new__(cls, plain: str = "", colored: str = "") -> Warnings:
        """Return `plain`, which remembers `colored`."""
        text = super().__new__(cls, plain)
        text.colored = colored or plain
        return text

    @classmethod
    def of(cls, diagnostics: Sequence[Diagnostic]) -> Warnings:
        """Render the warnings about a spec."""
        if not diagnostics:
            return cls()
        return cls(render(list(diagnostics), color=False), render(list(diagnostics), color=True))


@dataclass(frozen=True)
class Extras:
    """What accompanies a document, because it is not data or is too large for JSON.

    An HTML page shows the `spec`, and the `steps` of a run, which are computed on demand. `details`
    selects the long text of `verify`. `objects` are attributes of the API's result.
    """

    spec: Source | None = None
    warnings: str = ""
    details: bool = False
    steps: Callable[[], Execution | None] | None = None
    objects: Mapping[str, Any] = field(default_factory=dict)


class Call:
    """Where a pipeline reports its progress; this base class ignores it.

    `raised` is an exception of the caller's own callback, which a pipeline must let pass.
    """

    protocol = ""
    raised: Exception | None = None

    def begin(self, protocol: str, warnings: str = "") -> None:
        """Start on a protocol."""
        self.protocol = protocol
        self.warn(warnings)

    def advance(self, done: int, total: int | None, message: str) -> None:
        """Report what is being done."""

    def warn(self, text: str) -> None:
        """Report a warning, unless it is empty."""

    def report(self, document: Document, extras: Extras) -> None:
        """Report a document, unfinished or final."""

    def preview(self, load: Callable[[], Verification] | None) -> None:
        """Offer a provisional document in place of the last one; None withdraws that."""

    def know(self, load: Callable[[], Verification]) -> None:
        """Offer a document with all that is known, whether it has been reported or not."""


def processes(jobs: int | None) -> int:
    """Return the number of processes: one per core by default."""
    return usable_cpus() if jobs is None else jobs


@contextmanager
def worker_pool(workers: str | None) -> Iterator[WorkerPool | None]:
    """Connect to the Dask cluster at an address, if one is given."""
    if workers is None:
        yield None
        return
    address = dask_address(workers)
    if find_spec("distributed") is None:
        raise UsageError("--workers needs Dask: pip install distributed")
    try:
        with deaf_to_interrupts():  # its threads: an interrupt is for this one
            machines = Machines(*address)
        try:
            yield machines
        finally:
            machines.close()
    except WorkerPoolError as error:
        raise UsageError(str(error)) from None
