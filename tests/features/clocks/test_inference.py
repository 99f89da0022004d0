"""How inference prints formulas about time."""

import pytest
from accordant.inference.printing.formulas import FormulaPrinter, Inexpressible
from accordant.model.term import Quantified, Sort, Var, at_most

from tests.features.clocks.variants import variant


@pytest.mark.parametrize(
    "formula",
    [
        "c.now <= c.until + 5",
        "101 * (c.until - c.now) <= 99 * (5 - Server.now)",
        "deadline(c.renew) = some (c.now + 1)",
        "deadline(c.renew) = none",
    ],
)
def test_formulas_about_time_are_printed_as_they_are_written(formula):
    model = variant("timers", more=f"invariant i: forall c: Client: {formula}\n").model
    lowered = model.properties[-1].formula
    assert isinstance(lowered, Quantified)
    assert FormulaPrinter(model).render(lowered.body, {lowered.variables[0]: "c"}) == formula


def test_two_rounded_clocks_cannot_be_compared():
    """As text, the inequality would compare their exact values."""
    model, a, b = variant("lease").model, Var("a", Sort("Client")), Var("b", Sort("Client"))
    with pytest.raises(Inexpressible):
        FormulaPrinter(model).render(at_most(*map(model.clocks.reading, (a, b))), {a: "a", b: "b"})
