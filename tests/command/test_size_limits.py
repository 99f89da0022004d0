"""What `--size` says about older messages and about services."""

import pytest
from accordant.diagnostics import Source
from accordant.errors import UsageError
from accordant.frontend import compile_source
from accordant.modelcheck.sizes.scope import OLDER
from accordant.pipeline.context.sizes import instance_sizes

SPEC = """protocol Marks
service Db:
    done: bool
    operation mark(): done := true
role Worker:
    every 100: await Db.mark()
eventually ends when stable: true leads to Db.done
"""


def sizes(given):
    return instance_sizes(given, compile_source(Source("marks.accord", SPEC)).model, liveness=True)


def test_the_limits_themselves_are_accepted():
    assert sizes("older=3,Db=1") == {OLDER: 3, "Db": 1}


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ("older=4", "older is at most 3"),
        ("older=200", "older is at most 3"),
        ("Db=2", "Db is a service"),
        ("Db=0", "Db is a service"),
    ],
)
def test_a_size_beyond_them_is_refused(given, message):
    with pytest.raises(UsageError, match=message):
        sizes(given)


def test_services_are_not_offered():
    with pytest.raises(UsageError, match=r"there are .*Worker") as raised:
        sizes("Zebra=2")
    assert "Db" not in str(raised.value)
