"""`accordant cluster`: a local cluster of processes, and orders to one that is up."""

import argparse
import asyncio
import json
import os
import re
import signal
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any

from accordant_common.errors import AccordantError
from accordant_runtime.calls import application_questions, node_roles
from accordant_runtime.cluster.cluster import Cluster, ClusterEvent
from accordant_runtime.cluster.command import backups
from accordant_runtime.cluster.control import Command, ControlServer, order
from accordant_runtime.cluster.errors import ClusterFailure, Unanswered
from accordant_runtime.cluster.plan import Layout, hold, sizes
from accordant_runtime.cluster.replacement import replace
from accordant_runtime.cluster.view import from_json, line, print_event, table, watch
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import Module
from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.host.process import application_factory
from accordant_runtime.load import LoadError, load
from accordant_runtime.membership import ClusterError
from accordant_runtime.shared import SHARED
lazy from rich.console import Console

from accordant import library
from accordant.command.arguments import check_text
from accordant.command.console import color
from accordant.command.operating import upgrade
from accordant.command.operating.cluster_options import DIRECTORY
from accordant.errors import UsageError
from accordant.options.kinds import service_urls, sizes_of
from accordant.pipeline.simulation import constants_of

STOPPED = 0
DIED = 1
NOT_TAKEN = 1
UNANSWERED = 3


def run(options: argparse.Namespace) -> int:
    """Carry out one of the commands of `cluster`; return the exit code."""
    check_text(options)
    if options.what == "up":
        return asyncio.run(_up(options))
    if options.what in ("backup", "restore"):
        try:
            return backups.run(options)
        except AccordantError as error:
            raise UsageError(str(error)) from None
    try:
        if options.what in ("upgrade", "rollback"):
            print(*upgrade.run(options, _given(getattr(options, "answer", None) or ())), sep="\n")
            return 0
        if options.what == "replace" and len(options.nodes) > 1:
            return _replace(options.data, library.module(options.nodes[0]), options.nodes[1:])
        value = order(options.data, _command(options))
    except Unanswered as error:
        sys.stderr.write(f"accordant: {error}; the operation may still complete\n")
        return UNANSWERED
    except ClusterFailure as error:
        raise UsageError(str(error)) from None
    if options.what == "status":
        _print_status(value, as_json=options.json)
    elif options.what == "add":
        print(f"added {value}")
    elif options.what == "replace":
        print(f"{value} has replaced {options.nodes[0]}")
    elif options.what == "request":
        print(_outcome(options.request, value))
        return 0 if value["taken"] else NOT_TAKEN
    return 0


def _replace(data: Path, module: Path, nodes: Sequence[str]) -> int:
    layout = Layout(data)
    if not layout.config.exists():
        raise ClusterFailure(f"{data} has no cluster")
    try:
        loaded = load(module)
    except LoadError as error:
        raise UsageError(str(error)) from None
    lock = hold(layout)
    try:
        source = replace(layout, loaded, nodes)
    finally:
        lock.close()
    print(f"{', '.join(nodes)}: data rebuilt from {source}; start all nodes")
    return 0


def _command(options: argparse.Namespace) -> Command:
    match options.what:
        case "add":
            constants = {
                name: [value]
                for name, value in _given(options.constant or (), "--constant").items()
            }
            return Command("add", [options.role or ""], constants, options.learner)
        case "partition":
            return Command("partition", options.groups.split("/"))
        case "request":
            values = [_value(text) for text in options.values]
            return Command("request", [options.node], {options.request: values})
        case what:
            return Command(what, getattr(options, "nodes", []))


def _value(text: str) -> Any:
    """Return a value from the command line: JSON, or else the text itself; `UsageError`."""
    try:
        value = json.loads(text)
    except json.JSONDecodeError:
        return text
    except RecursionError:
        raise UsageError(f"`{text:.20}…` is nested too deeply") from None
    except ValueError:  # from `int`
        raise UsageError(f"`{text:.20}…` has an integer with too many digits") from None
    try:
        json.dumps(value, ensure_ascii=False, allow_nan=False).encode()
    except ValueError:  # Python reads more than can be sent
        raise UsageError(
            f"`{text}` is not a valid value: numbers must be finite, and text must not contain "
            "surrogates"
        ) from None
    return value


def _outcome(request: str, value: Mapping[str, Any]) -> str:
    """Say what came of a request; `value` has an `Outcome`."""
    node, state = value["node"], value["state"]
    if not value["taken"]:
        where = f"the state {state}" if state else "its current state"
        return f"{node} ignored {request} in {where}"
    now = f", and is in the state {state}" if state else ""
    told = [f"{node} output {output}" for output in value["told"]]
    told += [f"its task is still running on {node}"] * value.get("running", False)
    return "\n".join([f"{node} handled {request}{now}", *told])


def _print_status(value: Any, *, as_json: bool) -> None:
    statuses = from_json(value)
    if as_json:
        print(json.dumps([{**one, "status": one["process"]} for one in value], indent=2))
    elif sys.stdout.isatty():
        Console(no_color=not color(sys.stdout)).print(table(statuses))
    else:
        for status in statuses:
            print(line(status))


def number_or_sizes(text: str) -> int | Mapping[str, int]:
    """Return what `--nodes` says: a number for all roles, or one for each; `UsageError`."""
    return int(text) if text.strip().isdecimal() else sizes_of("--nodes", text)


def services_in(options: argparse.Namespace) -> dict[str, str]:
    """Return what `--service` says, after a warning of passwords; `UsageError`."""
    urls = service_urls(options.service or ())
    for name in (name for name, url in urls.items() if re.search("//[^/]*:.*@|password=", url)):
        sys.stderr.write(
            f"accordant: warning: other users can read the password of {name} in this command's "
            "arguments; leave it out of the URL, and set PGPASSWORD or use ~/.pgpass\n"
        )
    return urls


def _answers(module: Module, given: Sequence[str]) -> dict[str, object]:
    """Return what `--answer` says, as values of the module; `UsageError`, `CodecError`."""
    return dict(Codec(module).decode_answers(_given(given)))


def _given(given: Sequence[str], option: str = "--answer") -> dict[str, Any]:
    answers = {}
    for each in given:
        name, equals, text = each.partition("=")
        if not equals:
            raise UsageError(f"{option}: `{each}` is not of the form NAME=VALUE")
        answers[name] = _value(text)
    return answers


def _check_answered(module: Module, answers: Mapping[str, object]) -> None:
    """Raise `UsageError` if the protocol asks what nobody answers: a node would die of it."""
    questions = [name for name in application_questions(module) if name not in answers]
    if questions:
        asked = ", ".join(f"`{name}`" for name in questions)
        options = " ".join(f"--answer {name}=VALUE" for name in questions)
        raise UsageError(
            f"{module.PROTOCOL} asks {asked}, which needs an answer; give {options}, or an "
            "application with --app"
        )


def _asked(module: Module, given: str | None, layout: Layout) -> int | Mapping[str, int]:
    """Return what `--nodes` says, or else what it said when the cluster was made."""
    old = read_config(layout.config) if given is None and os.path.exists(layout.config) else None
    if old is None or old.protocol != module.PROTOCOL:
        return 3 if given is None else number_or_sizes(given)
    roles = [node.role for node in old.founders.values()]
    return {**{role: roles.count(role) for role in node_roles(module)}, **old.parameters}


async def _up(options: argparse.Namespace) -> int:
    live = sys.stdout.isatty()

    def notice(event: ClusterEvent) -> None:
        if not live:
            print_event(event)

    try:
        if options.app is not None:
            application_factory(options.app)  # a mistake is told here, once, and not by each node
        module = load(options.module)
        asked = _asked(module, options.nodes, Layout(options.data))
        constants = constants_of(module, sizes(module, asked), options.constants)
        shared = constants.pop(SHARED, {})
        answers = _answers(module, options.answer or ())
        if options.app is None:
            _check_answered(module, answers)
    except (LoadError, ClusterError, ConfigError, CodecError) as error:
        raise UsageError(str(error)) from None
    if options.data == DIRECTORY:
        _keep_out_of_version_control(DIRECTORY.parent)
    cluster = Cluster(
        options.module,
        asked,
        data=options.data,
        app=options.app,
        tls=options.tls,
        trace=not options.no_trace,
        links=not options.direct,
        constants=constants,
        shared=shared,
        answers=answers,
        note_outputs=True,
        notice=notice,
        services=services_in(options),
    )
    end = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, end.set)
    try:
        async with _shown(cluster, end) if live else nullcontext():
            await _until(end, cluster.start())
            if not end.is_set():
                if not options.no_trace:
                    traces = options.data / "traces"
                    cluster.note(
                        f"every step is recorded in {traces}, which grows without limit; see "
                        "--no-trace"
                    )
                control = ControlServer(
                    cluster, dict.fromkeys(("upgrade", "rollback"), upgrade.serve)
                )
                await control.open()
                try:
                    await _serve(cluster, control, end, live=live)
                finally:
                    await control.close()
    except (ClusterFailure, TimeoutError) as error:
        raise UsageError(str(error)) from None
    finally:
        await cluster.stop()
    if cluster.deaths:
        sys.stderr.write("\n".join(cluster.deaths) + "\n")
        return DIED
    return STOPPED


def _keep_out_of_version_control(directory: Path) -> None:
    """Make a directory that git passes over."""
    try:
        directory.mkdir(exist_ok=True)
        if not (directory / ".gitignore").exists():
            (directory / ".gitignore").write_text("*\n")
    except OSError as error:
        raise UsageError(f"cannot write to {directory}: {error.strerror}; see --data") from None


async def _until(end: asyncio.Event, work: Any) -> None:
    """Do the work, unless it is to end before that is done."""
    waiting = [asyncio.ensure_future(work), asyncio.ensure_future(end.wait())]
    try:
        await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
        if waiting[0].done():
            waiting[0].result()
    finally:
        for task in waiting:
            task.cancel()
            with suppress(asyncio.CancelledError, Exception):
                await task


@asynccontextmanager
async def _shown(cluster: Cluster, end: asyncio.Event) -> AsyncIterator[None]:
    """Show the cluster on the terminal from its start on; if that fails, it is to end."""
    done = asyncio.Event()
    watching = asyncio.ensure_future(watch(cluster, done))
    watching.add_done_callback(lambda _: end.set())
    try:
        yield
    finally:
        done.set()
        await watching


async def _serve(
    cluster: Cluster, control: ControlServer, end: asyncio.Event, *, live: bool
) -> None:
    """Let the cluster run until it is to end, or is told so from elsewhere."""
    if not live:
        for status in await cluster.status():
            print(line(status), flush=True)
        print(f"up: the addresses are in {cluster.layout.config}", flush=True)
    await _until(end, control.down.wait())
