"""Each bundled spec is proved, checked by cvc5, validated, and equal to its committed module.

`.ci/run` does this first, with an empty cache. Later tests find the proofs there.

Every run replays all proof files. Rechecking a true spec again cannot expose a false proof, so the
rechecks of the `LONG` ones take turns.
"""

import os
import shutil

import accordant
import pytest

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


def committed(name):
    return (ROOT / "generated" / f"{name}.py").read_text("utf-8")


def is_rechecked(name, turn):
    return name not in LONG or not turn.isdigit() or LONG[int(turn) % len(LONG)] == name


def rechecked(name, proofs, tmp_path):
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


def compared(name, proofs):
    spec, output = ROOT / "specs" / f"{name}.accord", ROOT / "generated"
    built = accordant.build(spec, output=output, check=True, timeout=3600, jobs=1, cache=proofs)
    assert built.status == "current", "run `accordant build`"
    return built


@pytest.mark.build
@pytest.mark.parametrize("name", NAMES)
def test_the_committed_module_is_what_build_writes(name, proofs, tmp_path):
    assert (ROOT / "specs" / f"{name}.accord.proof").is_file(), "run `accordant build`"
    is_due = is_rechecked(name, os.environ.get("ACCORDANT_TURN", "all"))
    built = rechecked(name, proofs, tmp_path) if is_due else compared(name, proofs)
    assert [check for check in built.checks if check.status != "validated"] == []
    actions = compile_spec(f"specs/{name}.accord").model.actions
    handlers = {(a.role, a.handler) for a in actions if not a.skips and a.handler.startswith("on_")}
    assert handlers
    assert handlers <= {(check.role, check.name) for check in built.checks}
    assert "\nProof checked: yes." in committed(name)


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_the_proof_is_found_again_without_its_file(name, tmp_path):
    specs = tmp_path / "specs"
    shutil.copytree(ROOT / "specs", specs, ignore=shutil.ignore_patterns("*.proof"))
    assert accordant.verify(specs / f"{name}.accord", timeout=3600, jobs=1, cache=False).ok


def test_the_rechecks_of_long_specs_take_turns():
    turns = [[name for name in LONG if is_rechecked(name, str(turn))] for turn in range(7, 14)]
    assert turns == [[name] for name in LONG]
    assert all(is_rechecked(name, "all") for name in NAMES)


def test_each_module_has_a_spec():
    assert sorted(path.stem for path in (ROOT / "generated").glob("[!_]*.py")) == NAMES
