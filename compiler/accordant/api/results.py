"""What the functions of the API return, and what they pass to a progress callback.

A result is a view of a document. One from the cache is printed without decoding that.
"""

# Users inspect these classes, and some types of their fields are not imported at run time.
from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal
lazy from html import escape

from accordant.document.status import EXIT_CODES
from accordant.errors import UsageError
from accordant.options.kinds import one_of
from accordant.options.settings import MODES
from accordant.pipeline.context import Extras
from accordant.version import VERSION
lazy from accordant.document import audit, coverage, histories, modules, proofs, runs
lazy from accordant.document.modules import Build
lazy from accordant.document.schema import encode
lazy from accordant.report.ci.documents import document
lazy from accordant.report.ci.outcome import Outcome
lazy from accordant.report.html.document import Document, Part, Spec, Tone
lazy from accordant.report.html.write import html
lazy from accordant.report.render import outcomes, part, text
lazy from accordant.report.text.build import unconfirmed
lazy from accordant.report.text.layout import WIDTH

if TYPE_CHECKING:
    from accordant_runtime.schedule import Schedule

    from accordant.conformance import Violation
    from accordant.document import common
    from accordant.validation.result import Check
    from accordant.verdict import Status


@dataclass(frozen=True, repr=False, eq=False)
class Result:
    """The result of a call. It is true exactly if the command would exit with code 0."""

    command: ClassVar[str]

    protocol: str
    file: Path
    status: str
    warnings: str
    _load: Callable[[], common.Document]
    _extras: Extras

    @cached_property
    def _document(self) -> common.Document:
        return self._load()

    @property
    def exit_code(self) -> int:
        """The exit code of the same command on the command line."""
        return EXIT_CODES[self.status]

    @property
    def ok(self) -> bool:
        """Whether the check passed. `unknown` never does."""
        return self.exit_code == 0

    @cached_property
    def text(self) -> str:
        """The report that the command prints."""
        return text(self._document, self._extras.details)

    @cached_property
    def data(self) -> Mapping[str, Any]:
        """What the command prints with `--json`."""
        return encode(self._document)

    def html(self) -> str:
        """Return the report as a self-contained HTML page."""
        return html(Document(self.command, VERSION, (part_of(self),), ""))

    def junit(self) -> str:
        """Return the verdicts as JUnit XML."""
        return self._for_ci("junit")

    def sarif(self) -> str:
        """Return the failures as SARIF 2.1.0, with paths relative to the current directory."""
        return self._for_ci("sarif")

    def _for_ci(self, format: str) -> str:
        return document(format, outcomes_of(self), self.exit_code, str(self.file), Path.cwd())

    def __bool__(self) -> bool:
        return self.ok

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.protocol}: {self.status}>"

    def _repr_html_(self) -> str:
        """Return the HTML report for a notebook, in a frame that isolates its style and script."""
        style = "width:100%;height:40em;border:0;resize:vertical"
        page = escape(self.html())
        return f'<iframe sandbox="allow-scripts" style="{style}" srcdoc="{page}"></iframe>'


def part_of(result: Result) -> Part:
    """Return a result's section of an HTML report, which may hold several."""
    spec, steps = result._extras.spec, result._extras.steps
    tone: Tone = "good" if result.ok else "bad" if result.exit_code == 1 else "open"
    shown = None if spec is None else Spec(spec.path, spec.text)
    return part(result._document, tone, shown, None if steps is None else steps())


def is_partly_checked(result: Result) -> bool:
    """Whether a result is that of a module with an undecided recheck or validation."""
    return isinstance(result._document, Build) and bool(unconfirmed(result._document))


def text_of(result: Result, width: int) -> str:
    """Return a result's text, with paragraphs that are no wider than a screen."""
    if width >= WIDTH:
        return result.text
    return text(result._document, result._extras.details, width)


def outcomes_of(result: Result) -> list[Outcome]:
    """Return a result's entries of a JUnit or SARIF report, which may hold several results."""
    return outcomes(result._document)


@dataclass(frozen=True)
class Progress:
    """An event that a function such as `verify` passes to your `progress` callback.

    There are three kinds. An event has a `warning`, or it has a `result`, or it says in `message`
    which phase is running.
    """

    protocol: str
    message: str = ""
    done: int = 0
    """How many units of the present phase are done, out of `total`."""
    total: int | None = None
    result: Result | None = field(default=None, kw_only=True)
    """The result so far, with the status `unfinished`, or the final one."""
    warning: str = field(default="", kw_only=True)
    provisional: Callable[[], str] | None = field(default=None, kw_only=True)
    """If set, a function that returns a preview of the verdicts so far, as text for a terminal.

    Each such text replaces the previous one, and may be empty.
    """
    so_far: Callable[[], Mapping[str, Any]] | None = field(default=None, kw_only=True)
    """If set, it returns all that `verify` knows by now, as the data of an unfinished report."""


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
        """Convert an execution from a JSON report. Return None if `data` is None."""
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


class VerifyResult(Result):
    """The result of `verify`."""

    command = "verify"

    status: Status | Literal["safe to roll", "safe after a full stop", "unfinished"]

    @cached_property
    def claims(self) -> tuple[Claim, ...]:
        """The verdicts on quorum facts, properties, liveness properties and scenarios.

        If an upgrade was checked, its verdicts come first. They have the kind `upgrade`, and the
        names `stop`, `rolling` and `rollback`.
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
        """An execution that refutes a claim. A refuted safety property takes precedence."""
        refuted = [c for c in self.claims if c.status == "refuted" and c.execution is not None]
        refuted.sort(key=lambda claim: (claim.kind != "safety", claim.kind == "invariant"))
        return refuted[0].execution if refuted else None

    def claim(self, name: str) -> Claim:
        """Return the verdict on the claim with a name. Raises `UsageError` if there is none."""
        one_of(*dict.fromkeys(claim.name for claim in self.claims)).check("claim", name)
        return next(claim for claim in self.claims if claim.name == name)


@dataclass(frozen=True)
class Obligation:
    """The proof checker's verdict on one obligation, which is one step of a proof.

    `part` says which proof it belongs to. That is `spec` for the spec's safety, `eventually NAME`
    for a liveness claim, and `stop`, `rolling` or `rollback` for an upgrade. A chain of upgrades
    has a name such as `stop, then rolling`.
    """

    part: str
    name: str
    status: Literal["confirmed", "undecided", "rejected"]
    reason: str


class ProofResult(Result):
    """The result of `check_proof`.

    `uncovered` lists the claims that the certificate does not cover. Only `verify` checks those.
    """

    command = "check-proof"
    status: Literal["confirmed", "undecided", "rejected", "nothing checked"]
    solver: str
    obligations: tuple[Obligation, ...]
    uncovered: tuple[str, ...]


class InferResult(Result):
    """The result of `infer`."""

    command = "infer"
    status: Literal["proved", "unknown"]
    invariants: Mapping[str, str]
    """The text of each inferred invariant, by its name."""
    reason: str
    """Why the invariants do not suffice, if they do not."""
    definitions: Mapping[str, str]
    """The `history` and `definition` declarations that the invariants use, by name."""
    proofs: Mapping[str, str]
    """The text of each inferred liveness proof, by the name of its `eventually`."""


@dataclass(frozen=True)
class Edit:
    """A change of a spec's code, which `text` describes.

    Its `outcome` is `unclaimed` if every claim is still proved after it, if need be without the
    lemmas that it breaks. It is `lemma only` if it breaks a lemma, and neither another proof nor a
    violated claim was found.
    """

    line: int
    text: str
    outcome: str
    edited: str = field(repr=False)
    """The text of the whole spec with this change."""


class CoverageResult(Result):
    """The result of `coverage`.

    `edits` and `outputs` leave out the findings that a comment `# unclaimed: REASON` accepts. You
    can find those in `data`.
    """

    command = "coverage"
    status: Literal["findings", "weak findings", "no findings", "nothing checked", "unknown"]
    strict: bool
    edits: tuple[Edit, ...]
    """The edits that no claim is known to notice."""
    outputs: tuple[str, ...]
    """The outputs that no claim mentions."""

    @property
    def exit_code(self) -> int:
        """The exit code of the same command on the command line."""
        return int(self.strict and self.status == "findings") or EXIT_CODES[self.status]


@dataclass(frozen=True)
class Instance:
    """A finite instance that `explore` has searched."""

    sizes: Mapping[str, int]
    states: int
    """The number of reachable states that were found."""
    distinct: int
    """The same, but states count as one if they differ only in the names of nodes or values."""
    depth: int
    complete: bool
    limited: bool = False
    """Whether steps were left out because they would store an integer or list out of range."""


class ExploreResult(Result):
    """The result of `explore`.

    The status `holds` is not a proof. It covers only the instances that were searched completely.
    """

    command = "explore"
    status: Literal["holds", "refuted", "vacuous", "unknown"]
    instances: tuple[Instance, ...]
    ending: Literal["done", "broken", "time", "memory", "disk", "interrupted"]
    violated: str | None

    @property
    def counterexample(self) -> Execution | None:
        """An execution that violates a claim: a shortest one, unless a random search found it."""
        return Execution.of(self.data["execution"])


class BuildResult(Result):
    """The result of `build`. It can be used wherever the module's path is expected."""

    command = "build"
    status: Literal["written", "not written", "current", "stale", "unknown"]
    path: Path
    source: str
    proved: bool
    checks: tuple[Check, ...]
    """Whether each part of the module implements the spec. It is empty for an unproved module."""
    open: tuple[str, ...]
    """Undecided model-checked claims. If there are any, the module is not written."""
    out_of_time: bool = False
    """Whether the time limit has stopped the proof checker or the validator.

    If it has, the module is not written.
    """
    left_open: tuple[str, ...] = ()
    """The undecided claims that `leave_open` has named. The result passes despite them."""

    @property
    def exit_code(self) -> int:
        """The exit code of the same command on the command line."""
        return EXIT_CODES[self.status] or (EXIT_CODES["unknown"] if self.open else 0)

    @property
    def validated(self) -> bool:
        """Whether every part of the module was validated against the model."""
        return bool(self.checks) and all(check.status == "validated" for check in self.checks)

    def __fspath__(self) -> str:
        if self.status == "not written":  # an older module may be there
            raise UsageError(self.text.rstrip())
        return str(self.path)


class ValidateResult(Result):
    """The result of `validate`. `file` is the module, and `checks` has the verdict on each part."""

    command = "validate"
    status: Literal["validated", "differs", "unknown"]
    spec: Path
    checks: tuple[Check, ...]


class SimulateResult(Result):
    """The result of `simulate`.

    If a run fails, `violation` is the first violation, and `seed` is the seed of its run.
    `schedule` has the steps of that run, shortened. Pass it as `replay` to repeat them.
    """

    command = "simulate"
    status: Literal["no violation", "violation", "nothing checked", "unknown", "unfinished"]
    steps: int
    violation: Violation | None = None
    seed: int | None = None
    schedule: Schedule | None = None


class TraceResult(Result):
    """The result of `check_trace`.

    `steps` counts the steps that conform. If a step deviates, `detail` says how.
    """

    command = "check-trace"
    status: Literal["conforms", "deviates", "unknown"]
    steps: int
    detail: str


class LogResult(TraceResult):
    """The result of `check_log`. `steps` is the number of lines that are explained."""

    line: tuple[str, int] | None
    """The file and the number of the line that is not explained, if there is one."""
    allowed: tuple[str, ...]
    """The events that could have stood in that line."""


class HistoryResult(Result):
    """The result of `check_history`. A violation has a `drawing`, as SVG."""

    command = "check-history"
    status: Literal["linearizable", "violation", "unknown"]
    operations: int
    drawing: str | None


class AdapterResult(Result):
    """The result of `check_adapter`.

    `outputs_compared` is false if there was no record of the service's outputs to compare.
    """

    command = "check-adapter"
    status: Literal["no violation", "violation", "unknown"]
    calls: int
    outputs_compared: bool


class AuditResult(Result):
    """The result of `audit`.

    `rows` has the number of rows that were read, for each service. `properties` has the status of
    each claim and lemma, and `data` also has the offending keys.
    """

    command = "audit"
    status: Literal["holds", "violation", "not covered", "unknown", "nothing checked"]
    rows: Mapping[str, int]
    properties: Mapping[str, str]


def result_of(document: common.Document, extras: Extras) -> Result:
    """Return a document as the result of its function."""
    kind, attributes = _attributes(document, dict(extras.objects))
    header = document.protocol, Path(document.file), document.status, extras.warnings
    result = kind(*header, lambda: document, extras)
    vars(result).update(attributes)
    return result


def _attributes(d: common.Document, own: dict[str, Any]) -> tuple[type[Result], dict[str, Any]]:
    """Return the class of a document's result, and its attributes; `own` are no data."""
    match d:
        case proofs.Verification():
            return VerifyResult, own
        case proofs.ProofCheck():
            own["obligations"] = tuple(Obligation(*one) for one in own["obligations"])
            return ProofResult, dict(own, solver=d.solver, uncovered=tuple(d.uncovered))
        case proofs.Inference():
            own["invariants"] = {one.name: one.text for one in d.invariants}
            own["definitions"] = {one.name: one.text for one in d.definitions}
            own["proofs"] = {one.name: one.text for one in d.proofs if one.text}
            return InferResult, dict(own, reason=d.reason or "")
        case coverage.Coverage():
            own["edits"] = tuple(Edit(*one) for one in own["edits"])
            own["outputs"] = tuple(one.name for one in d.open_outputs)
            return CoverageResult, dict(own, strict=d.strict)
        case runs.Exploration():
            own["instances"] = tuple(
                Instance(
                    i.sizes | i.parameters, i.states, i.distinct, i.depth, i.complete, i.limited
                )
                for i in d.instances
            )
            return ExploreResult, dict(own, ending=d.ending, violated=d.violated)
        case modules.Build():
            proved = d.validation is not None
            own["out_of_time"] = d.out_of_time
            own["left_open"] = tuple(d.left_open)
            return BuildResult, dict(own, path=Path(d.module), proved=proved, open=tuple(d.open))
        case modules.Validation():
            return ValidateResult, dict(own, spec=Path(d.spec))
        case runs.Run() | runs.Running():
            return SimulateResult, dict(own, steps=d.steps)
        case runs.TraceCheck():
            return TraceResult, dict(own, steps=d.steps, detail=d.detail or "")
        case runs.LogCheck():
            own["line"] = None if d.place is None else (d.place.file, d.place.line)
            own["allowed"] = tuple(d.allowed or ())
            return LogResult, dict(own, steps=d.steps, detail=d.detail or "")
        case histories.HistoryCheck():
            drawing = d.window and d.window.drawing
            return HistoryResult, dict(own, operations=d.operations, drawing=drawing)
        case histories.AdapterCheck():
            return AdapterResult, dict(own, calls=d.calls, outputs_compared=d.outputs_compared)
        case audit.Audit():
            properties = {one.name: one.status for one in d.properties}
            return AuditResult, dict(own, rows=d.rows, properties=properties)
        case _:
            raise TypeError(f"no function returns a {type(d).__name__}")
