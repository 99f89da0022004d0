"""Inference for protocols with an election and a log that is a list."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.logs.lists import appended_lists
from accordant.inference.logs.shape import recognise
from accordant.inference.printing.formulas import FormulaPrinter
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.lemmas.declaration import text_of

from benchmarks.proofless import without_proof
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer

HERE = Path(__file__).parent
SPECS = HERE.parents[1] / "specs"
VIEWSTAMPED = SPECS / "viewstamped_replication.accord"
WHOLE_LOGS = HERE / "replication" / "raft_whole_logs.accord"
BATCHES = HERE / "replication" / "raft_batches.accord"


def bare(path: Path, old: str = "", new: str = ""):
    """Return a spec without its proof, and without the property that reads the proof's ghosts."""
    text = re.sub(r"safety executed_commands_stay:\n(    .*\n)+", "", path.read_text("utf-8"))
    assert old in text
    return compile_source(without_proof(Source(str(path), text.replace(old, new))))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("path", "expected"),
    [
        (VIEWSTAMPED, ("view", "Replica.normal", "n.normal = n.view and n.view.owner = n")),
        (WHOLE_LOGS, ("term", "0", "n is Leader")),
    ],
)
def test_the_shape_is_read_from_the_handlers(path, expected):
    model = bare(path).model
    shape = recognise(model, appended_lists)
    leads = FormulaPrinter(model).render(shape.leads, {shape.node: "n"})
    assert (shape.entries.declared, shape.epoch.declared, str(shape.stamp), leads) == (
        "log",
        *expected,
    )


def test_a_list_without_quorums_is_no_replicated_log():
    assert recognise(bare(HERE / "lists" / "mirror.accord").model, appended_lists) is None


def proved_from_safety_alone(path: Path, *, also_with_hints: bool):
    """Return the inferred invariants, which the verifier has accepted."""
    one = bare(path)
    assert "ghost" not in one.source.text
    found = infer(one.model)
    assert found.complete, found.reason
    # As text, so that the verifier has no hints.
    text = f"{one.source.text}\n{text_of(found.invariants)}"
    assert "history leader_had(" in text
    models = [compile_source(Source(str(path), text)).model]
    if also_with_hints:
        models.append(extended(one, found.invariants).model)
    for model in models:
        assert {result.status for result in decide_claims(model, CHECK).properties} == {"proved"}
    return found.invariants


@pytest.mark.slow
@pytest.mark.parametrize("path", [VIEWSTAMPED, BATCHES], ids=lambda path: path.stem)
def test_logs_are_proved_from_safety_alone(path):
    """test_spelling.py proves `sequence_paxos`."""
    proved_from_safety_alone(path, also_with_hints=path == VIEWSTAMPED)


@pytest.mark.slow
def test_the_inferred_proof_does_not_hold_of_a_broken_protocol():
    invariants = proved_from_safety_alone(WHOLE_LOGS, also_with_hints=True)
    broken = bare(WHOLE_LOGS, " and log[length - 1].term = term", "")
    report = decide_claims(extended(broken, invariants).model, replace(CHECK, timeout=150.0))
    assert report.status == "not inductive"
    assert (report.properties[0].property.name, report.properties[0].status) == (
        "agreement",
        "unknown",
    )
