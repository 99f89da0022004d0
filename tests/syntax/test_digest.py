"""Which changes of a spec make another protocol of it."""

import pytest
from accordant.diagnostics import Source
from accordant.syntax import digest

SPEC = '''protocol Lock
    """One holds it."""

request Take
output Taken

role Client:
    durable holding: bool = false
    timer retry after 10 to 20

    on request Take when not holding:
        arm retry
        holding := true   # at once
        output Taken

safety one:
    forall c: Client:
        c.holding implies requested Take

scenario it_is_taken:
    with c: Client
    c: request Take
    expect c.holding
'''


def changed(old: str, new: str) -> bool:
    assert SPEC.count(old) == 1
    return digest(Source("a", SPEC)) != digest(Source("b", SPEC.replace(old, new)))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("One holds it.", "At most one holds it."),
        ("   # at once", "  # now"),
        ("output Taken\n\nrole", "\noutput Taken\n\n\n# Who takes it.\nrole"),
        ("10 to 20", "100 to 200"),
        ("role Client:\n", 'role Client:\n    """Wants it."""\n'),
        ("when not holding:\n", 'when not holding:\n        """It is free."""\n'),
        ("implies requested Take", "implies true"),
        ("safety one:", "safety all:\n    true\n\ninvariant one:"),
        ("expect c.holding", "expect not c.holding"),
    ],
)
def test_what_is_said_of_the_nodes_does_not_count(old: str, new: str) -> None:
    assert not changed(old, new)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("durable holding", "holding"),
        ("when not holding", "when holding"),
        ("        output Taken\n", ""),
        ("timer retry", "timer again"),
        ("after 10 to 20\n", "after 10 to 20\n    after: bool = false\n"),
        ("protocol Lock", "protocol Latch"),
        ("request Take\noutput", "request Take\nrequest Leave\noutput"),
        ("true   # at once\n        output Taken", "true\n    on start:\n        output Taken"),
    ],
)
def test_what_they_do_counts(old: str, new: str) -> None:
    assert changed(old, new)


def test_ghosts_for_a_property_do_not_count() -> None:
    more = [
        ("output Taken\n", "output Taken\nghost seen: set Client for one\n"),
        (
            "        arm retry\n",
            "        arm retry\n        seen += {c: Client where\n            c = self}\n",
        ),
        ("        output Taken\n", "        output Taken\n        seen += self\n"),
    ]
    haunted = SPEC
    for old, new in more:
        haunted = haunted.replace(old, new, 1)
    assert haunted.count("seen") == 3
    assert digest(Source("a", haunted)) == digest(Source("b", SPEC))
    counted = haunted.replace(" for one", "")
    assert digest(Source("a", counted)) != digest(Source("b", SPEC))


def test_a_variable_called_after_counts() -> None:
    named = SPEC.replace("holding", "after")
    assert digest(Source("a", named)) != digest(
        Source("b", named.replace("after: bool", "after: int"))
    )
    assert digest(Source("a", named)) != digest(
        Source("b", named.replace("after := true", "after := false"))
    )
