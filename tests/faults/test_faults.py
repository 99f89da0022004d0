"""The seeded faults keep up with the source, and their tests still catch them."""

import subprocess
import sys

import pytest
from msgspec.structs import replace

from tests.copies import copy_checkout
from tests.faults.seeding import Fault, Stale, edited, faults
from tests.faults.trial import Outcome, try_fault
from tests.packages import ROOT

FAULTS = faults()


def test_every_edit_applies():
    stale = {}
    for name, fault in FAULTS.items():
        try:
            assert edited(fault, ROOT)
        except Stale as error:
            stale[name] = str(error)
    assert stale == {}


def test_an_incomplete_fault_is_named(tmp_path):
    (tmp_path / "wire.toml").write_text("[no_checksum]\nedits = []\n")
    with pytest.raises(ValueError, match=r"wire.toml, \[no_checksum\]: .*`bug`"):
        faults(tmp_path)


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    return copy_checkout(tmp_path_factory.mktemp("checkout"))


@pytest.mark.slow
@pytest.mark.parametrize("name", FAULTS)
def test_a_fault_is_caught(name, copy):
    trial = try_fault(FAULTS[name], copy)
    assert trial.outcome is Outcome.CAUGHT, trial.details


@pytest.mark.slow
def test_only_a_failed_test_catches_a_fault(copy):
    file = "runtime/accordant_common/files.py"
    test = "tests/test_files.py::test_short_writes_are_continued"
    harmless = Fault("none", ((file, "def rewrite(", "def  rewrite("),), test)
    for fault, expected in [
        (harmless, Outcome.SURVIVED),
        (replace(harmless, caught_by=f"{test}_not"), Outcome.NO_RESULT),
        (replace(harmless, edits=((file, "def rewrite(", "def rewrite(("),)), Outcome.NO_RESULT),
        (replace(harmless, edits=((file, "no such text", ""),)), Outcome.STALE),
    ]:
        assert try_fault(fault, copy).outcome is expected
    assert (copy / file).read_bytes() == (ROOT / file).read_bytes()


@pytest.mark.slow
def test_the_command_tries_the_named_faults():
    """`python -m tests.faults` takes a fault's name, with or without its file's."""
    name = min(FAULTS)
    command = [sys.executable, "-m", "tests.faults", name, name.partition("/")[2]]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.splitlines()[-1]) == (0, "1 of 1 faults are caught")
