"""Details of the protocol, and what a job may import and leave behind."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from accordant_common.processes import environment_without, python
from mcp import MCPError, types

from tests.mcp_server.test_server import answer, call, session


def test_an_unknown_tool_is_an_error_of_the_protocol():
    async def body(client):
        with pytest.raises(MCPError, match="there is no tool `prove`") as error:
            await client.call_tool("prove", {})
        return error.value.code

    assert session(body) == types.INVALID_PARAMS


@pytest.mark.parametrize("arguments", [{"spec": "a" * 100_000}, {"a" * 100_000: 1}], ids=len)
def test_a_refusal_is_short(arguments):
    result = call("check", **arguments)
    assert result.is_error
    assert len(result.content[0].text) < 200


def test_a_whole_float_is_an_integer():
    # Arguments are checked in order, so the error is about the first that is invalid.
    assert "at `$.steps`" in call("simulate", spec="a", seeds=2.0, steps=2.5).content[0].text


@pytest.mark.slow
def test_a_nul_in_a_path_is_the_specs_error():
    Path("a.accord").write_text('protocol A\nupgrades from "a\0b.accord"\n')
    assert answer("check", spec="a.accord")["report"].count("--> a.accord:2:") == 1


@pytest.mark.ci
def test_a_job_imports_nothing_from_the_folder(folder, monkeypatch):
    for name in ("msgspec", "sitecustomize"):
        Path(f"{name}.py").write_text("open('ran', 'w')")
    monkeypatch.setenv("PYTHONPATH", f"{os.pathsep}{folder}")
    assert answer("check", spec="once.accord")["status"] == "compiles"
    assert not Path("ran").exists()


def test_relative_paths_keep_their_meaning_in_the_folder(folder, monkeypatch):
    Path("planted.py").write_text("")
    monkeypatch.chdir(folder.parent)
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(["", "lib", folder.name]))
    environment = environment_without(folder)
    assert environment["PYTHONPATH"] == f"{folder.parent}{os.pathsep}{folder.parent / 'lib'}"
    command = [sys.executable, "-m", "planted"]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, check=False)
    assert b"No module named planted" in done.stderr


@pytest.mark.ci
@pytest.mark.parametrize("job", [b"", b'["check", {"spec": "stuck.accord"}, 1]\n'])
def test_a_job_removes_its_files_when_the_server_is_gone(job):
    os.mkfifo("stuck.accord")
    (scratch := Path("scratch").resolve()).mkdir()
    command = python("accordant.mcp_server.worker", str(scratch))
    subprocess.run(command, input=job, start_new_session=True, check=False)
    assert not scratch.exists()
