"""What the inference benchmark removes from a spec, and what it must keep."""

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.syntax import load

from benchmarks.infer import proof_size
from benchmarks.proofless import without_proof
from tests.compiling import ROOT

SPEC = """protocol Tally

opaque Value
request Put(value: Value)

ghost seen: set Value
ghost gate: bool
ghost spare: set Value
    \"\"\"Only the proof reads this.\"\"\"

definition is_spare(v: Value): v in spare
definition is_seen(v: Value): v in seen

role Store:
    held: set Value
    ghost old: set Value

    on request Put(value):
        held += value
        assert value in held
        assert is_spare(value) or not is_spare(value)
        if gate:
            seen += value
        elif value in old:
            spare += value
        else:
            old += value
        if value in spare: old += value
        gate := true

safety seen_is_held:
    forall v: Value: is_seen(v) implies exists s: Store: v in s.held

invariant spare_is_seen:
    forall v: Value: is_spare(v) implies v in seen and gate
"""


def test_only_what_the_safety_properties_depend_on_is_kept():
    left = without_proof(Source("tally.accord", SPEC))
    compile_source(left)
    assert not [word for word in ("spare", "old", "proof") if word in left.text]
    for kept in ("gate := true", "if gate:", "seen += value", "assert value in held", "is_seen"):
        assert kept in left.text


def test_a_liveness_claim_goes_with_the_ghosts_and_claims_that_its_proof_uses():
    proofs = {"first": "always not is_spare(v)", "second": "by first(v)", "third": "always gate"}
    claims = (
        f"eventually {name}:\n    forall v: Value: true leads to is_seen(v)\n"
        f"    proof:\n        {step}\n"
        for name, step in proofs.items()
    )
    left = without_proof(Source("tally.accord", "\n".join((SPEC, *claims))))
    assert [claim.name for claim in compile_source(left).model.eventualities] == ["third"]


def test_a_proof_is_counted_in_declarations_and_in_clauses():
    assert proof_size(Source("tally.accord", SPEC)) == (1, 2)


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted((ROOT / "specs").glob("*.accord")), ids=lambda p: p.stem)
def test_a_bundled_spec_keeps_its_safety_properties(path):
    def names(source, kind):
        return [
            p.name for p in compile_source(source).model.properties if p.kind == kind and p.span
        ]

    left = without_proof(load(path))
    assert names(left, "safety") == names(load(path), "safety")
    assert not names(left, "invariant")
