"""The document of `coverage`."""

from typing import Literal

from accordant.document.common import Document, Place, Record

Outcome = Literal["unclaimed", "lemma only", "caught", "undecided", "not tried"]


class Edit(Record, frozen=True, omit_defaults=False):
    """An edit of a `unit` of the code, in the spec's words as `text`.

    To apply it, put the `replacement` for the `original` text at `place`. Its `outcome` is one of:

    - `unclaimed`: every claim is still proved.
    - `lemma only`: it breaks the lemma `by`, but a short search has found no violated claim.
    - `caught`: it breaks the claim `by`, or the proof of that.
    - `undecided`: neither is known of the claim `by`.
    - `not tried`: the time limit came first.

    If a comment accepts it, `accepted` is the reason, and `mark` the line of that comment.
    """

    unit: str
    kind: Literal["condition", "assignment", "durable", "amount", "boolean", "member"]
    text: str
    place: Place
    original: str
    replacement: str
    outcome: Outcome
    by: str | None
    accepted: str | None
    mark: int | None


class UnclaimedOutput(Record, frozen=True, omit_defaults=False):
    """An output that no claim mentions. If a mark accepts it, `accepted` is the reason."""

    name: str
    place: Place
    accepted: str | None


class Mark(Record, frozen=True):
    """A comment `# unclaimed: REASON`, and the number of edits and outputs that it `accepts`."""

    place: Place
    reason: str
    accepts: int


class Coverage(Document, frozen=True, kw_only=True, tag="coverage"):
    """The result of `coverage`.

    `edits` has all that compile and change the model. Claims that are `on_demand` were left out.
    If it is `strict`, an unclaimed edit or output without a mark fails the command.
    """

    strict: bool
    outputs: list[UnclaimedOutput]
    edits: list[Edit]
    marks: list[Mark]
    on_demand: list[str]
    seconds: float

    def open_edits(self, *outcomes: Outcome) -> list[Edit]:
        """Return the edits with some outcomes that no mark accepts."""
        return [one for one in self.edits if one.outcome in outcomes and one.accepted is None]

    @property
    def open_outputs(self) -> list[UnclaimedOutput]:
        """The outputs that no claim mentions and no mark accepts."""
        return [one for one in self.outputs if one.accepted is None]

    @property
    def has_findings(self) -> bool:
        """Whether an output or an edit certainly needs a claim or a mark."""
        return bool(self.open_outputs or self.open_edits("unclaimed"))
