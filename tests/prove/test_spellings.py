"""A `_`, a missing `from`, a record or a sum in an invariant does not decide its verdict."""

from pathlib import Path

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.theory import Theory
from accordant.prove.solvers.attempts import MEDIUM, NORMAL, Attempt
from accordant.prove.solvers.engines import Engines

from tests.compiling import compile_text

SPECS = Path(__file__).parent / "spellings"

TOLD = """protocol Told
opaque Key
request Go(key: Key)
message Tell(key: Key)
role Node never crashes:
    known: set Key
    on request Go(key): broadcast Tell(key) to Node
    on Tell(key): known += key
invariant heard: forall n: Node, k: Key: k in n.known implies sent Tell(k)
invariant own: forall n: Node, k: Key: k in n.known implies sent Tell(k) from n
"""

TOTALS = """protocol Totals
opaque Id
opaque Owner
record Row(owner: Owner, amount: int)
request Look(owner: Owner)
request Open(owner: Owner)
request Add(id: Id, owner: Owner)
role Db single never crashes:
    rows: map Id to option Row
    open: set Owner
    looked: option Owner
    seen: int
    function total(o: Owner): int = sum(rows[i].amount for i in rows where rows[i].owner = o)
    on request Look(owner):
        looked := some owner
        seen := total(owner)
    on request Open(owner): open += owner
    on request Add(id, owner) when owner in open: rows[id] := some Row(owner, 1)
invariant owned: forall i in Db.rows: Db.rows[i].owner in Db.open
invariant current: Db.looked is some o implies Db.total(o) = Db.seen
invariant none_yet: forall o in Db.open: Db.total(o) = 0
"""


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cas_store", "cas_store_named", "cas_store_records"])
def test_a_store_is_proved_in_each_spelling(name: str) -> None:
    spec = SPECS / f"{name}.accord"
    assert accordant.verify(spec, infer=False, search=0.1, jobs=1, cache=False, timeout=3000).ok


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cas_store", "cas_store_named", "cas_store_records"])
def test_a_quick_round_proves_the_store_in_each_spelling_without_lemmas(name: str) -> None:
    result = accordant.verify(SPECS / f"{name}.accord", quick=True, jobs=1, cache=False)
    assert result.ok
    assert "derived" not in result.text


def test_a_projection_proves_that_somebody_has_sent_a_message_but_not_who() -> None:
    work = work_of(compile_text(TOLD).model, ())
    engines = Engines(Theory.of(work), 0)
    attempt = Attempt(NORMAL, "all", "both ways", MEDIUM, projected=True)
    found = {
        task.obligation.name: engines.run(task, work.properties, attempt, 600)
        for task in work.tasks
        if (action := task.obligation.action) is not None and action.name == "Node.on_tell"
    }
    assert found["heard"].status == "unsat"
    assert found["heard"].core <= {one.digest for one in work.properties}
    assert found["own"].status != "unsat"


def test_only_a_step_that_writes_the_table_of_a_sum_needs_the_prover() -> None:
    work = work_of(compile_text(TOTALS).model, ())
    open_ = {
        (goal.obligation.name, goal.obligation.action.name)
        for goal in work.goals
        if goal.obligation.action is not None
        and work.light.prove(goal, work.names, Deadline(600)) is None
    }
    assert open_ == {("current", "Db.on_request_add"), ("none_yet", "Db.on_request_add")}


@pytest.mark.ci
def test_a_sum_over_a_tuple_key_is_proved_like_one_over_a_nested_map(tmp_path: Path) -> None:
    def status(text):
        (spec := tmp_path / "stars.accord").write_text(text)
        return accordant.verify(spec, quick=True, jobs=1, cache=False).status

    text = (SPECS / "tuple_key.accord").read_text()
    assert status(text) == "proved"
    assert status(text.replace("where k = r)", "where k != r)")) == "refuted"
    assert status(text.replace("before.total + score", "before.total + 1")) == "refuted"
