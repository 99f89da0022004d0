"""In an upgrade, an outline is a lemma about its own version."""

from pathlib import Path

import accordant
import pytest
from accordant.upgrade import compose

from tests.compiling import compile_text
from tests.upgrade.verified import edited

OLD = """protocol Once
opaque Id
request Go(id: Id)
output Done
role Node:
    durable seen: set Id
    durable started: bool
    async on request Go(id):
        seen += id
        started := true
        invariant id in seen
        invariant started
        await sleep(5)
        output Done
safety started_first: forall n: Node: output Done at n implies n.started
"""
PLAIN = edited(OLD, ("invariant id in seen", "pass"), ("invariant started", "pass"))


def test_a_version_that_only_adds_an_outline_shares_all_handlers():
    old, new = compile_text(PLAIN), compile_text(OLD)
    (role,) = compose([old], new, "rolling").protocol.roles
    assert not [handler.name for handler in role.handlers if handler.name.endswith("_old")]


@pytest.mark.slow
def test_the_outlines_of_both_versions_prove_an_upgrade(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("v1.accord").write_text(OLD)
    Path("v2.accord").write_text(edited(OLD, ("sleep(5)", "sleep(5)\n        await sleep(9)")))
    options = {"previous": ["v1.accord"], "jobs": 1}
    result = accordant.verify("v2.accord", infer=False, certificate="u.cert", **options)
    assert [result.claim(mode).status for mode in ("stop", "rolling", "rollback")] == ["proved"] * 3
    assert accordant.check_proof("u.cert", spec="v2.accord", **options).exit_code == 0


@pytest.mark.regression
@pytest.mark.ci
def test_a_false_outline_of_the_old_version_refutes_no_upgrade(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("v1.accord").write_text(edited(OLD, ("invariant id in seen", "invariant seen = {id}")))
    Path("v2.accord").write_text(OLD)
    result = accordant.verify(
        "v2.accord", previous=["v1.accord"], jobs=1, infer=False, search=1, mode="stop"
    )
    assert (result.claim("stop").status, result.exit_code) == ("proved", 0)


@pytest.mark.slow
def test_an_outline_that_only_a_mixed_cluster_violates_refutes_no_upgrade(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("v1.accord").write_text(OLD)
    never_seen = ("        seen += id\n", ""), ("id in seen", "seen = {}")
    lemma = "invariant empty: forall n: Node: n.seen = {}\n"
    Path("v2.accord").write_text(edited(OLD, *never_seen) + lemma)
    result = accordant.verify(
        "v2.accord", previous=["v1.accord"], jobs=1, infer=False, mode="stop", check=True
    )
    assert (result.claim("stop").status, result.exit_code) == ("proved", 0)
