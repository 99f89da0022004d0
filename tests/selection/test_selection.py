"""Probes see the branches that ran, and the choice of guards keeps to the budgets."""

import os
import signal
import subprocess
import sys

from tests.selection import lists
from tests.selection.choosing import Guard, choose
from tests.selection.probes import MAP_SIZE, MAP_VARIABLE, instrument

PROGRAM = '''\
"""A module."""
from __future__ import annotations
import os

def sign(number):
    """A function."""
    if number < 0:
        return -1
    try:
        1 / number
    except ZeroDivisionError:
        return 0  # not run
    for _ in ():
        pass  # not run
    match number:
        case 1:
            return 1  # not run
        case _:
            os.kill(os.getpid(), 9)
    if number:
        return 2  # not run
    return 3  # not run
'''


def test_a_killed_process_leaves_its_branches(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "map").write_bytes(bytes(MAP_SIZE))
    probes = instrument(tmp_path, [tmp_path / "program.py"])["program.py"]
    code = "from program import sign; assert sign.__doc__; sign(-sign(-5) + 1)"
    environment = os.environ | {MAP_VARIABLE: "map"}
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, check=False)
    assert done.returncode == -signal.SIGKILL
    reached = (tmp_path / "map").read_bytes()
    assert {line for line, probe in probes.lines.items() if not reached[probe]} == {
        number for number, line in enumerate(PROGRAM.splitlines(), 1) if "not run" in line
    }


def chosen(budget, *guards, covered=0):
    named = [Guard(f"tests/a/test_it.py::{name}", *rest) for name, *rest in guards]
    return {test.partition("::")[2] for test in choose(named, covered, {"a": budget})}


def test_new_branches_come_before_repeated_ones():
    guards = [("wide", 1, 0b01111), ("twin", 1, 0b00111), ("rare", 1, 0b10000)]
    assert chosen(2, *guards) == {"wide", "rare"}
    assert chosen(1, *guards, covered=0b01111) == {"rare"}
    assert chosen(3, *guards) == {"wide", "twin", "rare"}


def test_a_required_test_stays_even_above_the_budget():
    assert chosen(2, ("regression", 5, 0b01, True), ("other", 1, 0b10)) == {"regression"}


def test_only_required_tests_may_exceed_a_budget():
    guards = {"tests/a/test_it.py::fault[1]": 5, "tests/test_it.py::other": 2}
    needed = {"tests/a/test_it.py::fault"}
    assert lists.over_budget(guards, {"a": 3, "top_level": 2}, needed) == {}
    guards["tests/a/b/test_it.py::other"] = 1
    assert lists.over_budget(guards, {"a": 3}, needed) == {"a": 6, "top_level": 2}


def test_the_list_of_moved_tests_keeps_any_id(tmp_path):
    tests = {"tests/test_a.py::test_x[a::b # c ]", "tests/test_a.py::C::test_y", "tests/b.py::z"}
    lists.write_moved(tests, tmp_path / "moved.txt")
    assert lists.moved(tmp_path / "moved.txt") == tests
