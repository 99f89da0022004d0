"""The counterexample that a report shows ends where the code would raise."""

import accordant
import pytest

SPEC = """protocol Reads
request Read
request Finish
role Node single:
    xs: list int
    got: int
    read: bool
    bad: bool
    on request Read:
        got := xs[0]
        read := true
    on request Finish when read: bad := true
safety fine: not Node.bad
"""


@pytest.mark.ci
def test_an_index_out_of_range_is_shown_before_what_follows_from_it(tmp_path):
    (path := tmp_path / "reads.accord").write_text(SPEC)
    shown = accordant.verify(path, jobs=1).text.partition("also violated")[0]
    assert "1. n1: on request Read" in shown
    assert "on request Finish" not in shown
