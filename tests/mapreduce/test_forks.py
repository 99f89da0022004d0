"""A job's function may fork, and its child may end with `sys.exit`."""

import json
import os
from contextlib import closing
from pathlib import Path

import pytest
from accordant_runtime.mapreduce.job_process import JobProcess
from accordant_runtime.mapreduce.plan import Input, MapTask, Plan, ReduceTask
from accordant_runtime.mapreduce.tasks import RESULT, output_lines

JOB = """
import os, pathlib, sys

# Such a buffer, whatever the size of the file system's blocks.
pathlib.Path.open = lambda path, mode, *_, **options: open(path, mode, 1 << 17, **options)

def code_of(*code):
    if not (child := os.fork()):
        sys.exit(*code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

def map(name, text):
    yield 1000, [code_of(), code_of(3)]
    for key in range(1000):
        yield key, 0

def reduce(key, values):
    return [*values[0], code_of(0), code_of(4)] if key == 1000 else 0
"""


@pytest.mark.ci
def test_a_forked_child_has_its_exit_code_and_writes_no_result():
    here = Path.cwd()
    (here / "job.py").write_text(JOB)
    plan = Plan(here / "job.py", 1, None)
    with (
        open(os.devnull, "wb") as log,
        closing(JobProcess(plan, here, here / "activity", log.fileno())) as process,
    ):
        process.do(MapTask([Input("a", str(plan.job))]), here / "map")
        process.do(ReduceTask(0, [here / "map"]), here / "reduce")
    lines = map(json.loads, output_lines([here / "reduce" / RESULT], here))
    assert list(lines) == [*([key, 0] for key in range(1000)), [1000, [0, 3, 0, 4]]]
