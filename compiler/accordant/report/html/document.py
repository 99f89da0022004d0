"""What a page shows, as data. The page's own script reads the same, as JSON.

Nothing here knows HTML, or what command the results are of. `types.js` has the shapes for the
script; a test compares the two.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal

type Tone = Literal["good", "bad", "open", "plain"]
"""How a verdict is shown: it holds, it does not, nobody knows, or it is no verdict."""

type Kind = Literal[
    "message", "request", "timeout", "crash", "forge", "call", "unanswered", "late", "other"
]
"""What makes a node take a step."""

ABSENT: Final = "—"
"""The value of a place that there is not."""

type Lines = tuple[int, int]
"""The first and the last line of something in the spec, from 1."""


def tone_of(status: str) -> Tone:
    """Return how a status is shown."""
    good = ("proved", "holds", "happens", "kept", "as expected", "no violation", "conforms")
    bad = ("refuted", "vacuous", "unreachable handler", "does not happen")
    return (
        "good" if status in good else "bad" if status in (*bad, "violation", "deviates") else "open"
    )


@dataclass(frozen=True, slots=True)
class Claim:
    """A claim and the verdict on it.

    `group` is the heading under which it stands. `remarks` say more, a sentence each. `leans_on`
    has the names of other claims that its proof uses. `execution` is the index of the one that
    shows it.
    """

    group: str
    name: str
    tone: Tone
    verdict: str
    remarks: tuple[str, ...] = ()
    lines: Lines | None = None
    leans_on: tuple[str, ...] = ()
    execution: int | None = None


@dataclass(frozen=True, slots=True)
class Region:
    """A piece of the spec, and what leans on it: names of claims.

    A claim is leaned on by those whose proofs use it, a handler by those that it must keep, a
    variable or message by those that speak of it.
    `broken` are those that it does not. A line that no claim needs has `remarks` instead.
    """

    kind: Literal["claim", "handler", "declaration", "assumption", "unclaimed", "accepted"]
    name: str
    lines: Lines
    leaning: tuple[str, ...] = ()
    broken: tuple[str, ...] = ()
    remarks: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Spec:
    """A spec: its file, its text, and what is known of its lines."""

    path: str
    text: str
    regions: tuple[Region, ...] = ()


@dataclass(frozen=True, slots=True)
class Change:
    """A place in a state (`a1.promised`) whose value is another one.

    One that is `implied` by its step is not listed beside it.
    """

    place: str
    before: str
    after: str
    implied: bool = False


@dataclass(frozen=True, slots=True)
class Send:
    """A message that a step sends. It is `lost` if the counterexample needs it not to arrive."""

    message: str
    receiver: str
    lost: bool = False


@dataclass(frozen=True, slots=True)
class PageStep:
    """A step of one node.

    `event` is what happens (`Prepare(b1)`), `name` what it is called without its values, by which
    steps are filtered. `sender` and `sent` are of a message: who sent it, and the index of the step
    in which, if that is among the steps. `records` are what the step sent, was asked and told.
    `lines` are those of its handler. `up`: whether the node is up from then on, if that changes.
    `duplicate`: whether the node has received the same message from the same sender before.
    `arrow` has the ends of a call or of its answer.
    """

    node: str
    kind: Kind
    event: str
    name: str
    sender: str | None = None
    sent: int | None = None
    choices: tuple[str, ...] = ()
    changes: tuple[Change, ...] = ()
    records: tuple[str, ...] = ()
    lines: Lines | None = None
    up: bool | None = None
    duplicate: bool = False
    arrow: tuple[str, str] | None = None
    sends: tuple[Send, ...] = ()


@dataclass(frozen=True, slots=True)
class Execution:
    """An execution: `nodes` by role, the first state, and the steps.

    `ending` says what is so in the last state, in a sentence, and `ending_lines` where the spec
    says it. `facts` say what there is: elements, parameters, constants. `past` has the records of
    what was sent, asked and told before the first step, and `given` the places whose first values
    matter. `marks` are texts about the state after so many steps. The steps from the index `loop`
    repeat forever. `because` has the values that make the claim false.
    """

    title: str
    tone: Tone
    nodes: Mapping[str, tuple[str, ...]]
    initial: Mapping[str, str]
    steps: tuple[PageStep, ...]
    remarks: tuple[str, ...] = ()
    facts: Mapping[str, str] | None = None
    ending: str = ""
    ending_lines: Lines | None = None
    past: tuple[str, ...] = ()
    given: tuple[str, ...] = ()
    marks: tuple[tuple[int, str], ...] = ()
    loop: int | None = None
    because: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Picture:
    """A drawing that was made elsewhere, as SVG."""

    title: str
    svg: str


@dataclass(frozen=True, slots=True)
class GraphNode:
    """A claim in the dependency graph of a proof.

    `needs` are other nodes. `open` has the actions for which it is not proved, and `execution` is
    the index of a counterexample.
    """

    name: str
    kind: str
    inferred: bool
    status: str
    tone: Tone
    text: str
    needs: tuple[str, ...]
    open: tuple[str, ...]
    execution: int | None


@dataclass(frozen=True, slots=True)
class NextStep:
    """What to do about a failure. `claim` is the one to work on, if any; `lines` are by label."""

    claim: str
    lines: Mapping[str, tuple[str, ...]]
    advice: str
    command: str


@dataclass(frozen=True, slots=True)
class Part:
    """The results on one protocol. `text` has them as the terminal does; `logs` are by title.

    `claims_first`: what is claimed says more than the executions, and stands above them.
    """

    title: str
    tone: Tone
    verdict: str
    summary: str = ""
    figures: Mapping[str, str] | None = None
    remarks: tuple[str, ...] = ()
    claims: tuple[Claim, ...] = ()
    executions: tuple[Execution, ...] = ()
    pictures: tuple[Picture, ...] = ()
    logs: Mapping[str, str] | None = None
    spec: Spec | None = None
    text: str = ""
    claims_first: bool = False
    graph: tuple[GraphNode, ...] = ()
    next: NextStep | None = None


@dataclass(frozen=True, slots=True)
class Position:
    """The explorer's answer: the state `at` so many steps of the path with this `revision`.

    Of the enabled steps, the `offers`, the first `changing` ones have an effect. The
    `execution` is there if the page has to draw the path again. The `part` has the spec,
    which another window may have read again.
    """

    revision: int
    at: int
    claims: tuple[Claim, ...]
    offers: tuple[str, ...]
    changing: int
    part: Part
    execution: Execution | None = None
    message: str = ""


@dataclass(frozen=True, slots=True)
class Document:
    """A page. `unfinished` says why there may be less in it than the command would have found."""

    command: str
    version: str
    parts: tuple[Part, ...]
    unfinished: str = ""
