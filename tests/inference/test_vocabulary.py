"""The vocabulary: every lemma over its atoms is printed as a declaration that compiles."""

import pytest
from accordant.deadline import Deadline
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.facts import Facts
from accordant.inference.language.lemma import Lemma
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.modelcheck.circuits.transition import State
from accordant.modelcheck.sizes.scope import carriers
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.lemmas.declaration import Declaration

from tests.compiling import compile_spec
from tests.inference.specimens import random_lemmas, registration, smallest

VERDICTS = """\
protocol Verdicts

message Verdict(guilty: bool)

role Judge single:
    on start: broadcast Verdict(true) to Reporter

role Reporter:
    durable told: bool
    on Verdict(_): told := true

safety there_was_a_verdict: forall r: Reporter: r.told implies sent Verdict(_)
"""


def test_a_message_is_spoken_of_whatever_is_in_it() -> None:
    """There need not be one lemma for each value of a field."""
    model = registration(VERDICTS)
    printer = FormulaPrinter(model)
    said = {printer.render(w.term, name_variables(w.formals, ())) for w in vocabulary(model)}
    assert {"sent Verdict(_)", "sent Verdict(true)"} <= said


@pytest.mark.slow
@pytest.mark.parametrize(
    "path", ["specs/reliable_broadcast.accord", "tests/inference/protocols/believed.accord"]
)
def test_of_a_faulty_node_only_is_said_what_means_something(path: str) -> None:
    """Its variables mean nothing, nor do its constants."""
    one = compile_spec(path)
    model, atoms = one.model, vocabulary(one.model)
    scope = smallest(model)
    sizes_ = {sort: len(elements) for sort, elements in carriers(model, scope).items()}
    facts = Facts.of(model, atoms, sizes_)
    count = len(facts.facts)
    lemmas = {Lemma.of(facts, [n], [held] * count) for n in range(count) for held in (True, False)}
    taken = [property_.name for property_ in model.properties]
    assert extended(one, declarations(model, tuple(lemmas), taken)).warnings == one.warnings


@pytest.mark.slow
@pytest.mark.parametrize("name", ["multi_paxos", "primary_backup", "three_phase_commit"])
def test_a_declaration_says_what_its_lemma_does(name: str) -> None:
    """Of sets of records, of optional fields, and of a message that two roles send."""
    one = compile_spec(f"specs/{name}.accord")
    lemmas = random_lemmas(vocabulary(one.model), 80)
    taken, said = [p.name for p in one.model.properties], list[Declaration]()
    for lemma in lemmas:
        said += declarations(one.model, [lemma], taken)
        taken.append(said[-1].name)
    model = extended(one, said).model
    state = State(model, smallest(one.model))
    state.circuit.require(state.clauses)
    for lemma, read, text in zip(lemmas, model.properties[-len(said) :], said, strict=True):
        same = state.circuit.equivalence(*map(state.before.closed, (lemma.formula, read.formula)))
        assert not state.circuit.solve([-same], Deadline(None)), text.text


@pytest.mark.ci
def test_a_quorum_has_reported_less_than_a_value_or_still_can() -> None:
    model = compile_spec("tests/inference/protocols/abd.accord").model
    printer, fading = FormulaPrinter(model), [atom for atom in vocabulary(model) if atom.fading]
    assert (
        "exists m: Majority: forall t: Replica: t in m implies t.version < v"
        " or (exists w: Version: sent Have(s, w, _) from t to r and w < v)"
    ) in [printer.render(atom.term, name_variables(atom.formals, ())) for atom in fading]
