"""The interpreter runs migrations as they are written, so it sees a wrong rewrite of a loop."""

from collections import Counter

import accordant
import pytest
from accordant.errors import InternalError
from accordant.interpreter import Upgrade, search
from accordant.interpreter.values import Undecided
from accordant.model.system import Requested
from accordant.pipeline.checks.interpreted import replay_upgrade, spec_of
from accordant.typecheck.code import loop_sums
from accordant.upgrade.losses import exact
from accordant.verdict import Reachable
from msgspec.structs import replace

from tests.fuzz.walks import walks
from tests.upgrade.migrating import SHOP
from tests.upgrade.versions import composed, edited, versions

SERVICE = """\
protocol Till
request Pay
service S:
    total: int
    operation pay(): total += 1
role N:
    async on request Pay: await S.pay()
safety covered: S.total >= 0
"""
ROLE = """\
protocol Till
request Pay
role S single:
    durable total: int
    on request Pay: total += 1
safety covered: S.total >= 0
"""
FEES = "total: int\n    spare: bool\n    on upgrade:\n        for fee in {1, 2}: total -= fee\n"


def machine(*texts):
    *earlier, old, new = map(spec_of, versions(*texts))
    return Upgrade(old, new, "stop", earlier)


def violation(*texts):
    found = search(machine(*texts), work=8000)
    assert found.undecided == {}
    return found.violation and found.violation.claim


@pytest.mark.ci
@pytest.mark.slow(but=["chain"])
@pytest.mark.parametrize(
    "olds",
    [[SERVICE], [ROLE], [edited(ROLE, "+= 1", "+= 2"), ROLE]],
    ids=["service", "role", "chain"],
)
def test_a_wrong_rewrite_is_not_believed(olds, tmp_path, monkeypatch):
    added = loop_sums._added
    monkeypatch.setattr(
        loop_sums,
        "_added",
        lambda old, fields, sum_, amount: added(old, fields, replace(sum_, operator="+"), amount),
    )
    texts = [*olds, edited(olds[-1], "total: int\n", FEES)]
    paths = [tmp_path / f"till_{number}.accord" for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    with pytest.raises(InternalError, match="covered is proved, but fails in the interpreter"):
        accordant.verify(
            paths[-1], previous=paths[:-1], mode="stop", check=True, jobs=1, cache=False
        )


@pytest.mark.ci
def test_no_old_call_lands_after_the_migration_of_a_service():
    new = edited(
        SERVICE,
        *("total: int\n", "total: int\n    on upgrade: total := 0\n"),
        *("total += 1", "total += 2"),
        *("S.total >= 0", "S.total % 2 = 0"),
    )
    assert violation(SERVICE, new) is None
    assert violation(SERVICE, edited(new, "total := 0", "total := old(total)")) == "covered"


@pytest.mark.ci
@pytest.mark.parametrize(("least", "expected"), [(100, None), (101, "dear")])
def test_a_migration_reads_a_record_that_the_new_version_has_replaced(least, expected):
    claim = f"safety dear: forall id in Orders.orders: Orders.orders[id].cents >= {least}\n"
    assert violation(SHOP.old, SHOP.new + claim) == expected


@pytest.mark.ci
def test_a_chain_is_run_only_in_instances_that_all_versions_allow():
    second = edited(ROLE, "role S", "parameter floor\nrole S")
    third = edited(
        second, "total: int\n", "total: int\n    on upgrade: total -= floor\n", "+= 1", "+= 2"
    )
    assert violation(second, third) == "covered"
    first = edited(second, "parameter floor", "parameter floor: floor = 0")
    assert violation(first, second, third) is None


def test_a_chain_whose_earlier_stop_sets_ghosts_is_undecided():
    first = ROLE + "ghost stopped_once: bool\n"
    with pytest.raises(Undecided, match="top level"):
        machine(first, first + "on upgrade: stopped_once := true\n", first)


@pytest.mark.ci
def test_executions_with_the_migration_of_a_service_are_the_interpreters():
    texts = SERVICE, edited(SERVICE, "total: int\n", FEES)
    both = composed("stop", *texts)
    stop = Requested(both.steps[0].stop, ())
    model = exact(both.model, {a.name for a in both.model.actions if a.trigger == stop})
    traces = list(walks(model, 1, 8, 25))
    answers = [replay_upgrade(machine(*texts), both, Reachable("", trace)) for trace in traces]
    assert Counter(answer.status for answer in answers) == {"confirmed": 8}, answers
    assert "S.upgrade" in {step.action.name for trace in traces for step in trace.steps}
