"""Claims that conclude that a witness exists are proved from `safety` alone."""

import accordant
import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.printing.formulas import FormulaPrinter, name_variables

from tests.compiling import ROOT, compile_spec
from tests.inference.specimens import registration

FOLDER = "tests/inference/witnesses"

WITNESSES = {
    "hybrid_broadcast": "exists n: Node: n is correct and n.told",
    "rumour": "exists n: Node: n.source",
    "valid_values": "exists n: Node: n is correct and n.input = v",
    "adopted": "exists n: Node: n.speaks and n.input = v",
    "requested": "exists n: Node: n is correct and requested Submit(j) at n",
}


def atoms(model):
    printer = FormulaPrinter(model)
    return {printer.render(w.term, name_variables(w.formals, ())) for w in vocabulary(model)}


@pytest.mark.parametrize("name", WITNESSES)
def test_the_witness_is_an_atom_however_the_claim_is_written(name):
    assert WITNESSES[name] in atoms(compile_spec(f"{FOLDER}/{name}.accord").model)


def test_a_witness_that_may_be_faulty_is_no_atom():
    """The state of a faulty node means nothing, and a lemma about it would not compile."""
    text = (ROOT / FOLDER / "hybrid_broadcast.accord").read_text()
    said = atoms(registration(text.replace("m is correct and m.told", "m is faulty or m.told")))
    assert "n.told" in said
    assert "exists n: Node: n.told" not in said


@pytest.mark.slow
@pytest.mark.parametrize("name", WITNESSES)
def test_verify_proves_it_with_default_limits(name):
    result = accordant.verify(ROOT / FOLDER / f"{name}.accord", cache=False)
    assert result.status == "proved", result.text
    assert result.data["inferred"]


@pytest.mark.slow
def test_a_relay_quorum_of_faulty_nodes_forges_a_broadcast(tmp_path):
    text = (ROOT / FOLDER / "hybrid_broadcast.accord").read_text()
    path = tmp_path / "forged.accord"
    path.write_text(text.replace("size > arbitrary + symmetric", "size > arbitrary"))
    assert accordant.verify(path, cache=False).claim("unforgeable").status == "refuted"
