"""A step of a trace shows only the choices that it has made."""

import pytest
from accordant.describe.counterexamples.executions import describe_steps
from accordant.modelcheck.bugs.bug_search import ViolationSearch

from tests.compiling import model_of

SPEC = """protocol Choices
opaque Id
enum Side: Left, Right
request Go
ask ready(): bool
role Node single never crashes:
    began: bool
    done: bool
    on request Go:
        if began:
            {}
            done := true
        began := true
safety unfinished: not Node.done
"""


@pytest.mark.parametrize(
    ("statement", "shown"),
    [
        ("pick side in Side", "pick side"),
        ("let yes = ask ready()", "ask ready"),
        ("let id = fresh Id", "fresh Id"),
    ],
)
def test_a_choice_in_a_branch_that_is_not_taken_is_left_out(statement, shown):
    model = model_of(SPEC.format(statement))
    first, second = describe_steps(model, ViolationSearch(model).find_violation("unfinished").trace)
    assert first.choices == ()
    assert [choice.partition(" = ")[0] for choice in second.choices] == [shown]
