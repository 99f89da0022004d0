"""The commands that `accordant` and `accordant-runtime` share."""

import io
import json
import subprocess
import sys
import time
from pathlib import Path

import pytest
from accordant_common.command_line import progress, spelling
from accordant_runtime.products.main import main
from accordant_runtime.products.table import PRODUCTS

from tests.command.running import run


@pytest.mark.ci
def test_both_programs_use_one_store(tmp_path, capsys):
    data = "store", "--data", str(tmp_path)
    assert run(*data, "--slots", "1", "put", "ada", "7").out == "stored\n"
    assert main([*data, "get", "ada"]) == 0
    assert capsys.readouterr().out == "7\n"


def test_a_mistake_names_the_program_and_no_password(capsys):
    assert main(["store", "status", "postgresql://ada:secret@db/store"]) == 2
    printed = capsys.readouterr().err
    assert "run `accordant-runtime store status --help`" in printed
    assert "secret" not in printed
    assert "did you mean `sweep`" in run("commit", "swep").err


@pytest.mark.ci
def test_a_command_loads_no_other():
    program = "import sys; from accordant.command.main import main; main([]); print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stdout
    assert "accordant.command.options" in loaded.split()
    assert {product.runner for product in PRODUCTS.values()}.isdisjoint(loaded.split())
    assert PRODUCTS["store"].options not in loaded.split()


def test_messages_spell_a_command_as_it_runs_here(monkeypatch):
    assert spelling.spelled("store repair") == "accordant store repair"
    monkeypatch.setattr(spelling, "has_compiler", lambda: False)
    assert spelling.spelled("store repair") == "accordant-runtime store repair"
    assert spelling.spelled("node --restore") == "accordant-node --restore"
    advice = "use `accordant certs renew`, `accordant node` or `accordant cluster up`"
    assert spelling.respelled(advice) == (
        "use `accordant-runtime certs renew`, `accordant-node` or `accordant cluster up`"
    )


def test_certificates_that_were_written_before_a_failure_are_in_the_json(tmp_path):
    assert run("certs", "init", tmp_path, "--days", "10").code == 0
    result = run("certs", "node", tmp_path, "s1", "s1", "--json")
    [made] = json.loads(result.out)
    assert (result.code, made["name"], made["limited_by_ca"]) == (2, "s1", True)
    assert Path(made["certificate"]).is_file()
    assert Path(made["key"]).is_file()


@pytest.mark.parametrize("is_terminal", [False, True])
def test_only_long_work_shows_progress(monkeypatch, is_terminal):
    stream = io.StringIO()
    stream.isatty = lambda: is_terminal
    monkeypatch.setattr(sys, "stderr", stream)
    monkeypatch.setattr(progress, "TERMINAL_INTERVAL" if is_terminal else "LOG_INTERVAL", 60)
    with progress.progress("copying") as report:
        report(1, 2)
    assert stream.getvalue() == ""
    monkeypatch.setattr(progress, "TERMINAL_INTERVAL" if is_terminal else "LOG_INTERVAL", 0.001)
    deadline = time.monotonic() + 30
    with progress.progress("copying") as report:
        report(1000, 2000)
        while "copying: 1,000 of 2,000 (" not in stream.getvalue():
            assert time.monotonic() < deadline
            time.sleep(0.001)
    assert stream.getvalue().endswith(" \r" if is_terminal else " s)\n")
