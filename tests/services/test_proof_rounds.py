"""What a round shows of a service whose proof is unfinished, or whose code is wrong."""

import accordant
import pytest
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.prove.solvers.engines import Engines

from benchmarks.without import without
from tests.compiling import compile_spec

pytestmark = pytest.mark.slow

REAPER = """protocol Reaper
opaque Key
request Reap(k: Key)
request Revive(k: Key)
service Db:
    dead: set Key
    frozen: set Key
    operation doom(k: Key):
        dead += k
        frozen += k
    operation revive(k: Key):
        if k not in frozen: dead -= k
service Vault:
    destroyed: set Key
    operation destroy(k: Key): destroyed += k
role Api:
    async on request Reap(k):
        await Db.doom(k)
        invariant k in Db.dead
        await Vault.destroy(k)
    async on request Revive(k):
        await Db.revive(k)
safety only_dead: forall k in Vault.destroyed: k in Db.dead
"""

KEYS = """protocol Keys
opaque Id
opaque Key
record Row(key: Key, active: bool)
request Add(id: Id)
request Swap(old: Id, next: Id)
service Db:
    rows: map Id to option Row
    operation add(id: Id, key: Key):
        if id not in rows: rows[id] := some Row(key, false)
    operation swap(a: Id, b: Id):
        if a in rows: rows[a].active := true
        if b in rows: rows[b].active := false
role Api:
    async on request Add(id):
        let key = fresh Key
        await Db.add(id, key)
    async on request Swap(a, b):
        await Db.swap(a, b)
safety differ: forall a, b in Db.rows: Db.rows[a].key = Db.rows[b].key implies a = b
"""


@pytest.fixture
def verify(tmp_path):
    def run(text, **options):
        spec = tmp_path / "service.accord"
        spec.write_text(text)
        return accordant.verify(spec, jobs=1, quick=True, cache=tmp_path / "cache", **options)

    return run


def test_an_outline_that_fails_does_not_make_late_calls_fail_too(verify):
    wrong = REAPER.replace("if k not in frozen: ", "")
    result = verify(wrong, search=1e-9)
    assert result.status == "not inductive"
    failed = {o["action"] for o in result.data["obligations"] if o["status"] != "proved"}
    assert failed == {"Db.revive_of_api_runs", "Db.revive_lands"}
    assert "derived_" not in result.text
    assert verify(wrong).status == "refuted"
    assert verify(REAPER + "invariant stays: forall k in Db.dead: k in Db.frozen\n").ok


def test_a_fresh_value_is_followed_through_an_update_of_two_rows(verify):
    assert verify(KEYS).ok


def test_a_step_names_all_variables_of_its_claim_and_a_profile_keeps_the_advice(verify):
    wrong = KEYS.replace("b in rows: rows[b].active := false", "a in rows: rows[b] := rows[a]")
    result = verify(wrong, search=1e-9, profile=True)
    instance = result.data["failure"]["relevant"]["instance"]
    assert [one.split(" = ")[0] for one in instance] == ["a", "b"]
    assert "stages:" in result.text
    assert "\nNext: " in result.text


def test_a_sum_over_a_table_does_not_send_its_other_claims_to_the_prover(verify, monkeypatch):
    text = """protocol Files
opaque Id
record File(bytes: int, open: bool)
request Put(id: Id, bytes: int)
request Close(id: Id)
role Db single never crashes:
    files: map Id to option File
    used: int
    on request Put(id, bytes) when id not in files and bytes > 0:
        files[id] := some File(bytes, true)
        used += bytes
    on request Close(id) when id in files: files[id].open := false
safety exact: Db.used = sum(Db.files[f].bytes for f in Db.files)
safety stays_open: forall f in Db.files: Db.files[f].open
"""
    asked = set()
    run = Engines.run

    def noting(engines, task, *rest):
        asked.add(task.obligation.name)
        return run(engines, task, *rest)

    monkeypatch.setattr(Engines, "run", noting)
    with without("search"):
        assert "does not preserve stays_open" in verify(text).text
    assert asked == {"exact"}


def test_walks_reach_a_bug_that_takes_six_whole_tasks():
    model = compile_spec("tests/services/certificate_revoked_in_use.accord").model
    found = NoveltySearch(model).violation("served_not_revoked", 10)
    assert len(found.trace.steps) > 30
