"""Public bugs about calls with an unknown outcome: each is found, and each fix is proved."""

from pathlib import Path

import pytest
from accordant.frontend import compile_file
from accordant.pipeline.claims import VerifyOptions, verify
from accordant.verdict import Reachable

PUBLIC = Path(__file__).with_name("public")
BREAKS = {
    "etcd_mutex": "one_holder",
    "etcd_put": "no_value_returns",
    "flink_sink": "appended_once",
    "hudi_lock": "no_orphan",
    "iceberg_conflict": "readable",
}


def verified(spec, only=()):
    model = compile_file(PUBLIC / f"{spec}.accord").model
    return verify(model, VerifyOptions(900.0, only=only))


def test_each_spec_has_a_twin_and_a_property():
    expected = {f"{bug}_{version}" for bug in BREAKS for version in ("broken", "fixed")}
    assert {path.stem for path in PUBLIC.glob("*.accord")} == expected


@pytest.mark.slow
@pytest.mark.parametrize("bug", BREAKS)
def test_the_bug_is_found(bug):
    (result,) = verified(f"{bug}_broken", only=(BREAKS[bug],)).properties
    assert (result.property.name, result.status) == (BREAKS[bug], "refuted")
    assert isinstance(result.execution, Reachable)


@pytest.mark.slow
@pytest.mark.parametrize("bug", BREAKS)
def test_the_fix_is_proved(bug):
    report = verified(f"{bug}_fixed")
    assert report.status == "proved"
    assert BREAKS[bug] in {result.property.name for result in report.properties}
