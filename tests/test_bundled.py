"""Each bundled spec is proved, checked by cvc5, validated, and equal to its committed module.

`.ci/run` does this first, with an empty cache. Later tests find the proofs there.

Proving a true spec again cannot expose a false proof, so the `LONG` ones take turns. One whose text
is not the one recorded in `proved/` is proved in every run. With ACCORDANT_UPDATE_GOLDENS=1, a
proof is recorded there. The modules of the others are still generated, compared and validated.
"""

import ast
import json
import os
import re
import shutil
from hashlib import sha256

import accordant
import pytest
from accordant.emit import emit
from accordant.frontend import compile_file
from accordant.options.settings import VerifySettings
from accordant.pipeline.upgrades.plan import plan_of
from accordant.pipeline.upgrades.records import recorded

from tests.compiling import ROOT, compile_spec

NAMES = sorted(path.stem for path in (ROOT / "specs").glob("*.accord"))
LONG = [
    "raft",
    "job_queue",
    "sharded_store",
    "viewstamped_replication",
    "logless_reconfiguration",
    "sharded_documents",
    "bucket_log",
]
LIBRARY = ROOT / "compiler" / "accordant" / "syntax" / "lib"
PROVED = ROOT / "tests" / "proved"
"""For each long spec, a file with its `digest` when it was last proved."""


def committed(name):
    return (ROOT / "generated" / f"{name}.py").read_text("utf-8")


def header_and_code(module):
    """The header says what was proved, and so cannot be generated without the proof."""
    header = ast.get_docstring(ast.parse(module), clean=False)
    return header, module.partition('\n"""')[2]


def digest(name, root=ROOT):
    """Cover a spec, all that it can read, and what its module's header says of its proof."""
    specs = root / "specs"
    own = specs / f"{name}.accord"
    earlier = re.findall(r'(?m)^upgrades from "(.+)"', own.read_text("utf-8"))
    others = {*specs.glob(f"previous/{name}_*.accord"), *(specs / path for path in earlier)}
    paths = [own, *sorted(others)]
    paths += sorted(LIBRARY.glob("*.accord"))
    texts = [path.read_text("utf-8") for path in paths]
    return sha256(json.dumps([*texts, header_and_code(committed(name))[0]]).encode()).hexdigest()


def needs_proof(name, turn, root=ROOT):
    if name not in LONG or not turn.isdigit() or LONG[int(turn) % len(LONG)] == name:
        return True
    return (PROVED / name).read_text().strip() != digest(name, root)


def built_with_proof(name, proofs, tmp_path):
    specs = shutil.copytree(ROOT / "specs", tmp_path / "specs")  # the header has the spec's path
    output = tmp_path / "generated"
    built = accordant.build(
        specs / f"{name}.accord", output=output, timeout=3600, jobs=1, cache=proofs
    )
    checker = built.data["check"]["checker"]
    assert (checker["solver"], checker["undecided"]) == ("cvc5", [])
    assert checker["confirmed"] == checker["obligations"] > 0
    assert built.data["check"]["interpreter"]["decided"]
    assert (output / f"{name}.py").read_text("utf-8") == committed(name), "run `accordant build`"
    return built


def built_without_proof(name, proofs):
    header, code = header_and_code(committed(name))
    spec = compile_file(ROOT / "specs" / f"{name}.accord")
    upgrades = ()
    if plan := plan_of(spec, VerifySettings()):
        *_, last = re.findall("Upgrade from version .*", header)
        mode = "rolling" if "proved to roll" in last else "stop"
        upgrades = recorded(plan, mode, rollback="Rollback: proved" in last)
    path = f"../specs/{name}.accord"
    module = emit(spec.protocol, spec_path=path, proved=True, upgrades=upgrades)
    assert header_and_code(module)[1] == code, "run `accordant build`"
    return accordant.validate(ROOT / "generated" / f"{name}.py", timeout=1800, cache=proofs)


@pytest.mark.build
@pytest.mark.parametrize("name", NAMES)
def test_the_committed_module_is_what_build_writes(name, proofs, tmp_path):
    proves = needs_proof(name, os.environ.get("ACCORDANT_TURN", "all"))
    built = (
        built_with_proof(name, proofs, tmp_path) if proves else built_without_proof(name, proofs)
    )
    assert [check for check in built.checks if check.status != "validated"] == []
    actions = compile_spec(f"specs/{name}.accord").model.actions
    handlers = {(a.role, a.handler) for a in actions if not a.skips and a.handler.startswith("on_")}
    assert handlers
    assert handlers <= {(check.role, check.name) for check in built.checks}
    assert "\nProof checked: yes." in committed(name)
    if proves and name in LONG and os.environ.get("ACCORDANT_UPDATE_GOLDENS"):
        (PROVED / name).write_text(f"{digest(name)}\n")


def test_long_specs_take_turns_unless_they_have_changed(tmp_path, monkeypatch):
    shutil.copytree(ROOT / "specs", tmp_path / "specs")
    monkeypatch.setitem(globals(), "PROVED", tmp_path)
    monkeypatch.setitem(globals(), "committed", lambda name: '"""Proved: yes.\n"""\n')
    for name in LONG:
        (tmp_path / name).write_text(digest(name))

    def proved(turn):
        return [name for name in LONG if needs_proof(name, turn, tmp_path)]

    assert [proved(str(turn)) for turn in range(7, 14)] == [[name] for name in LONG]
    assert proved("all") == LONG
    for changed in ("sharded_store", "previous/job_queue_1"):
        with (tmp_path / "specs" / f"{changed}.accord").open("a") as file:
            file.write("safety new: false\n")
    assert proved("0") == ["raft", "job_queue", "sharded_store", "sharded_documents"]


def test_each_module_has_a_spec():
    assert sorted(path.stem for path in (ROOT / "generated").glob("[!_]*.py")) == NAMES
