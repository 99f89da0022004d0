"""Inference of the inductive invariants that a proof needs.

Nothing here is trusted: an inferred invariant counts once `prove` has proved it for all sizes.
"""

# mypy: implicit-reexport

lazy from accordant.inference.advisor import needs
lazy from accordant.inference.find import Found, Options
lazy from accordant.inference.lasting import lasting_outlines
lazy from accordant.inference.patience import STALLED, patience_for
lazy from accordant.inference.portfolio import find_in_parallel
lazy from accordant.inference.quorum_facts import further_facts, missing_facts
lazy from accordant.inference.sampled_facts import Sampled
