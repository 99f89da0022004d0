"""The document of `audit`."""

from typing import Literal

from accordant.document.common import Document, Place, Record


class AuditedRow(Record, frozen=True):
    """A row of a `variable` such as `Store.holds`, with the text of each of its `keys`.

    It has no keys if a property is about the whole variable, as a sum is.
    """

    variable: str
    keys: list[str]


class AuditedProperty(Record, frozen=True):
    """A part of the proof's invariant, and its verdict on the rows.

    - `kind` is `safety` for a claim, `invariant` for a lemma in the spec, and `lemma` for one that
      was derived or inferred. Only the last has a `formula`.
    - `status` is `violated` for a claim that the rows break, and `not covered` for a lemma.
    - `reason` says why the status is `unknown`.
    - `offences` counts the counterexamples. The search for them ends at 1,000 per clause.
      `examples` lists up to 100, each as the rows that it consists of.
    - `values` has an entry for each example: the text of the property's variables that select rows
      without being their keys, such as the account whose sum is wrong.
    """

    name: str
    kind: Literal["safety", "invariant", "lemma"]
    place: Place | None
    formula: str | None
    status: Literal["holds", "violated", "not covered", "unknown", "reads no row"]
    reason: str | None
    offences: int
    examples: list[list[AuditedRow]]
    values: list[dict[str, str]]


class Audit(Document, frozen=True, kw_only=True, tag="audit"):
    """The result of `audit`.

    - `proof` is the status of the spec's safety proof, as `verify` names it.
    - `rows` has the number of rows that were read, for each service or group.
    - `reason` says why the status is `unknown` or `nothing checked`, or why a pass is not stored.
    - `conditions` lists what a pass assumes, beyond the assumptions of the proof.
    """

    proof: str
    rows: dict[str, int]
    properties: list[AuditedProperty]
    reason: str | None
    conditions: list[str]
    seconds: float
