"""`accordant members`: list and change the members of a running cluster."""

import argparse
import asyncio
import json
import math
import sys
from collections.abc import Callable
from dataclasses import asdict

from accordant_common.command_line.parser import check_text
from accordant_common.command_line.progress import progress
from accordant_common.command_line.spelling import program, respelled

from accordant_runtime.host.config import read_config
from accordant_runtime.raft.administration import (
    SECONDS,
    Administration,
    MemberStatus,
)

UNFINISHED = 3


def administration(
    options: argparse.Namespace, record: Callable[[str], object] = lambda _: None
) -> Administration:
    """Return the cluster that the options name; `record` gets its steps. Raises `ConfigError`."""

    def notice(step: str) -> None:
        record(step)
        print(step, file=sys.stderr if options.json else sys.stdout, flush=True)

    return Administration(
        read_config(options.cluster),
        options.certificate,
        seconds=options.timeout or SECONDS,
        timeout=options.timeout or math.inf,
        notice=notice,
    )


def run(options: argparse.Namespace) -> int:
    """Carry out one of the commands of `members`; return the exit code."""
    check_text(options)
    steps: list[str] = []
    cluster = administration(options, steps.append)
    try:
        if options.what == "list":
            _print(asyncio.run(cluster.members()), as_json=options.json)
            return 0
        with progress("waiting for the cluster"):
            asyncio.run(_change(cluster, options))
    except TimeoutError as error:
        resume = "" if options.what == "list" else ". Repeat the command to continue"
        sys.stderr.write(f"{program()}: {respelled(str(error))}{resume}\n")
        return UNFINISHED
    if options.json:
        done = {"command": options.what, "node": options.node, "steps": steps}
        print(json.dumps(done | ({"new": options.new} if "new" in options else {}), indent=2))
    else:
        print("done")
    return 0


async def _change(cluster: Administration, options: argparse.Namespace) -> None:
    if options.what == "add":
        await cluster.add(options.node, learner=options.learner)
    elif options.what == "replace":
        await cluster.replace(options.node, options.new)
    else:
        await getattr(cluster, options.what)(options.node)


def _print(members: list[MemberStatus], *, as_json: bool) -> None:
    if as_json:
        data = [{**asdict(member), "status": member.state} for member in members]
        print(json.dumps(data, indent=2))
        return
    rows = [("node", "role", "state", "answers", "address", "clients", "")]
    for m in members:
        lag = f"behind by {m.behind}{', needs a snapshot' * m.needs_snapshot}" if m.behind else ""
        answers = "yes" if m.reachable else "no"
        rows.append((m.id, m.role, m.state, answers, m.address, m.clients, lag))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(map(str.ljust, row, widths)).rstrip())
