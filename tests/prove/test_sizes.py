"""What is large without being hard: many fields in a message, many branches in a handler."""

import pytest
from accordant.diagnostics import Code, SpecError
from accordant.model.term import is_larger
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.verdict import Reachable

from tests.compiling import model_of
from tests.deciding import decide_claims

pytestmark = pytest.mark.ci


def with_fields(number: int, kept: str) -> str:
    """Return a spec whose messages have that many fields, all of any value."""
    fields = [f"f{i}" for i in range(number)]
    typed = ", ".join(f"{field}: Value" for field in fields)
    return f"""protocol Wide
opaque Value
request Go({typed})
message Tell({typed})
role Node:
    durable last: option Value = none
    durable known: set Value
    on request Go({", ".join(fields)}): broadcast Tell({", ".join(fields)}) to Node
    on Tell({", ".join(fields)}):
        last := some {fields[-1]}
        {kept}
safety the_last_is_known: forall n: Node, v: Value: n.last = some v implies v in n.known
possible told: exists n: Node: n.last is some
scenario it_is_told:
    with m, n: Node
    m: request Go({", ".join(f"v{i}" for i in range(number))})
    ...
    expect n.last = some v{number - 1}
"""


@pytest.mark.slow
def test_messages_may_have_many_fields() -> None:
    number = 24
    model = model_of(with_fields(number, f"known += f{number - 1}"))
    assert decide_claims(model, VerifyOptions()).status == "proved"
    model = model_of(with_fields(number, "known += f0"))
    (result,) = decide_claims(model, VerifyOptions()).properties
    assert result.status == "refuted"
    assert isinstance(result.execution, Reachable)


def with_branches(number: int, condition: str, effect: str) -> str:
    """Return a spec with that many `if`s in a row; `{i}` and `{next}` stand for their numbers."""
    kinds = ", ".join(f"K{i}" for i in range(number + 1))
    branches = "".join(
        f"        if {condition}: {effect}\n".format(i=i, next=i + 1) for i in range(number)
    )
    return f"""protocol Long
enum Kind: {kinds}
request Go(kind: Kind)
role Node:
    durable last: Kind = K0
    durable marked: bool
    durable seen: set Kind
    durable times: map Kind to Kind = K0
    on request Go(kind):
{branches}
safety true_: forall n: Node: n = n
"""


@pytest.mark.slow(
    only=["kind in seen-last := K{i}-Node.last", "not K{i} in seen-seen += K{i}-Node.seen"]
)
@pytest.mark.parametrize(
    ("condition", "effect", "name"),
    [
        ("kind = K{i}", "seen += K{i}", "Node.seen"),
        ("not K{i} in seen", "seen += K{i}", "Node.seen"),
        ("kind in seen", "last := K{i}", "Node.last"),
        ("K{i} in seen", "times[kind] := K{i}", "Node.times"),
    ],
)
def test_a_row_of_branches_is_as_large_as_it_looks(condition: str, effect: str, name: str) -> None:
    model = model_of(with_branches(40, condition, effect))
    (update,) = (u for u in model.actions[0].updates if u.symbol.name == name)
    assert not is_larger(update.value, 40 * 20, 100)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "effect"),
    [
        ("times[kind] = K{i}", "times[K{next}] := K{next}"),
        ("kind = K0", "seen += K{i}\n        seen -= K{next}"),
    ],
)
def test_a_step_that_writes_a_collection_too_often_is_refused(condition: str, effect: str) -> None:
    with pytest.raises(SpecError) as caught:
        model_of(with_branches(200, condition, effect))
    (diagnostic,) = caught.value.diagnostics
    assert diagnostic.code is Code.TOO_LARGE
    assert diagnostic.span is not None
    assert diagnostic.span.text.startswith("on request Go(kind)")


@pytest.mark.slow
def test_a_handler_of_a_thousand_statements_is_refused() -> None:
    text = with_branches(1, "kind = K0", "seen += K0")
    with pytest.raises(SpecError) as caught:
        model_of(text.replace("safety", "        seen += K1\n" * 1000 + "safety"))
    assert caught.value.diagnostics[0].code is Code.TOO_LARGE
