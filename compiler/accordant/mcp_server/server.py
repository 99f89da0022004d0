"""The protocol's side: lists the tools, and runs each job in a process that it can end."""

import os
import signal
import tempfile
from contextlib import suppress
from inspect import getdoc
from pathlib import Path
from typing import Any, Final

import anyio
import msgspec
from accordant_common.processes import environment_without, python
from anyio.streams.buffered import BufferedByteReceiveStream
from mcp import MCPError, stdio_server, types
from mcp.server.context import ServerRequestContext
from mcp.server.lowlevel import Server

from accordant import library
from accordant.library.explanations import explanations
from accordant.library.topics import section
from accordant.mcp_server.tools import TOOLS, Answer, Explain, Guide, Job, SoFar, fields, no_verdict
from accordant.version import VERSION

type _Message = str | SoFar | Answer
"""What a job writes: what it is doing, what it knows, or its result."""

GRACE = 14.0
"""Seconds after its time limit in which a job can still report its verdicts so far."""

_LONGEST: Final = 2**30
"""The limit on an answer, in bytes."""

_LONGEST_TEXT: Final = 4096
"""The limit on a text in a call, which a refusal may repeat. No system has longer paths."""

_INSTRUCTIONS: Final = (
    "Accordant finds bugs in distributed protocols, and proves them correct. Call `guide` first. "
    "Write a spec as an .accord file in {folder}, then `check`, `explore` and `verify` it, with "
    "`compact` set to true. After each edit, `verify` with `quick` set to true answers soonest. "
    "If a proof stays open, use `infer` and `try_lemmas`. "
    "After a proof, `coverage` shows which claims are missing. "
    "When you report a result, include its `reach`: only the status "
    "`proved` is a proof. Reports advise options of the command line: give `--timeout 480` as the "
    "argument `timeout`, and so on. Those without an argument, such as `--resume`, need the "
    "command."
)


def serve(folder: Path, jobs: int | None) -> None:
    """Serve one client on standard input and output, until it closes the input."""

    async def run() -> None:
        one = server(folder, jobs)
        async with stdio_server() as (reader, writer):
            await one.run(reader, writer, one.create_initialization_options())

    anyio.run(run)


def server(folder: Path, jobs: int | None) -> Server[Any]:
    """Return a server for the specs in a folder. Each job uses up to `jobs` processes."""

    async def list_tools(context: object, params: object) -> types.ListToolsResult:
        hints = types.ToolAnnotations(read_only_hint=True, open_world_hint=False)
        listed = [
            types.Tool(
                name=name,
                description=getdoc(tool),
                input_schema=_schema(tool),
                output_schema=_schema(Answer) if issubclass(tool, Job) else None,
                annotations=hints,
            )
            for name, tool in TOOLS.items()
        ]
        return types.ListToolsResult(tools=listed)

    async def call_tool(
        context: ServerRequestContext[Any], params: types.CallToolRequestParams
    ) -> types.CallToolResult:
        if params.name not in TOOLS:
            problem = f"there is no tool `{params.name:.100}`; there are {', '.join(TOOLS)}"
            raise MCPError(types.INVALID_PARAMS, problem)
        try:
            call = msgspec.convert(_normalized(params.arguments or {}), TOOLS[params.name])
        except (ValueError, RecursionError, msgspec.ValidationError) as error:
            return _result(f"invalid arguments: {error}", True)
        if isinstance(call, Explain):
            if (found := explanations().get(call.code.strip().upper())) is None:
                return _result(f"there is no diagnostic `{call.code}`; codes are like E207", True)
            return _result(found.plain)
        if isinstance(call, Guide) and call.topic:
            if call.example:
                return _result("give a `topic` or an `example`, not both", True)
            try:
                return _result(section(call.topic))
            except LookupError as error:
                return _result(str(error), True)
        if isinstance(call, Guide):
            specs = {path.stem: path for path in (library.ROOT / "specs").glob("*.accord")}
            if call.example and call.example not in specs:
                return _result(f"the examples are {', '.join(sorted(specs))}", True)
            return _result(specs.get(call.example, library.GUIDE).read_text("utf-8"))
        assert isinstance(call, Job)
        try:
            answer = await _run(params.name, call, folder, jobs, context)
        except OSError as error:
            answer = no_verdict("error", f"cannot run in {folder}: {error.strerror}")
        data = fields(answer, call)
        # Some clients show an agent only the text, so that has all of the answer too.
        return _result(msgspec.json.encode(data).decode(), answer.status == "error", data)

    return Server(
        "accordant",
        version=VERSION,
        instructions=_INSTRUCTIONS.format(folder=folder),
        on_list_tools=list_tools,
        on_call_tool=call_tool,
    )


def _normalized(data: Any) -> Any:
    """Return arguments with `2.0` as an integer, as in JSON Schema. Raises `ValueError`."""
    match data:
        case dict():
            return {_normalized(key): _normalized(value) for key, value in data.items()}
        case list():
            return [_normalized(value) for value in data]
        case str() if len(data) > _LONGEST_TEXT:
            raise ValueError(f"`{data:.40}…` has more than {_LONGEST_TEXT:,} characters")
    return int(data) if isinstance(data, float) and data.is_integer() else data


def _schema(kind: type) -> dict[str, Any]:
    schema: dict[str, Any] = msgspec.json.schema(kind)["$defs"][kind.__name__]
    if kind is not Answer:
        del schema["description"]  # it is the tool's
    return schema


def _result(text: str, failed: bool = False, data: object = None) -> types.CallToolResult:
    result = types.CallToolResult(content=[types.TextContent(text=text)], is_error=failed)
    if data is not None:
        result.structured_content = data
    return result


async def _run(
    name: str, job: Job, folder: Path, jobs: int | None, context: ServerRequestContext[Any]
) -> Answer:
    """Run a job, and report its progress. However this ends, none of its processes is left."""
    begun, latest = anyio.current_time(), "starting"
    known = ""
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as scratch:
        async with await anyio.open_process(
            python("accordant.mcp_server.worker", scratch),
            stderr=None,
            cwd=folder,
            env=environment_without(folder) | {"TMPDIR": scratch},
            start_new_session=True,
        ) as process:
            assert process.stdin is not None
            assert process.stdout is not None
            lines, due = BufferedByteReceiveStream(process.stdout), begun
            try:
                await process.stdin.send(msgspec.json.encode((name, job, jobs)) + b"\n")
                while (now := anyio.current_time()) < (end := begun + job.timeout + GRACE):
                    if now >= due:  # progress has to increase, so it is the time
                        news = f"{latest}\n{known}".rstrip()
                        await context.session.report_progress(now - begun, end - begun, news)
                        due = now + 1
                    with anyio.CancelScope(deadline=min(due, end)):
                        line = await lines.receive_until(b"\n", _LONGEST)
                        message: _Message = msgspec.json.decode(line, type=_Message)
                        if isinstance(message, Answer):
                            return message
                        if isinstance(message, str):
                            latest = message
                        elif message.text != known:
                            known = message.text
                            due = now  # a verdict or a failing step is sent at once
            except anyio.IncompleteRead, anyio.BrokenResourceError, anyio.DelimiterNotFound:
                return _stopped("the job ended early; it may have run out of memory", known)
            finally:
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)
    return _stopped("the time limit was reached, and the job was stopped", known)


def _stopped(reason: str, known: str) -> Answer:
    """Return the answer of a job that did not end by itself, with what it knew by then."""
    if not known:
        return no_verdict("unknown", reason)
    reach = "The job did not finish, so the spec does not pass. The report has what it had found."
    return Answer("unknown", reach, f"{known}\n{reason}")
