"""Random migrations with loops leave the same data in files as in the interpreter."""

import pytest
from accordant.emit.code.local_lifetimes import Extents

from tests.fuzz.migrations import examine


@pytest.mark.ci
@pytest.mark.slow(but=["7"])
@pytest.mark.parametrize("seed", [6, 7])
def test_a_random_migration_agrees_with_the_interpreter(seed):
    outcome = examine(seed, validating=False)
    assert (outcome.findings, outcome.counts["compared"]) == ([], 1)


@pytest.mark.slow
def test_the_comparison_sees_locals_that_share_a_variable(monkeypatch):
    monkeypatch.setattr(Extents, "are_disjoint", lambda *_: True)
    (finding,) = examine(7, validating=False).findings
    assert finding.startswith("the files have")


@pytest.mark.soak("test_a_random_migration_agrees_with_the_interpreter")
@pytest.mark.parametrize("seed", range(100))
def test_many_random_migrations_agree_and_do_not_differ_from_their_models(seed):
    assert examine(seed).findings == []
