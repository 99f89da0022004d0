"""`import *` leaves out the names that need a missing optional package."""

import subprocess
import sys

import pytest


@pytest.mark.ci
def test_all_names_are_imported_without_hypothesis():
    program = """
import sys
sys.modules["hypothesis"] = None
from accordant_runtime import *
from accordant.testing import *
print(Tables.__name__, Plan.__name__, "protocol_machine" in dir())
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("Tables Plan False\n", "")
