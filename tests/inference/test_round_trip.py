"""Whatever invariant inference may print compiles, and means what its lemmas mean."""

from pathlib import Path
from random import Random

import pytest
from accordant.diagnostics import Source
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.frontend import compile_source
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.lemma import Lemma, Part
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.inference.printing.grouping import meanings
from accordant.inference.quorum_facts import missing_facts
from accordant.model.formulas.tags import paddings
from accordant.model.term import conjunction
from accordant.pipeline.proof.lemmas.declarations import extended

from tests.end_to_end.specs import specs
from tests.end_to_end.states import any_state, small_starts
from tests.inference.specimens import random_lemmas


def lemma_groups(model):
    """Every predicate alone in both polarities, and random pairs, grouped as they are printed."""
    atoms = vocabulary(model)
    lemmas = [
        Lemma(tuple(v.sort for v in atom.formals), (Part(atom, row, truth),))
        for atom in atoms
        for row in [tuple(range(len(atom.formals)))]
        for truth in (True, False)
    ]
    if sum(not atom.rigid for atom in atoms) > 1:
        lemmas += random_lemmas(atoms, 40)
    return [meaning.lemmas for meaning in meanings(lemmas)]


def padded(model, state):
    """Return a state without the rows that are no values: `none` with a content, say."""
    relations = dict(state.relations)
    for symbol, columns, holds in paddings(model):
        rows = ((row, dict(zip(columns, row, strict=True))) for row in relations[symbol])
        relations[symbol] = frozenset(row for row, named in rows if evaluate(holds, state, named))
    return Structure(state.carriers, relations, state.functions)


def round_trip(text):
    one = compile_source(Source("random.accord", text))
    groups, printed = lemma_groups(one.model), []
    taken = {property_.name for property_ in one.model.properties}
    for lemmas in groups:
        printed += declarations(one.model, lemmas, taken)
        taken.add(printed[-1].name)
    model = extended(one, printed).model
    formulas = {property_.name: property_.formula for property_ in model.properties}
    random = Random(0)
    starts = list(small_starts(model, random, 6))
    states = [*starts, *(padded(model, any_state(model, start, random)) for start in starts * 3)]
    for lemmas, declaration in zip(groups, printed, strict=True):
        meant, read = conjunction(lemma.formula for lemma in lemmas), formulas[declaration.name]
        for state in states:
            assert evaluate(meant, state, {}) == evaluate(read, state, {}), (
                declaration.text,
                meant,
            )


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, 6, 14, 23, 26])
def test_random_specs(seed):
    round_trip(next(specs(seed))[1])


@pytest.mark.slow
def test_a_boolean_field_of_a_record():
    round_trip((Path(__file__).parent / "found_bool.accord").read_text())


SHORT_NAMES = """protocol Short
enum Side: o, s
enum Other: o, t
ordered Round owned by Node
quorum Most of Node: 2 * size > total
definition n(x: Node): x.side = o
definition p: true
ghost q: bool
message Hello(side: Side, other: Other)
role Node:
    side: Side = s
    round: Round
    on start: broadcast Hello(side, t) to Node
    on Hello(x, _) when round.owner = self: side := x
possible what_hello_means: p
"""


@pytest.mark.slow
def test_printed_names_avoid_those_of_the_spec():
    round_trip(SHORT_NAMES)
    one = compile_source(Source("short.accord", SHORT_NAMES))
    facts = [fact.declaration for fact in missing_facts(one.model, None)]
    assert len(extended(one, facts).model.facts) == len(facts) > 0


def test_the_state_of_a_byzantine_role():
    round_trip(
        """protocol Faulty
parameter f
byzantine at most f of Node
output Done
role Node:
    started: bool
    on start:
        started := true
        output Done
safety done: forall n: Node: n is correct and output Done at n implies n.started
"""
    )


RECORDS = """protocol Records
counter Round
opaque Value
record Vote(round: Round, value: option Value)
request Go(vote: Vote)
message Have(vote: Vote, pair: (bool, Round))
role Node:
    kept: option Vote
    on request Go(vote): broadcast Have(vote, (true, vote.round)) to Node
    on Have(vote, _): kept := some vote
"""


@pytest.mark.slow
def test_a_part_of_a_record_in_a_message_is_left_open():
    model = compile_source(Source("records.accord", RECORDS)).model
    said = {
        FormulaPrinter(model).render(w.term, name_variables(w.formals, ()))
        for w in vocabulary(model)
    }
    assert {"sent Have(Vote(r, _), _)", "sent Have(_, (true, _))"} <= said
    round_trip(RECORDS)


@pytest.mark.ci
def test_the_parts_of_a_tuple_are_named_by_patterns():
    round_trip(
        """protocol Tuples
counter Round
message Have(round: Round)
role Node:
    last: (bool, (Round, set Node))
    on start: broadcast Have(zero) to Node
    on Have(r) from n: last := (true, (r, {n}))
"""
    )


@pytest.mark.ci
def test_a_repeated_message_leaves_only_whole_fields_open():
    round_trip(
        """protocol Moves
opaque Key
record Item(key: Key, urgent: bool)
request Go(item: Item)
message Move(item: Item) at most once
role Node single never crashes:
    on request Go(item): send Move(item) to Node
    on Move(_): pass
"""
    )
