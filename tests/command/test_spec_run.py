"""The functions that take a `SpecRun` still take its parts, as they did before."""

from types import SimpleNamespace

import pytest
from accordant.deadline import budget
from accordant.describe.proofs.verify import verification
from accordant.frontend import compile_within
from accordant.options.settings import VerifySettings
from accordant.pipeline.calls import Call
from accordant.pipeline.checks import independent_checks
from accordant.pipeline.partial_report import Stream
from accordant.pipeline.spec_run import SpecRun, formerly
from accordant.pipeline.upgrades.modes import check_upgrade
from accordant.pipeline.verify import report_on, run_stages

from tests.compiling import ROOT

SETTINGS = VerifySettings(jobs=1, cache=False, check=True)


@formerly("report", "one", "settings", "pool", "call")
def given(run, report):
    return run.spec, run.settings, run.call, run.pool, report


def test_the_parts_may_come_by_position_or_by_name():
    run = SpecRun("spec", "settings", "call", "pool")
    expected = "spec", "settings", "call", "pool", "report"
    assert given(run, "report") == expected
    assert given(report="report", run=run) == expected
    assert given("report", "spec", "settings", "pool", "call") == expected
    assert given("report", call="call", pool="pool", settings="settings", one="spec") == expected


def test_a_missing_part_is_named():
    with pytest.raises(TypeError, match="'call'"):
        given("report", "spec", "settings", "pool")


@pytest.mark.slow
def test_a_proof_is_streamed_and_rechecked_with_the_former_arguments():
    one = compile_within(ROOT / "tests/command/once.accord", None)
    call = Call()
    report = report_on(one, SETTINGS, None, Stream(one, SETTINGS, call).observer)
    document = verification(report, one.source.path)
    with budget(60):
        found = independent_checks.recheck(one, report, None, SETTINGS, call)
        checked = independent_checks.with_checks(document, one, report, None, SETTINGS, call)
    assert checked.status == "proved"
    assert found.checks.interpreter is not None
    assert checked.check.interpreter is not None


def test_an_upgrade_is_begun_with_the_former_arguments(monkeypatch):
    class Begun(Exception):
        pass

    def first(settings, pool):
        raise Begun(settings.jobs, pool)

    monkeypatch.setattr("accordant.pipeline.upgrades.modes.check_compatible", lambda *_: None)
    plan = SimpleNamespace(old=(), new="spec", mode=None)
    with pytest.raises(Begun) as raised:
        check_upgrade(plan, SETTINGS, "pool", Call(), first, run_stages)
    assert raised.value.args == (1, "pool")
