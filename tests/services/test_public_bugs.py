"""Public bugs about calls with an unknown outcome: each is found, and each fix is proved."""

from pathlib import Path

import accordant
import pytest

PUBLIC = Path(__file__).with_name("public")
BREAKS = {
    "etcd_mutex": "one_holder",
    "etcd_put": "no_value_returns",
    "flink_sink": "appended_once",
    "hudi_lock": "no_orphan",
    "iceberg_conflict": "readable",
}


def verdicts(spec, proofs):
    """Verify with inference; return the status of the whole and that of each property."""
    result = accordant.verify(PUBLIC / f"{spec}.accord", timeout=900, jobs=1, cache=proofs).data
    return result["status"], {found["name"]: found["status"] for found in result["properties"]}


def test_each_spec_has_a_twin_and_a_property():
    expected = {f"{bug}_{version}" for bug in BREAKS for version in ("broken", "fixed")}
    assert {path.stem for path in PUBLIC.glob("*.accord")} == expected


@pytest.mark.slow
@pytest.mark.parametrize("bug", BREAKS)
@pytest.mark.parametrize(("version", "expected"), [("broken", "refuted"), ("fixed", "proved")])
def test_the_bug_is_found_and_its_fix_proved(bug, version, expected, proofs):
    status, properties = verdicts(f"{bug}_{version}", proofs)
    assert (status, properties[BREAKS[bug]]) == (expected, expected)
