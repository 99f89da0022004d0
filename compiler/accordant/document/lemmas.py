"""The document of `try-lemmas`."""

from typing import Literal

from accordant.document.common import Document, Execution, Record
from accordant.document.proofs import Counterexample


class Tried(Record, frozen=True):
    """The verdict on a candidate lemma, or on a claim of the spec with the candidates' help.

    - A claim that is `refuted` has an `execution`, unless it is a fact about quorums. One that is
      `not inductive` has the `step` that breaks it. `text` has the lines that the report shows.
    - `needs` lists the candidates that its proof uses.
    - `waits_for` lists the unproved claims and candidates that its proof uses. If there are any,
      no step is known to break it, but its status is `unknown`.
    """

    name: str
    status: Literal["proved", "vacuous", "refuted", "not inductive", "unknown"]
    text: list[str] = []
    needs: list[str] = []
    waits_for: list[str] = []
    execution: Execution | None = None
    step: Counterexample | None = None


class LemmaTrial(Document, frozen=True, kw_only=True, tag="try-lemmas"):
    """The result of `try-lemmas`.

    `claims` has the spec's own facts, safety claims, invariants and assertions. The status is
    `proved` only if they and all `lemmas` are. `problems` lists other reasons why `verify` would
    not pass, such as an unreachable handler. Liveness, linearizability, scenarios and upgrades are
    not checked.
    """

    lemmas: list[Tried]
    claims: list[Tried]
    problems: list[str]
