"""The document of `coverage`."""

from typing import Final, Literal

from accordant.document.common import Document, Place, Record

Outcome = Literal["unclaimed", "lemma only", "caught", "undecided", "not tried"]

UNDECIDED: Final[tuple[Outcome, ...]] = ("lemma only", "undecided")
"""The outcomes of an edit that was tried, and that may or may not violate a claim."""


class Edit(Record, frozen=True, omit_defaults=False):
    """An edit that `coverage` makes in the code.

    `text` describes the edit, and `unit` names the part of the code, such as a handler. To apply
    the edit, replace the text `original` at `place` with `replacement`. `outcome` is one of:

    - `unclaimed`: every claim is still proved. If `by` names a lemma, the edit breaks that one,
      and the claims are proved without it.
    - `lemma only`: the edit breaks the lemma named in `by`. Neither a proof without that lemma nor
      a violated claim was found.
    - `caught`: the edit breaks the claim named in `by`, or its proof.
    - `undecided`: it is not known whether the edit breaks the claim named in `by`.
    - `not tried`: the time limit came first.

    If a comment accepts the edit, `accepted` has its reason, and `mark` its line.
    """

    unit: str
    kind: Literal["condition", "assignment", "durable", "amount", "boolean", "member", "jump"]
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


class Mark(Record, frozen=True, omit_defaults=False):
    """A comment `# unclaimed: REASON`, and the number of edits and outputs that it `accepts`.

    So many of these edits are `undecided`: their outcome is `undecided` or `lemma only`, so they
    may violate a claim.
    """

    place: Place
    reason: str
    accepts: int
    undecided: int = 0


class Coverage(Document, frozen=True, kw_only=True, tag="coverage"):
    """The result of `coverage`.

    - `edits` lists every edit that compiles and changes the model.
    - `on_demand` lists the claims that were skipped because they are marked `on demand`.
    - `strict` says whether `--strict` was given. An unclaimed edit or output then fails the
      command, and so does an edit that is not decided, unless a comment accepts it.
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
