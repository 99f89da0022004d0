"""The page of `simulate --play` draws a run."""

import accordant
import pytest
from accordant.api.results import part_of

SPEC = """\
protocol Echo
request Call(n: int)
message Ping(n: int)
message Pong(n: int)
role Client single never crashes:
    last: int
    on request Call(n): send Ping(n) to Server
    on Pong(n): last := n
role Server single never crashes:
    calls: int
    on Ping(n):
        calls += 1
        reply Pong(n)
"""


class Server:
    error = 0

    def __init__(self, node):
        self.node = node

    def handle(self, src, body):
        if body["type"] == "Ping":
            self.node.send(src, "Pong", n=body["n"] + self.error)


class Wrong(Server):
    error = 1


def execution(tmp_path, code):
    (spec := tmp_path / "echo.accord").write_text(SPEC)
    module = accordant.build(spec, output=tmp_path, unproved=True).path
    result = accordant.simulate(module, play={"Server": code}, seeds=1, steps=30, save=False)
    (found,) = part_of(result).executions
    return found


@pytest.mark.slow
def test_a_failure_is_drawn_up_to_the_wrong_step(tmp_path) -> None:
    found = execution(tmp_path, Wrong)
    last = found.steps[-1]
    assert (found.tone, last.name, found.steps[last.sent].name) == ("bad", "Ping", "Call")
    assert last.records[0].startswith("sent Pong(")
    assert "Pong" in found.ending
    assert [place.partition(".")[2] for place in found.initial] == ["last"]


@pytest.mark.ci
def test_a_run_without_a_failure_is_drawn(tmp_path) -> None:
    found = execution(tmp_path, Server)
    assert (found.tone, len(found.remarks)) == ("plain", 1)
    assert {"Call", "Ping", "Pong"} <= {step.name for step in found.steps}
