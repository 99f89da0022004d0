"""The verdict on each claim of a spec, with the lemmas that were derived, inferred or saved.

Read `claims` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.lemmas.claims import (
    FIRST_CHECK,
    VerifyOptions,
    decide_claims,
    reported_facts,
    try_claims,
)
lazy from accordant.pipeline.proof.lemmas.declarations import (
    DERIVED,
    check_single,
    claim_names,
    compiled_with,
    extended,
    keep,
    lemmas_of,
    remembered,
    stored,
    terms_of,
    with_those_that_compile,
)
lazy from accordant.pipeline.proof.lemmas.extended_proof import (
    decide_with_derived,
    decide_with_inferred,
    is_proved,
    missing_facts_of,
    named,
    try_with_derived,
    with_inferred,
)
lazy from accordant.pipeline.proof.lemmas.failing_step import with_likely_step
lazy from accordant.pipeline.proof.lemmas.lemma_hints import save_lemmas, saved_lemmas
lazy from accordant.pipeline.proof.lemmas.loop_lemmas import of_loops
lazy from accordant.pipeline.proof.lemmas.spec_findings import findings_of
lazy from accordant.pipeline.proof.lemmas.unfinished_report import (
    attempt_with,
    beside_derived,
    unfinished,
    with_derived,
    with_some_proved,
)
