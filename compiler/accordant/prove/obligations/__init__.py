"""What has to be shown of a model, and what a request to the prover consists of.

Read `generation` first. A proof keeps three things apart: `VerifyOptions` has its settings, and is
frozen; the stages add what they learn to `Findings`; and an `Observer` is told of its progress,
from which a report can be made while it runs. No callback steers a proof.
"""

# mypy: implicit-reexport

lazy from accordant.prove.obligations.cache_keys import Seals
lazy from accordant.prove.obligations.counterexample import (
    GLANCE,
    GROUNDING,
    QUERY_WORK,
    Context,
    CounterexampleFinder,
    Size,
    goal_of,
)
lazy from accordant.prove.obligations.findings import DerivedLemmas, Findings, StuckSearch
lazy from accordant.prove.obligations.generation import (
    Encodings,
    Generator,
    Obligations,
    Transition,
    consequence,
    contradiction,
    digest,
    exclusion,
    has_integers,
    has_sums,
    hypothesis,
    normal_form,
    obligations,
    opened,
    total_digest,
    uses_sums,
)
lazy from accordant.prove.obligations.observer import NOBODY, News, Observer, Progress, StillOpen
lazy from accordant.prove.obligations.request import Failing, Resources, Stopping, Strategy
lazy from accordant.prove.obligations.theory import Effort, Failures, Finding, Theory
