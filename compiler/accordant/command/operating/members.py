"""`accordant members`: list and change the members of a running cluster."""

from __future__ import annotations

import argparse
import asyncio
import json
import math
import sys
from dataclasses import asdict
from functools import partial

from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.raft.administration import (
    SECONDS,
    Administration,
    MembershipError,
    MemberStatus,
)
from accordant_runtime.wire.calls import ClientError

from accordant.command.arguments import check_text
from accordant.errors import UsageError

UNFINISHED = 3


def administration(options: argparse.Namespace) -> Administration:
    """Return the cluster that the options name. Raises `ConfigError`."""
    return Administration(
        read_config(options.cluster),
        options.certificate,
        seconds=options.timeout or SECONDS,
        timeout=options.timeout or math.inf,
        notice=partial(print, flush=True),
    )


def run(options: argparse.Namespace) -> int:
    """Carry out one of the commands of `members`; return the exit code."""
    check_text(options)
    try:
        cluster = administration(options)
        if options.what == "list":
            _print(asyncio.run(cluster.members()), as_json=options.json)
        elif options.what == "add":
            asyncio.run(cluster.add(options.node, learner=options.learner))
        elif options.what == "replace":
            asyncio.run(cluster.replace(options.node, options.new))
        else:
            asyncio.run(getattr(cluster, options.what)(options.node))
    except (ClientError, ConfigError, MembershipError) as error:
        raise UsageError(str(error)) from None
    except TimeoutError as error:
        resume = "" if options.what == "list" else ". Repeat the command to continue"
        sys.stderr.write(f"accordant: {error}{resume}\n")
        return UNFINISHED
    if options.what != "list":
        print("done")
    return 0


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
