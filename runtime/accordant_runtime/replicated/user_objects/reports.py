"""What nodes tell each other about their replicas and their code, and which calls that permits."""

from collections.abc import Callable, Iterator
from math import inf
from typing import Final

import msgspec

from accordant_runtime.host.application import Node
from accordant_runtime.replicated.classes import Parameters, mismatch
from accordant_runtime.replicated.divergence.audit import Digests
from accordant_runtime.replicated.log.members import learners, voters

RECENT: Final = 10.0
"""Seconds. Older checks are being replayed, and older reports say nothing about a node's code."""
_RUNNING: Final = 2.0
"""Seconds. A minority that is silent for longer does not hold up calls that it could not run."""


class Report(msgspec.Struct, array_like=True):
    """The versions of a node's class with their methods, and its last digests.

    Releases that encode objects as payloads send and read only the first three fields. Their
    digests cannot be compared with these.
    """

    versions: list[int]
    payload_index: int = 0
    payload_digests: Digests = {}
    index: int = 0
    digests: Digests = {}
    methods: dict[int, dict[str, Parameters]] | None = None
    asks: bool = False  # for a report in return
    python: str = ""  # digests of code are comparable only within one version of Python
    upgrades: dict[int, bytes] = {}  # by version: a digest of the code that makes its instance
    frozendicts: bool = False  # whether it can decode them, which releases up to 0.10.0 cannot


class Reports:
    """The last report of each peer; `clock` counts seconds."""

    def __init__(self, node: Node, clock: Callable[[], float]) -> None:
        self._node, self._clock = node, clock
        self._last: dict[str, tuple[float, Report]] = {}
        self._majority_at: float | None = None

    def add(self, peer: str, report: Report) -> None:
        """Note a report."""
        self._last[peer] = self._clock(), report

    def _others(self) -> set[str]:
        return {*voters(self._node), *learners(self._node)} - {self._node.id}

    def _recent(self, seconds: float) -> Iterator[tuple[str, Report]]:
        for id in sorted(self._others() & self._last.keys()):
            at, report = self._last[id]
            if self._clock() - at <= seconds:
                yield id, report

    def are_known(self, patience: float) -> bool:
        """Whether all members have reported, or a majority has for `patience` seconds."""
        counted = voters(self._node)
        heard = sum(id in self._last or id == self._node.id for id in counted)
        if self._majority_at is None and 2 * heard > len(counted):
            self._majority_at = self._clock()
        if self._majority_at is not None and self._clock() - self._majority_at >= patience:
            return True
        return self._others() <= self._last.keys()

    def need_payloads(self) -> bool:
        """Whether a member runs a release that reads arguments and results only as payloads."""
        return any(
            report.methods is None and id in self._others()
            for id, (_, report) in self._last.items()
        )

    def without_frozendicts(self) -> list[str]:
        """Return the members on which a call with a `frozendict` would fail instead of running."""
        return [id for id, report in self._recent(inf) if not report.frozendicts]

    def all_have(self, version: int) -> bool:
        """Whether all other members are running, with this version of the class."""
        having = {id for id, report in self._recent(RECENT) if version in report.versions}
        return having == self._others()

    def upgrading_otherwise(self, version: int, own: Report) -> list[str]:
        """Return the members that would switch to a version by other code than this node."""
        return [
            id
            for id, report in self._recent(RECENT)
            if report.python == own.python and report.upgrades.get(version) != own.upgrades[version]
        ]

    def lacking(self, version: int, method: str, count: int, named: tuple[str, ...]) -> list[str]:
        """Return the members that hold up a call, since their class of that version lacks it.

        Silent ones count if the other voters are no majority: the call would commit only with
        their help, and then stop them.
        """
        known = [
            id
            for id, report in self._recent(inf)
            if (methods := (report.methods or {}).get(version)) is not None
            and (method not in methods or mismatch(methods[method], count, named))
        ]
        counted = voters(self._node)
        if 2 * sum(id not in known for id in counted) <= len(counted):
            return known
        return [id for id, _ in self._recent(_RUNNING) if id in known]
