"""The settings of each pipeline. A field is a keyword of the API and a flag of the command."""

# ruff: noqa: RUF009  # `option` returns a `field`

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import MISSING, dataclass, field, fields
from pathlib import Path
from typing import Any, ClassVar, Final, Literal, Self

from accordant.errors import UsageError
from accordant.modelcheck import LIVENESS_STATES
from accordant.options import kinds
from accordant.options.kinds import (
    COUNT,
    DIRECTORY,
    FILE,
    FLAG,
    INTEGER,
    SECONDS,
    SPEC,
    Kind,
    one_of,
    unchecked,
)

type Mode = Literal["stop", "rolling", "rollback"]
MODES: Final[tuple[Mode, ...]] = ("stop", "rolling", "rollback")
"""The ways to upgrade a cluster. Each includes the executions of the one before."""

TIME_LIMIT: Final = "time limit for the whole command; what is undecided by then is unknown"


def option(kind: Kind, help: str, default: object = None, *flags: str) -> Any:
    """Declare an option. Unless `flags` are given, its flag is its name.

    The flag of one that is true by default is `--no-NAME`, which `help` describes.
    """
    return field(default=default, metadata={"kind": kind, "help": help, "flags": flags})


def _previous(purpose: str) -> Any:
    return option(kinds.VERSIONS, f"{purpose} (repeatable, oldest first)", (), "--from")


def _mode(help: str) -> Any:
    return option(one_of(*MODES), help)


def _workers() -> Any:
    return option(kinds.SCHEDULER, "distribute the work over a Dask cluster")


def _jobs() -> Any:
    return option(COUNT, "number of cores to use (default: all)")


def _cache() -> Any:
    where = "the cache directory (default: `ACCORDANT_CACHE`, or the user's cache directory)"
    return option(kinds.CACHE, where, True, "--cache")


def _module_spec() -> Any:
    return option(SPEC, "the spec (default: the path recorded in the module)")


def _save_executions() -> Any:
    return option(DIRECTORY, "save each execution found, for `simulate --replay`")


def _itf() -> Any:
    return option(DIRECTORY, "save each execution found as an ITF trace")


@dataclass(frozen=True, kw_only=True)
class Settings:
    """Options whose values are checked."""

    @classmethod
    def of(cls, given: Mapping[str, Any]) -> Self:
        """Return the settings among some arguments. Raises `UsageError` for an invalid one."""
        return cls(
            **{
                one.name: one.metadata["kind"].check(one.name, given[one.name])
                for one in fields(cls)
                if one.name in given and not (given[one.name] is None and one.default is None)
            }
        )


@dataclass(frozen=True, kw_only=True)
class UpgradeSettings(Settings):
    """The options that select an upgrade."""

    previous: tuple[Path, ...] = _previous(
        "the spec or module of an earlier version to upgrade from"
    )
    mode: Mode | None = _mode("verify only this kind of upgrade, which must be safe")
    timeout: float = option(SECONDS, TIME_LIMIT, 300.0)


@dataclass(frozen=True, kw_only=True)
class ProofSettings(UpgradeSettings):
    """The options that `verify` and `build` share."""

    liveness_states: int = option(
        COUNT, "model check liveness in up to N states per instance", LIVENESS_STATES
    )
    size: tuple[tuple[str, int], ...] = option(
        kinds.SIZES,
        "numbers of nodes and values, and values of parameters, for liveness and linearizability",
        (),
    )
    jobs: int | None = _jobs()
    workers: str | None = _workers()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class VerifySettings(ProofSettings):
    """The options of `verify`."""

    only: tuple[str, ...] = option(
        kinds.NAMES, "verify only this claim, fact or action (repeatable)", ()
    )
    quick: bool = option(
        FLAG,
        "get an answer soon: use only written, derived and cached invariants, and search only "
        "briefly. This can miss a bug or a proof",
        False,
    )
    search: float | None = option(
        SECONDS,
        "search for a bug for about this long, counted in work (default: by the spec's size)",
    )
    infer: bool = option(FLAG, "do not infer missing invariants", True)
    infer_time: float | None = option(
        SECONDS,
        "time limit for invariant inference (default: until `--timeout`)",
    )
    counterexamples: int = option(COUNT, "show up to N for each property", 1)
    seed: int = option(INTEGER, "the random seed", 0)
    profile: bool = option(FLAG, "prove without the cache, and show where the time goes", False)
    details: bool = option(
        FLAG,
        "print all verdicts and instances, and whole states",
        False,
    )
    save_executions: Path | None = _save_executions()
    itf: Path | None = _itf()
    save_outlines: Path | None = option(
        DIRECTORY,
        "save an unfinished liveness `proof:`, and do not model check its claim",
    )
    save_proof: bool = option(
        FLAG, "write the proof file beside the spec, which makes later proofs quick", False
    )
    check: bool = option(
        FLAG,
        "recheck the verdicts with the independent checker",
        False,
        "--recheck",
    )
    certificate: Path | None = option(FILE, "recheck, and write a certificate for `check-proof`")
    skip: ClassVar[tuple[str, ...]] = ()
    """Stages of the proof that do not run. This is no option: `benchmarks/without.py` sets it."""
    is_only_printed: ClassVar[bool] = False

    def __post_init__(self) -> None:
        if self.mode is not None and self.only:
            raise UsageError("--mode cannot be combined with --only")
        if self.previous and self.only:
            raise UsageError("--from cannot be combined with --only")
        if self.save_proof and self.only:
            raise UsageError("--save-proof cannot be combined with --only")

    @property
    def rechecks(self) -> bool:
        """Whether the proof checker runs."""
        return self.check or self.certificate is not None

    @property
    def left_open(self) -> tuple[str, ...]:
        """The liveness claims that get only a share of the time. `verify` has no such option."""
        return ()

    def leaving_open(self, names: Iterable[str]) -> VerifySettings:
        """Return the settings for a caller that lets some liveness claims stay undecided."""
        given = tuple(names)
        return _LeavingOpen(**vars(self), names=given) if given else self


@dataclass(frozen=True, kw_only=True)
class PrintedSettings(VerifySettings):
    """For a report that is only printed, and so needs no execution of a scenario that happens."""

    is_only_printed: ClassVar[bool] = True


@dataclass(frozen=True, kw_only=True)
class _LeavingOpen(VerifySettings):
    names: tuple[str, ...] = ()

    @property
    def left_open(self) -> tuple[str, ...]:
        return self.names


@dataclass(frozen=True, kw_only=True)
class BuildSettings(ProofSettings):
    """The options of `build`."""

    output: Path = option(DIRECTORY, "output directory", Path("generated"))
    unproved: bool = option(
        FLAG, "skip verification and validation; the module's header records this", False
    )
    check: bool = option(FLAG, "write nothing; fail if a module is out of date", False, "--dry-run")
    leave_open: tuple[str, ...] = option(
        kinds.NAMES,
        "pass although this liveness claim is undecided; the module's header records this, and a "
        "counterexample still stops the build (repeatable)",
        (),
    )

    def __post_init__(self) -> None:
        if self.leave_open and self.unproved:
            raise UsageError("--leave-open cannot be combined with --unproved")

    @property
    def proof(self) -> VerifySettings:
        """The settings with which each spec is verified."""
        shared = VerifySettings(**{f.name: getattr(self, f.name) for f in fields(ProofSettings)})
        return shared.leaving_open(self.leave_open)


@dataclass(frozen=True, kw_only=True)
class CheckProofSettings(UpgradeSettings):
    """The options of `check-proof`."""

    spec: Path = option(SPEC, "the spec that the certificate was written for", MISSING)
    smtlib: Path | None = option(DIRECTORY, "write an SMT-LIB script for each obligation")
    jobs: int | None = _jobs()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class InferSettings(Settings):
    """The options of `infer`."""

    write: bool = option(FLAG, "write the invariants and liveness proofs into the spec", False)
    time: float = option(SECONDS, TIME_LIMIT, 300.0, "--timeout")
    seed: int = option(INTEGER, "the random seed", 0)
    jobs: int | None = _jobs()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class LemmaSettings(Settings):
    """The options of `try-lemmas`."""

    quick: bool = option(FLAG, "let the solver make its long attempts too", True)
    search: float = option(
        SECONDS,
        "search for an execution that violates a lemma for about this long; the limit counts "
        "work, not elapsed time",
        3.0,
    )
    timeout: float = option(SECONDS, TIME_LIMIT, 300.0)
    jobs: int | None = _jobs()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class CoverageSettings(Settings):
    """The options of `coverage`."""

    strict: bool = option(
        FLAG,
        "fail if any finding or undecided edit is not marked with a comment `# unclaimed: REASON`",
        False,
    )
    search: float = option(
        SECONDS,
        "if an edit breaks the proof, search for a violated claim for about this long, and five "
        "times as long if nothing else decides the edit; the limit counts work, not elapsed time",
        2.0,
    )
    timeout: float | None = option(SECONDS, f"{TIME_LIMIT} (default: none)")
    jobs: int | None = _jobs()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class ExploreSettings(Settings):
    """The options of `explore`."""

    size: tuple[tuple[str, int], ...] = option(
        kinds.SIZES,
        "numbers of nodes and values, and values of parameters. With int=N, each integer is at "
        "most N away from zero, from a number in the spec, or from a parameter. With list=N, "
        "each list has at most N elements. The sizes that you leave out grow during the search",
        (),
    )
    time: float | None = option(
        SECONDS, f"{TIME_LIMIT} (default 60, or none with `--size`)", None, "--timeout"
    )
    memory: float = option(
        kinds.GIGABYTES,
        "memory limit for states; beyond it, the queue of unexplored states moves to a file",
        4.0,
    )
    symmetry: bool = option(
        FLAG,
        "turn off symmetry reduction, which merges states that differ only in names",
        True,
        "--no-symmetry",
        "--all-names",
    )
    resume: bool = option(
        FLAG, "continue from the checkpoint of an interrupted or timed-out search", False
    )
    seed: int = option(INTEGER, "the random seed of the search for deep bugs", 0)
    save_executions: Path | None = _save_executions()
    itf: Path | None = _itf()
    jobs: int | None = _jobs()
    workers: str | None = _workers()


@dataclass(frozen=True, kw_only=True)
class ValidateSettings(Settings):
    """The options of `validate`."""

    spec: Path | None = _module_spec()
    previous: tuple[Path, ...] = _previous("an earlier version that was given to `build`")
    timeout: float = option(SECONDS, TIME_LIMIT, 300.0)
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class SimulateSettings(Settings):
    """The options of `simulate`. `replay` is a path or a schedule, and `play` maps to players."""

    nodes: Mapping[str, int] | str | None = option(
        unchecked("ROLE=N,…"), "number of nodes per role (default 3), and parameter values"
    )
    constants: Path | None = option(
        FILE,
        "the values of constants: a TOML table for each role or node, and `[constants]` for shared "
        "ones (default: random for each seed)",
    )
    seeds: int = option(COUNT, "number of seeds to run", 100)
    steps: int | None = option(
        COUNT, "handler steps per seed (default: 200, and up to 800 in seeds with few faults)"
    )
    first_seed: int = option(INTEGER, "the first seed", 0)
    check: Literal["every", "end", "off"] = option(
        one_of("every", "end", "off"),
        "evaluate properties after every step or at the end; `off` also skips conformance checking",
        "every",
        "--evaluate",
    )
    safety_only: bool = option(
        FLAG, "evaluate safety properties, not invariants or `eventually` properties", False
    )
    on_demand: bool = option(
        FLAG, "also test the `eventually` properties marked `on demand`", False
    )
    faults: Literal["all", "none"] | None = option(
        one_of("all", "none"),
        "inject every kind of fault in each seed, or none (default: most seeds have a mix, and "
        "others no faults, one kind, or a storm)",
    )
    call_time: int | Mapping[str, int] | str | None = option(
        unchecked("[NAME=]MS,…"),
        "milliseconds that a call takes while liveness is tested, after the faults have stopped; "
        "NAME is a service or `Service.operation` (default 0)",
    )
    spec: Path | None = _module_spec()
    previous: tuple[Path, ...] = _previous(
        "start the nodes in this version, and upgrade them during each run"
    )
    mode: Mode | None = _mode(
        "the kind of upgrade (default: the strongest kind that was proved, or else rolling)"
    )
    play: Mapping[str, Any] | None = option(
        unchecked("NAME=CODE", repeatable=True),
        "model-based testing: let your own code play a role or a node; CODE is a command that "
        "speaks JSON lines, or FILE.py:CLASS (repeatable)",
    )
    play_timeout: float | None = option(
        SECONDS, "with `--play`: time limit for each step of your code (default 10)"
    )
    allow_omissions: bool = option(
        FLAG, "with `--play`: let your code ignore events, and omit messages and timers", False
    )
    large_integers: bool = option(
        FLAG, "with `--play`: also give your code integers beyond 2^53", False
    )
    maelstrom: bool = option(
        FLAG,
        "with `--play`: run an unmodified Maelstrom program in real time, and check what its "
        "clients see; `--seeds` then defaults to 2",
        False,
    )
    duration: float | None = option(
        SECONDS, "with `--maelstrom`: the length of each run (default 15)"
    )
    replay: Any = option(
        unchecked("FILE", Path),
        "replay the run that is saved in this file, instead of making random runs",
    )
    save: bool | Path = option(
        kinds.OPTIONAL_FILE,
        "where to save a failing run for `--replay`, after shortening it (default: "
        "violation-SEED.json)",
        False,
    )
    timeout: float | None = option(SECONDS, f"{TIME_LIMIT} (default: none)")
    jobs: int | None = _jobs()
    workers: str | None = _workers()

    def __post_init__(self) -> None:
        if self.play is None and (self.allow_omissions or self.play_timeout is not None):
            raise UsageError("--allow-omissions and --play-timeout need --play")
        if self.play is None and (self.large_integers or self.maelstrom):
            raise UsageError("--large-integers and --maelstrom need --play")
        if self.duration is not None and not self.maelstrom:
            raise UsageError("--duration needs --maelstrom")
        if self.maelstrom and self.replay is not None:
            raise UsageError("a run in real time cannot be replayed; give its seed to --first-seed")
        unused = self.allow_omissions, self.large_integers, self.safety_only, self.on_demand
        if self.maelstrom and (any(unused) or self.constants is not None):
            raise UsageError(
                "--maelstrom cannot be combined with --allow-omissions, --large-integers, "
                "--safety-only, --on-demand or --constants"
            )
        others = self.previous or self.mode or self.workers or self.check != "every"
        if self.play is not None and others:
            raise UsageError(
                "--play cannot be combined with --from, --mode, --workers or --evaluate"
            )
        if self.on_demand and (
            self.previous or self.mode or self.safety_only or self.check == "off"
        ):
            raise UsageError(
                "--on-demand cannot be combined with --from, --mode, --safety-only or "
                "--evaluate off, which leave out liveness"
            )
        if self.call_time is not None and self.replay is not None:
            raise UsageError("--call-time cannot be combined with --replay: a schedule has its own")
        without_liveness = self.previous or self.mode or self.safety_only or self.check == "off"
        if self.call_time is not None and (without_liveness or self.maelstrom):
            raise UsageError(
                "--call-time cannot be combined with --from, --mode, --safety-only, "
                "--evaluate off or --maelstrom, which have no stable phase"
            )


@dataclass(frozen=True, kw_only=True)
class ConformanceSettings(Settings):
    """The options of `check-trace` for both kinds of input."""

    spec: Path = option(SPEC, "the spec to check against", MISSING)
    timeout: float | None = option(SECONDS, f"{TIME_LIMIT} (default: none)")


@dataclass(frozen=True, kw_only=True)
class TraceSettings(ConformanceSettings):
    """The options of `check-trace` for traces of Accordant's nodes."""

    module: kinds.PathLike | None = option(
        unchecked("FILE", Path), "the module that the nodes ran (default: generated from the spec)"
    )
    previous: tuple[Path, ...] = _previous("an earlier version that nodes ran")
    mode: Mode | None = _mode("the kind of upgrade (default: the one that the traces show)")
    properties: int | Literal["never", "end"] = option(
        kinds.INTERVAL, "also evaluate the properties, after every N steps or at the `end`", "never"
    )
    safety_only: bool = option(FLAG, "evaluate safety properties, not invariants", False)
    service: Mapping[str, str] | Iterable[str] = option(
        unchecked("NAME=URL", repeatable=True),
        "read a service's final state from this URL (default: from the file that a local cluster "
        "writes when it stops)",
        (),
    )


@dataclass(frozen=True, kw_only=True)
class LogSettings(ConformanceSettings):
    """The options of `check-trace` for logs of other programs."""

    map: Callable[..., Any] | str | None = option(
        unchecked("FILE.py:FUNCTION"),
        "for logs: a Python function that translates a line into events",
    )
    nodes: Mapping[str, int | Sequence[str]] | str | None = option(
        unchecked("ROLE=NAME,…", repeatable=True),
        "for logs: the nodes of a role or their number, and parameter values",
    )
    logged: Iterable[str] | str = option(
        unchecked("EVENT,…", repeatable=True),
        "for logs: events that the program always logs, or `all`; if such an event is not in the "
        "log, it did not happen",
        (),
    )
    optional: Iterable[str] | str = option(
        unchecked("EVENT,…", repeatable=True),
        "for logs: events that the program logs only sometimes",
        (),
    )
    unsynced: Iterable[str] | str = option(
        unchecked("EVENT,…", repeatable=True),
        "for logs: events that are logged before they are on disk, so that a crash can undo them; "
        "or `all`",
        (),
    )
    mid_run: int | None = option(
        COUNT,
        "for logs: the nodes were already running when the log began; each node's first N events "
        "may receive messages that were sent before that",
    )
    constants: Path | None = option(FILE, "for logs: the values of constants, as for `simulate`")
    search: int = option(COUNT, "for logs: how many steps to try for one line", 100_000)


@dataclass(frozen=True, kw_only=True)
class AuditSettings(Settings):
    """The options of `audit`."""

    parameters: Mapping[str, int] | str | None = option(
        unchecked("NAME=N,…"), "the values of parameters, if no service has recorded them"
    )
    constants: Path | None = option(
        FILE, "a TOML file with a table `[constants]`, if no service has recorded the constants"
    )
    pauses: bool = option(
        FLAG,
        "assume that the nodes will start as after a crash, which resets their volatile variables",
        True,
    )
    timeout: float = option(SECONDS, TIME_LIMIT, 3600.0)
    jobs: int | None = _jobs()
    cache: bool | Path = _cache()


@dataclass(frozen=True, kw_only=True)
class HistorySettings(Settings):
    """The options of `check-history`."""

    model: str | None = option(one_of("register", "kv", "mutex", "store"), "a built-in model")
    spec: Path | None = option(SPEC, "a spec whose `object` or `service` is the model")
    object: str | None = option(unchecked("NAME"), "the object or service, if the spec has several")
    initial: str | None = option(
        unchecked("JSON"), "the initial value of the model `register`, `kv` or `mutex`"
    )
    independent: bool = option(
        FLAG,
        "check each key as a separate object; the key comes first in each operation's value "
        "or arguments, as in [KEY, VALUE]",
        False,
    )
    search: int = option(COUNT, "how many steps of the model to try", 10_000_000)
    timeout: float = option(SECONDS, TIME_LIMIT, 300.0)
    save: bool | Path = option(
        kinds.OPTIONAL_FILE,
        "where to write the drawing of a violation (default: the history's name with .svg)",
        False,
    )

    def __post_init__(self) -> None:
        if (self.model is None) == (self.spec is None):
            raise UsageError("give either --model (register, kv, mutex or store) or --spec")
        if self.object is not None and self.spec is None:
            raise UsageError("--object needs --spec")
        if self.initial is not None and self.model in (None, "store"):
            raise UsageError("--initial needs --model register, kv or mutex")


@dataclass(frozen=True, kw_only=True)
class AdapterSettings(Settings):
    """The options of `check-adapter`."""

    relay: tuple[str, ...] = option(
        kinds.SYSTEMS,
        "a test system behind the adapter, as HOST:PORT or a URL, whose requests and replies are "
        "held and lost (repeatable; default: the server in the URL or in `DATABASE_URL`)",
        (),
    )
    rounds: int = option(COUNT, "number of rounds, each with all schedules of one race", 60)
    callers: int = option(COUNT, "number of callers, each with its own connection and name", 4)
    processes: int = option(
        COUNT, "number of processes for the callers; with 1 they run in the check's own", 2
    )
    seed: int = option(INTEGER, "the random seed of the calls", 0)
    schedule: str | None = option(kinds.NAME, "run only this schedule, which a report has named")
    stall: float = option(
        SECONDS, "withhold a reply for so long, to reach the adapter's own timeout", 1.5
    )
    call_timeout: float = option(SECONDS, "a call that takes longer has an unknown outcome", 10.0)
    search: int = option(
        COUNT, "how many operations to evaluate in one search for a valid order", 300_000
    )
    timeout: float = option(SECONDS, TIME_LIMIT, 300.0)
    nodes: Mapping[str, int] | str | None = option(
        unchecked("ROLE=N,…"),
        "parameter values, and how many nodes can appear as arguments of calls (default 3 per "
        "role)",
    )
    constants: Path | None = option(FILE, "the values of shared constants, as for `simulate`")

    def __post_init__(self) -> None:
        if self.callers < 2:
            raise UsageError("--callers must be at least 2, or no calls would overlap")
