"""Inferred invariants about tasks are printed and written as outlines."""

import re
from pathlib import Path

import accordant
import pytest
from accordant.cache import Cache, default_directory
from accordant.emit.identity import spec_hash
from accordant.inference.declaration import Declaration
from accordant.pipeline.declarations import keep
from accordant.pipeline.outlining.awaits import awaits_of, inserted
from accordant.pipeline.outlining.clauses import clauses_of
from accordant.pipeline.outlining.restating import outlines_for

from tests.compiling import compile_text

SPEC = """protocol Files
opaque File
counter Version
request Put(file: File)
request Drop(file: File)
output Done(file: File)
service Db:
    files: set File
    version: Version
    operation add(file: File): Version:
        files += file
        return version
    operation touch(file: File): version += 1
role Node:
    busy: bool
    async on request Put(file) by file:
        let seen = await Db.add(file)
        await sleep(5)
        if seen = 0: output Done(file)
    async on request Drop(file): await Db.touch(file)
"""

CASES = {
    "n.Put.awaits[f] = sleep implies f in Db.files": [(18, False, "file in Db.files")],
    "n.Put.awaits[f] = Db.add and n.Put.answered[f] implies n.Put.add_answer[f] <= Db.version": [
        (17, True, "seen <= Db.version")
    ],
    "n.Put.seen[f] <= Db.version or n.busy": [(18, False, "seen <= Db.version or busy")],
    "n.Drop.awaits != none and n.Drop.file = some f implies f in Db.files": [
        (20, False, "file in Db.files")
    ],
    "delayed(Db.touch(f)) implies not output Done(f)": [(20, False, "not output Done(file)")],
    "n.Drop.awaits = Db.touch and f in Db.files implies n.busy": [
        (20, False, "forall f: File: f in Db.files implies busy")
    ],
    "n.Put.awaits[f] = none implies not n.busy": [],
    "n.Put.awaits[f] = sleep and n.Drop.awaits != none implies n.busy": [],
}


def restated(body):
    text = f"invariant lemma:\n    forall n: Node, f: File:\n        {body}\n"
    (clause,) = clauses_of(Declaration("lemma", text))
    return outlines_for(clause, list(awaits_of(compile_text(SPEC))))


@pytest.mark.parametrize("body", CASES)
def test_a_clause_becomes_outlines_that_compile_and_change_no_code(body):
    outlines = restated(body)
    assert [(one.line, one.after, one.formula) for one in outlines] == CASES[body]
    written = compile_text(inserted(SPEC, outlines)[0])
    assert len(written.model.outlines) == len(outlines)
    assert spec_hash(written.protocol) == spec_hash(compile_text(SPEC).protocol)


BUSY = """protocol Busy
request Go
role Node:
    busy: bool
    async on request Go:
        busy := true
        await sleep(5)
        busy := false
        await sleep(5)
safety ends: forall n: Node: n.Go.awaits = none implies not n.busy
"""


@pytest.mark.ci
def test_infer_prints_and_writes_the_outlines_that_hold_at_all_later_awaits(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
    Path("busy.accord").write_text(BUSY)
    lemmas = [
        Declaration(name, f"invariant {name}:\n    forall n: Node: n.Go.awaits = {claim}\n")
        for name, claim in (
            ("first", "sleep implies n.busy"),
            ("last", "sleep_2 implies not n.busy"),
        )
    ]
    keep(compile_text(BUSY).model, lemmas, Cache(default_directory()))  # as after a search
    result = accordant.infer("busy.accord", jobs=1, write=True)
    assert result.text.startswith("# Busy is proved with 1 inferred outline and 1 inferred inv")
    assert "# Before line 9, `await sleep(5)`:\n#     invariant not busy\n" in result.text
    assert [*result.invariants] == ["first", "last"]
    written = Path("busy.accord").read_text()
    assert "        busy := false\n        invariant not busy\n        await sleep(5)\n" in written
    assert re.findall(r"(?m)^invariant (\w+)", written) == ["first"]
    assert accordant.verify("busy.accord", jobs=1, infer=False).status == "proved"
