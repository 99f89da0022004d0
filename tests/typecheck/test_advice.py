"""What the help texts say to write instead is taken by the compiler."""

import pytest
from accordant.diagnostics import SpecError

from tests.emit.building import compiled_text


def test_a_counter_that_is_kept_on_several_nodes() -> None:
    """See `errors/totals.accord` for what is told to whoever adds counters."""
    protocol = compiled_text(
        """protocol GCounter
counter Count
request Increment
request Sum
output Total(replica: Replica, count: Count)
message State(replica: Replica, count: Count)
role Replica:
    durable counts: map Replica to Count
    durable known: set Replica
    on request Increment:
        counts[self] := counts[self].next
        broadcast State(self, counts[self]) to Replica
    on State(replica, count) when count > counts[replica]:
        known += replica
        counts[replica] := count
    on request Sum:
        for replica in known: output Total(replica, counts[replica])
"""
    )
    assert len(protocol.roles) == 1


HEAD = """protocol P
counter N
enum H: Alive, Dead
request Go(a: N, h: H)
"""
ROLE = """role R:
    x: N
    m: map R to bool
    s: set N
"""


@pytest.mark.parametrize(
    ("wrong", "advice", "right"),
    [
        (
            f"{ROLE}    on request Go(a, _): clear m[k] where a > x\n",
            "write `m := {}`, in an `if`",
            f"{ROLE}    on request Go(a, _):\n        if a > x: m := {{}}\n",
        ),
        (
            f"{ROLE}    on start: clear m\n",
            "write `m := {}`",
            f"{ROLE}    on start: m := {{}}\n",
        ),
        (
            f"definition newer(a: N, b: N): a > b\n{ROLE}"
            "    on request Go(a, _) when newer(a, x): x := max(a, x)\n",
            "`function newer(a: N, b: N): bool = …`",
            f"function newer(a: N, b: N): bool = a > b\n{ROLE}"
            "    on request Go(a, _) when newer(a, x): x := max(a, x)\n",
        ),
        (
            f"{ROLE}    on request Go(a, h):\n        let Dead = h\n        x := a\n",
            "compare it with `Dead`",
            f"{ROLE}    on request Go(a, h) when h = Dead: x := a\n",
        ),
        (
            f"{ROLE}    first: N = zero.next\n",
            "assign `first` in `on start`",
            f"{ROLE}    first: N\n    on start: first := zero.next\n",
        ),
        (
            "message M(health: map R to H)\nrole R\n",
            "`map R to option H`",
            "message M(health: map R to option H)\nrole R\n",
        ),
        (
            f"{ROLE}    on request Go(a, _) when a > max(s, key=lambda e: e): s += a\n",
            "`max(x.f for x in s)`",
            f"{ROLE}    on request Go(a, _) when a > max(e for e in s): s += a\n",
        ),
        (
            f"{ROLE}    on start when forall r: R: m[r]: x := 1\n",
            "`forall x in R: …`",
            f"{ROLE}    on start when forall r in R: m[r]: x := 1\n",
        ),
    ],
)
def test_advice_compiles(wrong: str, advice: str, right: str) -> None:
    with pytest.raises(SpecError) as raised:
        compiled_text(HEAD + wrong)
    (diagnostic,) = raised.value.diagnostics
    assert advice in (diagnostic.help or "")
    assert compiled_text(HEAD + right).roles


def test_always_before_a_parenthesis_needs_a_space() -> None:
    handler = "    on request Go(a, h): x := a\n"
    text = f"{HEAD}{ROLE}{handler}eventually e: true leads to always(true)\n"
    with pytest.raises(SpecError, match="leave a space"):
        compiled_text(text)
    assert compiled_text(text.replace("always(", "always (")).roles
