"""The stages of a proof, in their order. `pipeline/proof/stages/` runs them."""

from __future__ import annotations

from enum import StrEnum


class Stage(StrEnum):
    """What `verify`, `verify --from` and `infer` try next, the cheapest first.

    The first stage that decides the claims ends the run. A command may have nothing to do in one.
    """

    CACHED = "cached-lemmas"
    """Prove with the lemmas that were stored for this model, or for the same claims."""

    WRITTEN = "written-proof"
    """Prove with the spec's own invariants, until an obligation is seen to fail or to be hard."""

    LAST_RUN = "last-run"
    """Prove with the lemmas of the last run, although the claims have changed."""

    FIRST_SEARCH = "first-search"
    """Search for a bug for a moment, since no lemma helps a spec that is wrong."""

    DERIVED = "derived-lemmas"
    """Read candidate lemmas off the code, and select those that the claims need. After a head
    start, the selection gives way to the second search, the deep one and the small instances."""

    SECOND_SEARCH = "second-search"
    """Continue the search in a large spec, if a claim is still open."""

    FIRST_INFERENCE = "first-inference"
    """Try the provenance lemmas, which need no samples from C."""

    DEEP_SEARCH = "deep-search"
    """Search large instances by novelty."""

    SMALL_INSTANCES = "small-instances"
    """Search small instances exhaustively, before anything slow is spent on a proof."""

    VERDICTS = "verdicts"
    """Decide each claim with the selected lemmas, and find the steps that fail."""

    QUORUM_FACTS = "quorum-facts"
    """Add the facts about quorums that failing steps lack."""

    INFERENCE = "inference"
    """Infer invariants, beside the long search for a counterexample."""

    PAST_INVARIANTS = "past-invariants"
    """Search for violations of the claims that a refuted invariant has left open."""

    LIVENESS = "liveness"
    """Give the time that is left to the liveness claims that had to wait for inference."""
