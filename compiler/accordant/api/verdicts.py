"""The settings and the result of `verify`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias

from accordant import library
from accordant.api.result import Result
from accordant.modelcheck import LIVENESS_STATES
from accordant.pipeline import calls

if TYPE_CHECKING:
    from accordant.verdict import Status

UpgradeStatus: TypeAlias = Literal["safe to roll", "safe after a full stop"]
Mode: TypeAlias = Literal["stop", "rolling", "rollback"]
MODES: Final[tuple[Mode, ...]] = ("stop", "rolling", "rollback")
"""The ways to upgrade a cluster. Each includes the executions of the one before."""


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The keyword options of `verify`."""

    only: tuple[str, ...] = ()
    timeout: float = 300.0
    search: float | None = None
    infer: bool = True
    infer_time: float | None = None
    counterexamples: int = 1
    liveness_states: int = LIVENESS_STATES
    size: tuple[tuple[str, int], ...] = ()
    seed: int = 0
    profile: bool = False
    save_executions: Path | None = None
    jobs: int | None = None
    workers: str | None = None
    cache: bool | calls.PathLike = True
    previous: tuple[Path, ...] = ()
    mode: Mode | None = None
    details: bool = False
    check: bool = False
    certificate: Path | None = None

    def __post_init__(self) -> None:
        calls.check_amounts(timeout=self.timeout)
        calls.check_integers(1, counterexamples=self.counterexamples)
        calls.check_integers(1, liveness_states=self.liveness_states)
        calls.check_integers(None, seed=self.seed)
        calls.check_flags(infer=self.infer, profile=self.profile, details=self.details)
        calls.check_flags(check=self.check)
        calls.check_limits(search=self.search, infer_time=self.infer_time)
        calls.processes(self.jobs)
        if self.mode is not None:
            calls.check_choice("mode", self.mode, *MODES)

    @property
    def rechecks(self) -> bool:
        """Whether the proof checker runs."""
        return self.check or self.certificate is not None


def size_of(given: Mapping[str, int] | str | None) -> tuple[tuple[str, int], ...]:
    """Return the argument `size` as a setting."""
    return tuple(sorted(calls.sizes_of("--size", given).items()))


def previous_of(given: calls.PathLike | Iterable[calls.PathLike]) -> tuple[Path, ...]:
    """Return the argument `previous`, one version or several, as paths."""
    many = given if isinstance(given, Iterable) and not isinstance(given, str) else (given,)
    return tuple(calls.path_of("previous", one, library.spec) for one in many)


@dataclass(frozen=True, repr=False)
class Execution:
    """A counterexample, or the execution of a scenario.

    `text` has the steps and a sequence diagram. `steps` and `final` are as in the JSON report.
    """

    text: str
    steps: tuple[Mapping[str, Any], ...]
    final: Mapping[str, Any]

    @classmethod
    def of(cls, data: Mapping[str, Any] | None) -> Execution | None:
        """Return an execution of a JSON report, if there is one."""
        return None if data is None else cls(data["text"], tuple(data["steps"]), data["final"])

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return f"<Execution of {len(self.steps)} steps>"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Show the steps in a notebook."""
        printer.text(self.text)


@dataclass(frozen=True)
class Claim:
    """The verdict on one claim. `line` is None for an inferred invariant."""

    kind: str
    name: str
    status: str
    line: int | None
    execution: Execution | None


_SECTIONS = {
    "facts": "fact",
    "properties": "",
    "linearizabilities": "linearizable",
    "possibilities": "possible",
    "eventualities": "eventually",
    "scenarios": "scenario",
}


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class VerifyResult(Result):
    """The result of `verify`."""

    command = "verify"

    status: Status | UpgradeStatus | Literal["unfinished"]

    @cached_property
    def claims(self) -> tuple[Claim, ...]:
        """The verdicts on quorum facts, properties, liveness properties and scenarios.

        Those on an upgrade come first: `stop`, `rolling` and `rollback`, of the kind `upgrade`.
        """
        upgrade = self.data.get("upgrade", {})
        modes = tuple(
            Claim("upgrade", m, upgrade[m]["status"], None, Execution.of(upgrade[m]["execution"]))
            for m in (MODES if upgrade else ())
        )
        return modes + tuple(
            Claim(
                entry.get("kind", kind),
                entry["name"],
                entry["status"],
                entry["place"] and entry["place"]["line"],
                Execution.of(entry.get("execution")),
            )
            for section, kind in _SECTIONS.items()
            for entry in self.data[section]
        )

    @property
    def counterexample(self) -> Execution | None:
        """An execution that refutes a claim: a safety property, if one is refuted."""
        refuted = [c for c in self.claims if c.status == "refuted" and c.execution is not None]
        refuted.sort(key=lambda claim: (claim.kind != "safety", claim.kind == "invariant"))
        return refuted[0].execution if refuted else None

    def claim(self, name: str) -> Claim:
        """Return the verdict on the claim with a name. Raises `UsageError` if there is none."""
        calls.check_choice("claim", name, *dict.fromkeys(claim.name for claim in self.claims))
        return next(claim for claim in self.claims if claim.name == name)
