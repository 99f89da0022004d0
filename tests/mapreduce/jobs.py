"""Jobs, a sequential run to compare them with, and the command."""

import json
import sys
import time
from pathlib import Path

import psutil
from accordant.command.main import main

COMMAND = [sys.executable, "-P", "-m", "accordant", "mapreduce", "job.py", "in", "--output", "out"]

WORDS = """
def map(name, text):
    for word in text.split():
        yield word, 1

def reduce(key, values):
    return sum(values)
"""

STUCK = """
import multiprocessing, os, subprocess, time

def map(name, text):
    program = subprocess.Popen(["sleep", "600"])
    with multiprocessing.get_context("fork").Pool(1) as pool:
        with open("pids.new", "w") as file:
            print(os.getpid(), os.getppid(), program.pid, pool.apply(os.getpid), file=file)
        os.rename("pids.new", "pids")
        time.sleep(600)

def reduce(key, values): ...
"""
"""A job that starts processes, writes down all of its own, and never ends."""


def command(*options, job=None):
    if job is not None:
        Path("job.py").write_text(job)
    return main([*COMMAND[4:], *options])


def output():
    return [json.loads(line) for line in Path("out").read_text("utf-8").splitlines()]


def sequential(map_, reduce, texts, combine=None):
    """Return the output's bytes, made in the plainest way. All keys must be comparable."""
    groups = {}
    for name, text in texts:
        own = {}
        for key, value in map_(name, text):
            own.setdefault(key, []).append(value)
        for key, values in own.items():
            groups.setdefault(key, []).extend([combine(key, values)] if combine else values)
    lines = (json.dumps([key, reduce(key, groups[key])]) for key in sorted(groups))
    return "".join(f"{line}\n" for line in lines).encode()


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def stuck_processes():
    """Wait for the job `STUCK`, and return its processes."""
    wait_until(Path("pids").exists)
    return [psutil.Process(int(pid)) for pid in Path("pids").read_text().split()]


def have_ended(processes):
    def lives(process):
        try:
            return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return False

    return not any(map(lives, processes))
