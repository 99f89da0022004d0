"""An `await` as an argument of an output or message."""

import pytest

from tests.features.data.tools import error_of, validation

ASK = """protocol Ask
request Get(key: int)
output Got(key: int, found: bool)
service Store:
    operation has(key: int): bool = key > 0
role Node:
    last: int
    async on request Get(key): output Got(key, await Store.has(key))
"""


@pytest.mark.ci
def test_it_can_follow_a_local():
    assert validation(ASK) == "validated"


def test_it_cannot_follow_a_variable():
    assert "`last` may change" in error_of(ASK.replace("Got(key, a", "Got(last, a"))
