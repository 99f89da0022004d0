"""The tools' arguments and their answer. Docstrings and descriptions are what an agent reads."""

from typing import Annotated, Any, Final, NamedTuple

from msgspec import Meta, Struct, to_builtins

type _Size = Annotated[int, Meta(ge=0)]
type _Count = Annotated[int, Meta(ge=1)]


class Tool(Struct, frozen=True, forbid_unknown_fields=True):
    """The arguments of a call."""


class Guide(Tool, frozen=True):
    """Return the guide to the Accordant language. Read it before you write or change a spec."""

    example: Annotated[
        str, Meta(description="return this bundled spec with its proof instead, such as paxos")
    ] = ""
    topic: Annotated[
        str, Meta(description="return this part of the language reference instead, such as clocks")
    ] = ""


class Explain(Tool, frozen=True):
    """Explain an error or warning about a spec, with an example and its fix."""

    code: Annotated[str, Meta(description="such as E207")]


class Job(Tool, frozen=True):
    """A call that works on a spec, in a process of its own. Its answer is compact."""

    spec: Annotated[str, Meta(description="the path of an .accord file in the server's folder")]
    timeout: Annotated[
        float,
        Meta(gt=0, le=3600, description="seconds; what is undecided by then is unknown"),
    ] = 45.0  # with the time to stop, below the minute after which many clients give up


class DetailedJob(Job, frozen=True):
    """A job whose answer also has its document and counterexamples, unless it is `compact`."""

    compact: Annotated[
        bool,
        Meta(
            description="recommended: return only status, reach and report, which have every "
            "verdict with its limits, and the counterexample"
        ),
    ] = False


class Check(DetailedJob, frozen=True):
    """Compile a spec, and return its errors and warnings. This decides none of its claims.

    Pass `compact: true`.
    """


class Verify(DetailedJob, frozen=True):
    """Prove a spec's claims for any number of nodes, or find a counterexample.

    Missing invariants are inferred, which can take minutes; finished proofs are cached. Liveness
    without a written proof is model checked in small instances. Pass `quick: true` after each
    edit, and call it without that if the answer leaves something untried. Pass `compact: true`,
    unless you need the result as data.
    """

    only: Annotated[
        tuple[str, ...], Meta(description="check only these claims, without inference")
    ] = ()
    infer: Annotated[bool, Meta(description="whether to infer missing invariants")] = True
    size: Annotated[
        dict[str, _Size],
        Meta(description="numbers of nodes and values, for liveness and linearizability"),
    ] = {}
    details: Annotated[
        bool, Meta(description="also return proved obligations, whole states and inferred lemmas")
    ] = False
    quick: Annotated[
        bool,
        Meta(
            description="recommended while editing: answer in seconds with the proof, a shallow "
            "bug or a failing step for each claim, and say what is undecided or was not tried"
        ),
    ] = False


class Coverage(DetailedJob, frozen=True):
    """List the small edits of a proved spec's code after which every claim is still proved.

    Call it after `verify` says `proved`. If an edit would be a bug, add a claim that it breaks.
    Accept a line with `# unclaimed: REASON` only if it does not matter to any requirement. Results
    are cached, so call it again if time runs out. Pass `compact: true`, unless you need the edits
    as data.
    """


class Explore(DetailedJob, frozen=True):
    """Look for a violation of safety in every reachable state of small instances.

    It needs no invariants, so it is the quickest way to find a bug. A pass is no proof. Pass
    `compact: true`, unless you need the result as data.
    """

    size: Annotated[
        dict[str, _Size],
        Meta(
            description='numbers of nodes and values, such as {"Node": 3, "Term": 3}; those that '
            "are left out grow until the time limit"
        ),
    ] = {}


class Simulate(DetailedJob, frozen=True):
    """Generate a spec's code, and run it with random faults, checking each step and the claims.

    It reaches larger clusters and longer runs than `explore`. A pass is no proof. Pass
    `compact: true`, unless you need the result as data.
    """

    nodes: Annotated[
        dict[str, _Size], Meta(description="nodes per role (default 3), and values of parameters")
    ] = {}
    seeds: Annotated[_Count, Meta(description="the number of runs")] = 100
    steps: Annotated[_Count, Meta(description="handler steps per run")] = 200


class Infer(Job, frozen=True):
    """Find the invariants and liveness proofs that a spec lacks, as text to add to it.

    The file is not changed. If the proof stays open, the report has the lemmas that were proved and
    a step that breaks a claim. Then state what excludes that step with `try_lemmas`.
    """


class TryLemmas(Job, frozen=True):
    """Try candidate invariants, without changing the spec's file.

    Each is proved, or refuted by an execution, or shown with the step that breaks it. They may use
    each other and the spec's invariants. Add those that are proved to the spec.
    """

    lemmas: Annotated[
        dict[str, str],
        Meta(description='formulas by name, such as {"small": "forall n: Node: n.count <= 3"}'),
    ] = {}

    def __post_init__(self) -> None:
        if not self.lemmas:
            raise ValueError("`lemmas` needs at least one formula")


TOOLS: Final[dict[str, type[Tool]]] = {
    "guide": Guide,
    "check": Check,
    "explore": Explore,
    "verify": Verify,
    "coverage": Coverage,
    "infer": Infer,
    "try_lemmas": TryLemmas,
    "simulate": Simulate,
    "explain": Explain,
}


class Answer(Struct, frozen=True):
    """The result of a job.

    `reach` says what the `status` establishes, and what it does not. `report` is the text that the
    command prints, and `document` what it prints with `--json`, if it got that far.
    `counterexamples` has the states of each as data, in ITF's encoding; after the first state, only
    the variables that changed. A `compact` call gets neither of these two.
    """

    status: str
    reach: str
    report: str
    document: dict[str, Any] | None = None
    counterexamples: list[dict[str, Any]] = []


class SoFar(NamedTuple):
    """The `text` of what a running job knows. It is encoded as an array, unlike an `Answer`."""

    text: str


def fields(answer: Answer, job: Job) -> dict[str, Any]:
    """Return an answer as data. A compact one omits keys: `[]` would mean no counterexample."""
    compact = not isinstance(job, DetailedJob) or job.compact
    data = to_builtins(answer)
    return {key: data[key] for key in (("status", "reach", "report") if compact else data)}


def no_verdict(status: str, report: str, document: dict[str, Any] | None = None) -> Answer:
    """Return the answer of a job that decided nothing."""
    return Answer(status, "Nothing was established about the spec's claims.", report, document)
