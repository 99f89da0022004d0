"""Protocols with messages that `verify --recheck` proves as they are, and their false twins."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.upgrade.verified import edited

pytestmark = pytest.mark.slow

HERE = Path(__file__).parent
RING = "ring_election"

GUARDS = {
    "ricart_agrawala_size": (" and ts = my_ts", ""),
    "ricart_agrawala_integers": ("(my_ts, id) < (ts, pid)", "my_ts < ts"),
    "../derived/ricart_agrawala_one_lemma_missing": (" and ts = my_ts", ""),
    RING: ("candidate > id", "candidate != id"),
    "snapshot_written": (" and peer not in closed", ""),
    "sum_with_pattern": ("seen := true", "recorded := some 0"),
}


def verified(text, directory, *options):
    path = directory / "spec.accord"
    path.write_text(text)
    command = ["verify", str(path), "--jobs", "1", "--no-cache", "--timeout", "1500", *options]
    return subprocess.run(
        [sys.executable, "-m", "accordant", *command], capture_output=True, text=True, check=False
    )


def assert_confirmed(result):
    assert result.returncode == 0, result.stdout + result.stderr
    assert "obligations confirmed" in result.stdout


@pytest.mark.parametrize("name", GUARDS)
def test_a_protocol_is_proved_and_confirmed(name, tmp_path):
    assert_confirmed(verified((HERE / f"{name}.accord").read_text(), tmp_path, "--recheck"))


@pytest.mark.parametrize("name", GUARDS)
def test_it_is_refuted_without_a_guard(name, tmp_path):
    result = verified(edited((HERE / f"{name}.accord").read_text(), GUARDS[name]), tmp_path)
    assert result.returncode == 1
    assert result.stdout.splitlines()[-1].startswith("refuted")


RING_WITH_ORIGINS = edited(
    (HERE / f"{RING}.accord").read_text(),
    ("Elect(id: int)", "Elect(origin: Node, id: int)"),
    ("Elect(id) to", "Elect(self, id) to"),
    ("on Elect(candidate)", "on Elect(origin, candidate)"),
    ("Elect(candidate) to", "Elect(origin, candidate) to"),
    ("elif candidate = id", "elif origin = self"),
    ("Elect(a.id) to c", "Elect(a, _) to c"),
)


def test_a_ring_with_origins_is_proved_without_inference(tmp_path):
    assert_confirmed(verified(RING_WITH_ORIGINS, tmp_path, "--no-infer", "--recheck"))
