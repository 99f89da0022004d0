"""Django's connections take part, with `set_rollback`, `on_commit` and nested `atomic`."""

import subprocess
import sys

import pytest

from tests.compiling import ROOT


@pytest.mark.ci
@pytest.mark.slow(but=["pool"])
@pytest.mark.parametrize("driver", ["pool", "psycopg", "psycopg2"])
def test_blocks_on_djangos_connections(bank, driver):
    command = [sys.executable, "-m", "tests.atomic.django_program"]
    command += [bank.east, bank.west, bank.decisions, driver]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    assert "is committed, despite this error" in done.stderr
    assert "ZeroDivisionError" in done.stderr
