"""What the report says of a step of a liveness proof that fails."""

import accordant

SPEC = """\
protocol Drain
network fifo, reliable
request Go
message Stop
role Boss single never crashes:
    on request Go: broadcast Stop to Agent
role Agent never crashes:
    stopped: bool
    timer flush
    on Stop: arm flush
    on timeout flush: stopped := true
eventually ends:
    sent Stop leads to forall a: Agent: a.stopped
    proof:
        choose a: Agent where not a.stopped
"""


def failed(folder, *steps):
    (path := folder / "drain.accord").write_text(SPEC + "".join(f"        {s}\n" for s in steps))
    return accordant.verify(path, jobs=1, liveness_states=1).data["eventualities"][0]["proof"]


def test_a_chosen_value_is_shown_under_its_name(tmp_path):
    assert "\n  a = a1\n" in failed(tmp_path, "never pending Stop to a")["counterexample"]
