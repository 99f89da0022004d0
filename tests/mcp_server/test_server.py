"""The MCP server, through the SDK's client."""

import json
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import anyio
import jsonschema
import pytest
from accordant import library
from accordant.mcp_server import server
from accordant_common.processes import python
from mcp import Client, StdioServerParameters

from tests.command.running import FORGETFUL, LOCKSTEP, ONCE, ROOT, WEAK, run
from tests.manual import read

SCHEMA = json.loads((ROOT / "docs/reports.schema.json").read_text("utf-8"))

COMMON = ("timeout", "compact")

KILLED = (-9, 255)
"""asyncio reports 255 if its own `kill` has reaped the process before its watcher does."""


def session(body: Callable[[Client], Awaitable[Any]], served: Any = None) -> Any:
    async def main() -> Any:
        async with Client(served or server.server(Path.cwd(), 1)) as client:
            return await body(client)

    return anyio.run(main)


def call(tool: str, **arguments: object) -> Any:
    return session(lambda client: client.call_tool(tool, arguments))


def answer(tool: str, **arguments: object) -> Any:
    result = call(tool, **arguments)
    assert json.loads(result.content[0].text) == json.loads(json.dumps(result.structured_content))
    assert result.is_error == (result.structured_content["status"] == "error")
    return json.loads(result.content[0].text)


@pytest.fixture
def jobs(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """The processes that the server starts."""
    started, original = [], anyio.open_process

    async def recorded(*arguments: Any, **options: Any) -> Any:
        started.append(await original(*arguments, **options))
        return started[-1]

    monkeypatch.setattr(anyio, "open_process", recorded)
    return started


@pytest.fixture
def stuck() -> str:
    """A spec whose reading never ends."""
    os.mkfifo("stuck.accord")
    return "stuck.accord"


def test_the_manual_lists_the_tools_and_their_arguments() -> None:
    page = read("docs/reference/tools/tools.md#the-mcp-server")
    tools = session(lambda client: client.list_tools()).tools
    assert len(tools) == 9
    for tool in tools:
        names = [f"`{name}`" for name in tool.input_schema["properties"] if name not in COMMON]
        (row,) = (line for line in page.splitlines() if line.startswith(f"| `{tool.name}` |"))
        assert sorted(filter(None, row.split("|")[2].strip().split(", "))) == sorted(names)
        assert tool.description


def test_the_guide_and_explanations() -> None:
    assert call("guide").content[0].text == library.GUIDE.read_text("utf-8")
    assert call("guide", example="paxos").content[0].text == library.spec("paxos").read_text()
    assert call("guide", topic="clocks").content[0].text == run("guide", "clocks").out
    assert call("explain", code="e207").content[0].text == run("explain", "E207").out


@pytest.mark.parametrize(
    ("tool", "arguments", "message"),
    [
        ("guide", {"example": "../x"}, " causal_broadcast, "),
        ("guide", {"topic": "../x"}, "the topics are execution-model, "),
        ("guide", {"topic": "clocks", "example": "paxos"}, "not both"),
        ("explain", {"code": "E999"}, "there is no diagnostic `E999`"),
        ("verify", {}, "missing required field `spec`"),
        ("verify", {"spec": "once.accord", "report": "x"}, "unknown field `report`"),
        ("explore", {"spec": "once.accord", "timeout": 0}, "at `$.timeout`"),
        ("explore", {"spec": "once.accord", "size": "Store=2"}, "Expected `object`"),
    ],
)
def test_invalid_calls(tool: str, arguments: dict[str, object], message: str) -> None:
    result = call(tool, **arguments)
    assert result.is_error
    assert message in result.content[0].text


@pytest.mark.slow
def test_the_command_serves_over_standard_streams(folder: Path) -> None:
    command = ["-m", "accordant", "mcp", folder.name]
    served = StdioServerParameters(
        command=sys.executable, args=command, env=dict(os.environ), cwd=folder.parent
    )
    result = session(lambda client: client.call_tool("check", {"spec": "once.accord"}), served)
    found = result.structured_content
    assert (found["status"], found["report"]) == ("compiles", "once.accord: no errors\n")
    assert "None of its claims was checked" in found["reach"]


@pytest.mark.ci
def test_errors_are_data() -> None:
    Path("x.accord").write_text(ONCE.replace("some value", "some valeu"))
    found = answer("check", spec="x.accord")
    (diagnostic,) = found["document"]["diagnostics"]
    assert (found["status"], diagnostic["place"]["line"]) == ("error", 13)
    assert "valeu" in found["report"]


@pytest.mark.slow
def test_a_job_is_confined() -> None:
    Path("link.accord").symlink_to("../project2/other.accord")
    Path("x.accord").write_text(f"{ONCE}import link\n")
    found = answer("verify", spec="x.accord")
    assert (found["status"], found["document"]) == ("error", None)
    assert "link.accord is outside the server's folder" in found["report"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tool", "status"), [("verify", "refuted"), ("explore", "refuted"), ("simulate", "violation")]
)
def test_a_bug_is_a_result_and_nothing_is_written(tool: str, status: str) -> None:
    before = sorted(Path().rglob("*"))
    found = answer(tool, spec="forgetful.accord", timeout=600)
    assert found["status"] == found["document"]["status"] == status
    assert found["document"]["file"] == "forgetful.accord"
    jsonschema.validate(found["document"], SCHEMA)
    assert sorted(Path().rglob("*")) == before
    if tool != "simulate":
        states = {one["claim"]: one["states"] for one in found["counterexamples"]}
        _, put, crash = states["what_is_told_is_kept"]
        assert put["Store.kept"] == {"#map": [["s1", {"#set": ["v0"]}]]}
        assert crash.keys() == {"mbt::actionTaken", "accordant::step", "Store.kept"}


@pytest.mark.ci
def test_a_proof_has_no_counterexamples_although_its_scenarios_have_executions() -> None:
    scenario = (
        "scenario put:\n    with s: Store\n    s: request Put(v)\n    expect s.kept = some v\n"
    )
    Path("x.accord").write_text(f"{ONCE}\n{scenario}")
    found = answer("verify", spec="x.accord", timeout=600)
    assert (found["status"], found["counterexamples"]) == ("proved", [])
    assert found["document"]["obligations"] == []
    assert "Scenarios that can happen: put." in found["reach"]


@pytest.mark.slow
def test_a_quick_answer_says_what_was_not_tried(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(Path.cwd() / "cache"))
    Path("x.accord").write_text(LOCKSTEP)
    found = answer("verify", spec="x.accord", quick=True, compact=True, timeout=600)
    assert found["status"] == "not inductive"
    assert "Not tried, since `quick` was set: inference, " in found["reach"]
    assert "does not preserve in_step" in found["report"]


LATE = "eventually late on demand: forall s: Store: true leads to s.kept != none\n"
ASSUMED = "const keeper: set Store\nassume one: keeper != {}\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "status", "kept"),
    [
        (ONCE + LATE + ASSUMED, "proved", ["Not checked: late", "Assumed: ", "keeper != {}"]),
        (FORGETFUL, "refuted", ["Refuted by", "1. s1: on request Put", "2. s1: crash", "(was "]),
        (WEAK, "not inductive", ["Neither proved nor refuted", "does not preserve", "Next: "]),
        (
            f"{ONCE}\neventually idle: forall s: Store: false leads to s.kept != none\n",
            "unknown",
            ["Neither proved nor refuted: idle", "unknown: "],
        ),
        (ONCE.replace("some value", "some valeu"), "error", [":13:", "did you mean `value`?"]),
    ],
    ids=["proved", "refuted", "not inductive", "unknown", "error"],
)
def test_a_compact_result_keeps_what_qualifies_it(text: str, status: str, kept: list[str]) -> None:
    Path("x.accord").write_text(text)
    found = answer("verify", spec="x.accord", infer=False, compact=True, timeout=600)
    assert (list(found), found["status"]) == (["status", "reach", "report"], status)
    assert [one for one in kept if one not in found["reach"] + found["report"]] == []
    assert len(json.dumps(found)) < 3000


def test_a_job_that_overruns_its_limit_is_killed(
    stuck: str, jobs: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "GRACE", 0)
    found = answer("verify", spec=stuck, timeout=0.1)
    assert (found["status"], found["document"]) == ("unknown", None)
    assert [job.returncode in KILLED for job in jobs] == [True]


@pytest.mark.slow
def test_a_failing_step_is_sent_as_progress_before_the_answer() -> None:
    Path("lockstep.accord").write_text(LOCKSTEP)
    messages: list[str] = []

    async def progress(done: float, total: float | None, message: str | None) -> None:
        messages.append(message or "")

    arguments = {"spec": "lockstep.accord", "quick": True}
    result = session(lambda one: one.call_tool("verify", arguments, progress_callback=progress))
    step = "Node.on_request_go does not preserve in_step"
    assert any(step in message and "Provisional" in message for message in messages)
    assert step in result.structured_content["report"]


@pytest.mark.slow
def test_progress_arrives_and_cancellation_kills_the_job(stuck: str, jobs: list[Any]) -> None:
    seen: list[float] = []

    async def body(client: Client) -> None:
        with anyio.CancelScope() as scope:

            async def progress(done: float, total: float | None, message: str | None) -> None:
                seen.append(done)
                if len(seen) == 2:
                    scope.cancel()

            arguments = {"spec": stuck, "timeout": 600}
            await client.call_tool("verify", arguments, progress_callback=progress)
        with anyio.fail_after(120):
            assert await jobs[0].wait() in KILLED
        assert not (await client.call_tool("guide")).is_error

    session(body)
    assert seen[0] < seen[1]


@pytest.mark.slow
def test_a_job_ends_when_its_server_is_gone(stuck: str) -> None:
    job = json.dumps(["check", {"spec": stuck}, 1]).encode() + b"\n"
    command = python("accordant.mcp_server.worker")
    done = subprocess.run(command, input=job, start_new_session=True, timeout=120, check=False)
    assert done.returncode == -9


def test_the_command_needs_a_folder_and_the_sdk(monkeypatch: pytest.MonkeyPatch) -> None:
    result = run("mcp", "once.accord")
    assert (result.code, result.err) == (2, "accordant: once.accord is not a directory\n")
    monkeypatch.delitem(sys.modules, server.__name__)
    monkeypatch.setitem(sys.modules, "mcp", None)
    result = run("mcp")
    assert result.code == 2
    assert "pip install 'mcp" in result.err
