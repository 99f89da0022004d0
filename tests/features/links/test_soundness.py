"""Claims that generated code violates must fail in the model, whatever it leaves unspecified."""

import pytest
from accordant.diagnostics import SpecError
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine

from tests.compiling import model_of
from tests.features.links.test_model import deliveries, sends, start

OVER_A_SET = "for key in Key: both(key)"
B_FIRST = "pending B(_) before pending A(_)"


def holds(body: str, claim: str) -> bool:
    model = model_of(sends("fifo", body, f"safety claim: {claim}"))
    steps, states, verdicts = machine(model), [start(model)], []
    for state in states:
        verdicts.append(evaluate(model.properties[0].formula, state, {}))
        for action in model.actions:
            for arguments in steps.enabled(action, state, {}):
                verdicts += (evaluate(a.formula, state, arguments) for a in action.assertions)
                states.append(steps.apply(action, state, arguments))
    return all(verdicts)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("claim", "expected"),
    [
        (f"not {B_FIRST}", False),
        (f"{B_FIRST} implies false", False),
        ("not pending A(x) before pending A(y)", False),
        ("not pending A(y) before pending A(x)", False),
        ("pending A(x) and pending A(y) implies pending A(x) before pending A(y)", False),
        ("pending A(x) and pending A(y) implies pending A(y) before pending A(x)", False),
        ("forall k: Key: not pending B(k) before pending A(k)", True),
        ("forall k: Key: not pending A(k) before pending A(k)", True),
        ("forall k: Key: pending A(k) implies pending A(k) before pending B(k)", True),
    ],
)
def test_a_claim_must_hold_in_every_order_of_a_loop_over_a_set(claim: str, expected: bool) -> None:
    assert holds(OVER_A_SET, claim) == expected
    assert holds(f"{OVER_A_SET}\nassert {claim}", "true") == expected


def test_an_unspecified_order_needs_a_polarity() -> None:
    claim = f"({B_FIRST}) iff Sender.gone"
    assert not holds("for key in [x, y]: both(key)", claim)
    with pytest.raises(SpecError) as refused:
        holds(OVER_A_SET, claim)
    assert "their order is unspecified" in refused.value.diagnostics[0].message


def test_a_guard_refuses_a_message_even_if_an_assumption_repeats_it() -> None:
    text = sends("fifo", "both(y)\nboth(x)").replace("x: pass", "x: assume key = x")
    model = model_of(text)
    assert list(deliveries(model, start(model))) == ["Ay By! Ax Bx "]


NAMES = """\
protocol Names
network fifo
clocks drift 0
request Go
message {message}
role {role}:
    M: bool
    timer t
    on start when M: pass
    on timeout t when M: pass
    on {message} from peer when M and peer = self: M := false
    on request Go:
        M := true
        arm t
        send {message} to self
"""


@pytest.mark.parametrize(
    ("role", "message"), [("Node", "start"), ("Node", "timeout_t"), ("pending", "M")]
)
def test_names_in_a_spec_do_not_collide_with_those_of_links(role: str, message: str) -> None:
    model = model_of(NAMES.format(role=role, message=message))
    assert len({action.name for action in model.actions if action.skips}) == 3
    assert len({symbol.name for symbol in model.symbols}) == len(model.symbols)
