"""Each bundled spec is proved, checked by cvc5, validated, and equal to its committed module.

`.ci/run` does this first, with an empty cache. Later tests find the proofs there.
"""

import shutil

import accordant
import pytest

from tests.compiling import ROOT, compile_spec

NAMES = sorted(path.stem for path in (ROOT / "specs").glob("*.accord"))


@pytest.mark.build
@pytest.mark.parametrize("name", NAMES)
def test_the_committed_module_is_what_build_writes(name, proofs, tmp_path):
    specs = shutil.copytree(ROOT / "specs", tmp_path / "specs")  # the header has the spec's path
    output = tmp_path / "generated"
    built = accordant.build(
        specs / f"{name}.accord", output=output, timeout=1800, jobs=1, cache=proofs
    )
    checker = built.data["check"]["checker"]
    assert (checker["solver"], checker["undecided"]) == ("cvc5", [])
    assert checker["confirmed"] == checker["obligations"] > 0
    assert built.data["check"]["interpreter"]["decided"]

    assert [check for check in built.checks if check.status != "validated"] == []
    actions = compile_spec(f"specs/{name}.accord").model.actions
    handlers = {(a.role, a.handler) for a in actions if not a.skips and a.handler.startswith("on_")}
    assert handlers
    assert handlers <= {(check.role, check.name) for check in built.checks}

    committed = (ROOT / "generated" / f"{name}.py").read_text("utf-8")
    assert "\nProof checked: yes." in committed
    assert (output / f"{name}.py").read_text("utf-8") == committed, "run `accordant build`"


def test_each_module_has_a_spec():
    assert sorted(path.stem for path in (ROOT / "generated").glob("[!_]*.py")) == NAMES
