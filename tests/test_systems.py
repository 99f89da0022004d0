"""Adapting to the machine: processors, the C compiler, and systems without POSIX modules."""

import os
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from accordant.native import build
from accordant_common.cpus import usable_cpus

V1 = {"cpu/cpu.cfs_period_us": "100000"}


@pytest.mark.parametrize(
    ("groups", "files", "expected"),
    [
        (None, {}, 6),
        ("0::/", {"cpu.max": "max 100000"}, 6),
        ("0::/", {"cpu.max": "150000 100000"}, 2),
        ("0::/", {"cpu.max": "5000 100000"}, 1),
        ("0::/", {"cpu.max": "3200000 100000"}, 6),
        ("0::/", {"cpu.max": ""}, 6),
        ("0::/a/b:c", {"a/cpu.max": "300000 100000", "a/b:c/cpu.max": "400000 100000"}, 3),
        ("3:cpuset:/\n2:cpu,cpuacct:/docker/1", V1 | {"cpu/cpu.cfs_quota_us": "400000"}, 4),
        ("1:cpu:/", V1 | {"cpu/cpu.cfs_quota_us": "-1"}, 6),
    ],
)
def test_affinity_and_quotas_limit_the_workers(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    groups: str | None,
    files: dict[str, str],
    expected: int,
) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(6)), raising=False)
    texts = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (texts | ({"proc/self/cgroup": groups} if groups else {})).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert usable_cpus(tmp_path) == expected


@pytest.mark.ci
def test_nothing_else_counts_processors() -> None:
    root = Path(__file__).parents[1]
    files = [*root.glob("compiler/**/*.py"), *root.glob("runtime/**/*.py")]
    assert [file.name for file in files if "cpu_count(" in file.read_text("utf-8")] == ["cpus.py"]


@pytest.mark.ci
@pytest.mark.parametrize("stub", [b"#!/bin/sh\nprintf '\\377' >&2; exit 1\n", b"\0"])
def test_a_compiler_that_fails_hides_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stub: bytes
) -> None:
    working, choose = build.compiler(), build.compiler.__wrapped__
    assert working is not None
    programs = {"cc": str(tmp_path / "cc")}
    (tmp_path / "cc").write_bytes(stub)
    (tmp_path / "gcc").write_text(f'#!/bin/sh\nexec {subprocess.list2cmdline(working)} "$@"\n')
    for program in tmp_path.iterdir():
        program.chmod(0o755)
    monkeypatch.setattr(shutil, "which", programs.get)
    monkeypatch.setattr(build, "find_spec", lambda _: object())
    assert choose() == (sys.executable, "-m", "ziglang", "cc")
    programs["gcc"] = str(tmp_path / "gcc")
    assert choose() == (programs["gcc"],)
    del programs["gcc"]
    monkeypatch.setattr(build, "find_spec", lambda _: None)
    monkeypatch.setattr(build, "compiler", choose)
    with pytest.raises(build.NoCompiler, match="cc does not"):
        build.load(["int one(void) { return 1; }"])


@pytest.mark.parametrize("phase", ["-c", "-shared"])
def test_an_interrupted_compiler_ends_with_its_children(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, phase: str
) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    script = f'case " $* " in *" {phase} "*) (echo begun; sleep 100; echo left) > "$0" & wait; esac'
    communicate = subprocess.Popen.communicate
    with ExitStack() as stack:
        from_child = []

        def interrupt(process: subprocess.Popen) -> tuple[str, str]:
            if phase not in process.args:
                return communicate(process)
            from_child.append(stack.enter_context(pipe.open()))
            assert from_child[0].readline() == "begun\n"
            raise KeyboardInterrupt

        monkeypatch.setattr(subprocess.Popen, "communicate", interrupt)
        monkeypatch.setattr(build, "compiler", lambda: ("sh", "-c", script, str(pipe)))
        with pytest.raises(KeyboardInterrupt):
            build.load(["int one(void) { return 1; }"])
        assert from_child[0].read() == ""


WITHOUT_POSIX = """
import asyncio, importlib, pkgutil, sys, time
sys.modules.update(dict.fromkeys(["fcntl", "resource", "termios", "pwd", "grp", "uvloop"]))
for name in [name for name in dir(time) if name.lower().startswith("clock_")]:
    delattr(time, name)
for package in ("accordant.api", "accordant.pipeline", "accordant.command"):
    for found in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
        try:
            importlib.import_module(found.name)
        except ImportError:
            print(found.name.removeprefix("accordant.command.operating."))
"""


@pytest.mark.slow
def test_only_commands_that_run_nodes_need_posix_modules() -> None:
    command = [sys.executable, "-c", WITHOUT_POSIX]
    failed = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert set(failed) <= {"cluster", "torture", "upgrade"}
