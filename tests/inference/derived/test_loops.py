"""A `for` that awaits knows that its element is in its collection."""

from textwrap import indent

import pytest

from tests.inference.derived.test_derived import derived, is_proved
from tests.upgrade.verified import edited

SWEEP = """\
protocol Sweep
opaque Job
request Finish(job: Job)
request Forget(job: Job)
request Sweep
definition all_finished(jobs: set Job): forall j: Job: j in jobs implies j in Db.finished
service Db:
    finished: set Job
    count: int
    {variable}
    operation finish(job: Job):
        finished += job
        count += 1
        {write}
    operation read(): {result}
service Files:
    deleted: set Job
    operation delete(job: Job): deleted += job
    operation trim(number: int): pass
role Worker:
    todo: set Job
    on request Forget(job): todo -= job
    async on request Finish(job): await Db.finish(job)
    async on request Sweep:
        let done = await Db.read()
{body}
safety only_finished: forall j: Job: j in Files.deleted implies j in Db.finished
"""

SET = {"variable": "", "write": "", "result": "set Job = finished"}
LIST = {"variable": "log: list Job", "write": "log += job", "result": "list Job = log"}
MAP = {
    "variable": "rows: map Job to option bool",
    "write": "rows[job] := some true",
    "result": "map Job to option bool = rows",
}
PAIRS = {
    "variable": "pairs: set (Job, bool)",
    "write": "pairs += (job, true)",
    "result": "set (Job, bool) = pairs",
}
NUMBER = {"variable": "", "write": "", "result": "int = count"}

ALL = "invariant forall j in done: j in Db.finished"
LOOP = "for job in done: await Files.delete(job)"
CASES = {
    "set": (SET, ALL, LOOP),
    "definition": (SET, "invariant all_finished(done)", LOOP),
    "list": (LIST, ALL, LOOP),
    "keys": (MAP, ALL, LOOP),
    "pairs": (
        PAIRS,
        "invariant forall (j, b) in done: j in Db.finished",
        "for (job, _) in done: await Files.delete(job)",
    ),
    "filter": (SET, ALL, "for job in {j in done where j != j or true}: await Files.delete(job)"),
    "skipping": (
        SET,
        ALL,
        "let first = await Db.read()",
        "for job in done:",
        "    if job in first: await Files.delete(job)",
    ),
    "nested": (
        SET,
        ALL,
        "for job in done:",
        "    await Files.delete(job)",
        "    for other in done:",
        "        await Files.delete(other)",
    ),
    "an outline of the element": (
        SET,
        "for job in done:",
        "    invariant job in Db.finished",
        "    await Files.delete(job)",
    ),
    "a variable that shrinks": (
        SET,
        "todo := done",
        "invariant forall j in todo: j in Db.finished",
        "for job in todo: await Files.delete(job)",
    ),
    "an assertion": (SET, "for job in done:", "    await sleep(1)", "    assert job in done"),
    "range": (
        NUMBER,
        "invariant forall i in range(done): i < Db.count",
        "for i in range(done):",
        "    await Files.trim(i)",
        "    assert 0 <= i and i < done",
    ),
    "indexes": (LIST, ALL, "for i in range(len(done)): await Files.delete(done[i])"),
    "enumerate": (
        LIST,
        "for i, job in enumerate(done):",
        "    await sleep(1)",
        "    assert done[i] = job",
    ),
}


def spec(name):
    service, *lines = CASES[name]
    text = SWEEP.format(**service, body=indent("\n".join(lines), " " * 8))
    if service is LIST:
        text += "invariant logged: forall j in Db.log: j in Db.finished\n"
    return text


@pytest.mark.ci
@pytest.mark.slow(but=["set"])
@pytest.mark.parametrize("name", CASES)
def test_a_loop_is_proved_without_a_lemma_about_what_remains(name):
    assert is_proved(derived(spec(name)))


@pytest.mark.slow
def test_a_loop_goes_through_the_collection_as_it_was_at_first():
    text = edited(spec("an assertion"), ("sleep(1)", "sleep(1)\n            done := {}"))
    assert not is_proved(derived(text))
