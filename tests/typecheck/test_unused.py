"""An enum is used where one of its members is."""

from accordant.diagnostics import Source
from accordant.frontend import compile_source

SPEC = """protocol PickOne
enum Way: Abandon, Finish
enum Spare: Left, Right
enum Other: Left, Down
request Go
role Node single:
    finished: bool
    on request Go:
        pick way in {Abandon, Finish}
        finished := way = Finish
"""


def test_only_enums_without_a_used_member_draw_a_warning():
    warnings = compile_source(Source("pick.accord", SPEC)).warnings
    assert [w.message for w in warnings] == ["`Spare` is never used", "`Other` is never used"]
