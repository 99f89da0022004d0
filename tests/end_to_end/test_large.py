"""Specs at the limits: many fields, long guards, loops within loops."""

import pytest
from accordant.conformance import Monitor
from accordant.diagnostics import SpecError
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import compile_text
from tests.end_to_end.compiling import build


@pytest.mark.slow
def test_a_guard_that_compares_more_fields_than_loops_fit_into_each_other() -> None:
    count = 30
    variables = "".join(f"    v{i}: option Value\n" for i in range(count))
    fields = ", ".join(f"a{i}: Value" for i in range(count))
    names = ", ".join(f"a{i}" for i in range(count))
    guard = " and ".join(f"(v{i} is none or v{i} = some a{i})" for i in range(count))
    changes = "".join(f"        v{i} := some a{i}\n" for i in range(count))
    built = build(
        f"protocol Wide\nopaque Value\nrequest Take({fields})\nrole Node:\n{variables}"
        f"    done: bool\n    on request Take({names}) when {guard}:\n{changes}"
        "        done := true\n"
        "safety taken: forall n: Node: n.done implies n.v0 is some\n"
    )
    assert built is not None
    monitor = Monitor(built.model)
    module = built.module()
    simulate(module, make_cluster(module, {"Node": 2}), 0, steps=30, observer=monitor)
    assert monitor.violations == []


def test_loops_within_each_other() -> None:
    def spec(count: int) -> str:
        loops = "".join(f"{' ' * (8 + 4 * i)}for x{i} in s:\n" for i in range(count))
        body = f"{' ' * (8 + 4 * count)}t += (x0, x1)\n"
        return (
            "protocol Nested\nopaque Value\nrequest Go(value: Value)\nrole Node:\n"
            f"    s: set Value\n    t: set (Value, Value)\n    on request Go(value):\n{loops}{body}"
        )

    built = build(spec(20))
    assert built is not None
    assert built.module().PROTOCOL == "Nested"
    with pytest.raises(SpecError) as raised:
        compile_text(spec(21))
    assert "more than 20 nested loops" in str(raised.value.diagnostics)


def test_a_message_with_many_optional_fields() -> None:
    """There is a history for each choice of fields that are there, and what others hold is idle."""
    fields = ", ".join(f"a{i}: {'option ' if i % 2 else ''}Value" for i in range(14))
    arguments = ", ".join("none" if i % 4 == 1 else "some v" if i % 2 else "v" for i in range(14))
    names = ", ".join(f"a{i}" for i in range(14))
    built = build(
        f"protocol Mixed\nopaque Value\nrequest Go(v: Value)\nmessage Many({fields})\nrole Node:\n"
        f"    seen: option Value\n    on request Go(v): broadcast Many({arguments}) to Node\n"
        f"    on Many({names}) when a1 is none and a3 is some x and x = a0: seen := some x\n"
        "safety seen: forall n: Node, v: Value: n.seen = some v implies requested Go(v)\n"
    )
    assert built is not None
    monitor = Monitor(built.model)
    module = built.module()
    simulate(module, make_cluster(module, {"Node": 2}), 0, steps=30, observer=monitor)
    assert monitor.violations == []
