"""The names of the engines of a proof. `pipeline/proof/stages/` says when each one runs."""

from enum import StrEnum


class Stage(StrEnum):
    """What `verify`, `verify --from` and `infer` try, as `--profile` names it."""

    SAVED = "proof-file"
    """Prove with the lemmas and hints of the proof file, until an obligation needs more."""

    SCENARIOS = "scenarios"
    """Check the scenarios that expect a violation."""

    SEARCH = "search"
    """Search for a bug: first, and again while a claim is open."""

    CACHED = "cached-lemmas"
    """Prove with the lemmas that were stored for this model, or for the same claims."""

    WRITTEN = "written-proof"
    """Prove with the spec's own invariants, until an obligation is seen to fail or to be hard."""

    LAST_RUN = "last-run"
    """Prove with the lemmas of the last run, although the claims have changed."""

    DERIVED = "derived-lemmas"
    """Read candidate lemmas off the code, and select those that the claims need."""

    STUCK_RUNS = "stuck-runs"
    """Search for a livelock on a stable network, before hard proofs of safety use up the time."""

    VERDICTS = "verdicts"
    """Decide each claim with the selected lemmas, and find the steps that fail."""

    QUORUM_FACTS = "quorum-facts"
    """Add the facts about quorums that failing steps lack."""

    INFERENCE = "inference"
    """Infer invariants."""

    LIVENESS = "liveness"
    """Give the time that is left to the liveness claims that had to wait for inference."""
