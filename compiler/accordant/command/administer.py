"""`accordant members`: list and change the members of a running cluster."""

from __future__ import annotations

import argparse
import asyncio
import json
import sys
from dataclasses import asdict
from functools import partial

from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.raft.administration import Administration, MembershipError, MemberStatus
from accordant_runtime.wire.calls import ClientError

from accordant.command.arguments import check_text
from accordant.errors import UsageError

UNFINISHED = 3


def run(options: argparse.Namespace) -> int:
    """Carry out one of the commands of `members`; return the exit code."""
    check_text(options)
    try:
        cluster = Administration(
            read_config(options.cluster),
            options.certificate,
            seconds=options.timeout,
            notice=partial(print, flush=True),
        )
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
        print(json.dumps([asdict(member) for member in members], indent=2))
        return
    rows = [("node", "role", "state", "answers", "address", "clients")]
    for m in members:
        rows.append((m.id, m.role, m.state, "yes" if m.reachable else "no", m.address, m.clients))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(map(str.ljust, row, widths)).rstrip())
