"""Provenance lemmas, which are mined from the samples before the search."""

from itertools import product

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.atoms.entailment import entails
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search.provenance import origins

from tests.inference.specimens import registration, smallest

ECHO = """\
protocol Echo

opaque Value
counter Number
request Say(value: Value, other: Node)
message Copy(number: Number, value: Value)
message Copied(number: Number)
ghost said: set (Node, Number, Value)

role Node:
    durable number: Number
    durable value: option Value
    on request Say(new, other):
        number := number.next
        value := some new
        said += (self, number, new)
        send Copy(number, new) to other
    on Copy(index, _): reply Copied(index)
"""


@pytest.mark.ci
def test_a_cause_is_said_in_full_and_no_weaker_one_beside_it() -> None:
    model = registration(ECHO)
    evidence = Evidence(model, vocabulary(model), seed=1, states=2_000)
    evidence.gather([smallest(model)])
    texts = [declarations(model, [x])[0].text.splitlines()[-1].strip() for x in origins(evidence)]
    assert [text for text in texts if text.startswith("sent Copied")] == [
        "sent Copied(p) from n to o implies sent Copy(p, _) from o to n"
    ]
    assert "n.value = some v implies (n, n.number, v) in said" in texts
    assert "(n, o, v) in said and (n, o, w) in said implies v = w" in texts


def test_a_row_entails_those_that_leave_some_of_it_open() -> None:
    model = registration(ECHO)
    printer = FormulaPrinter(model)
    said = {
        printer.render(w.term, name_variables(w.formals, ())): w.term for w in vocabulary(model)
    }
    order = ["sent Copy(p, v) from n to o", "sent Copy(_, _) from n", "sent Copy(_, _)"]
    for (i, one), (j, other) in product(enumerate(order), repeat=2):
        assert entails(said[one], said[other]) == (i <= j)
    assert not entails(said[order[0]], said["sent Copy(_, _) to n"])
    assert not entails(said[order[0]], said["sent Copied(_)"])
