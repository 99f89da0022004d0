"""What can be given to `accordant cluster` and `accordant torture`; what they do is elsewhere."""

import argparse
from collections.abc import Callable

from accordant_runtime.cluster.command.backup_options import DIRECTORY as DIRECTORY
from accordant_runtime.cluster.command.backup_options import add_backup_commands, data_option

from accordant import library
from accordant.command.arguments import Parser
from accordant.options.kinds import amount, seconds
from accordant.options.settings import TIME_LIMIT

_DRIVEN = (
    ("kill", "kill nodes with SIGKILL", "NODE", "+"),
    ("stop", "stop nodes with SIGTERM", "NODE", "+"),
    ("restart", "restart nodes; a running node is killed first", "NODE", "+"),
    ("pause", "pause nodes with SIGSTOP", "NODE", "+"),
    ("resume", "resume paused nodes", "NODE", "+"),
    ("partition", "split the network; 1,2/3 cuts nodes 1 and 2 off from 3", "GROUPS", None),
    ("heal", "heal all partitions", None, None),
    ("clog", "hold back the messages from one node to another", "NODE", 2),
    ("release", "release the messages that `clog` holds back", "NODE", 2),
    ("remove", "remove a node permanently, while the cluster keeps running", "NODE", 1),
    ("promote", "in Raft, turn a learner (a node without a vote) into a voter", "NODE", 1),
    ("transfer", "in Raft, hand leadership to this node, which must be a voter", "NODE", 1),
    ("status", "show the status of the nodes", None, None),
    ("down", "stop the cluster", None, None),
)


def add_cluster(
    commands: argparse._SubParsersAction[Parser], run: Callable[[argparse.Namespace], int]
) -> None:
    """Add `cluster` to the commands of a parser."""
    parser = commands.add_parser(
        "cluster",
        help="run a local cluster of processes and inject faults",
        description=(
            "`up` runs a cluster until Ctrl-C. The other subcommands control it from another "
            "shell. Nodes are given by name or by number, starting at 1."
        ),
    )
    kinds = parser.add_subparsers(
        required=True, metavar="WHAT", dest="what", parser_class=type(parser)
    )
    up = kinds.add_parser(
        "up",
        help="start a cluster and supervise it",
        description=(
            "Start a cluster and supervise it until Ctrl-C, SIGTERM or `down`. Exit code 0: "
            "stopped; 1: a node exited unexpectedly; 2: the cluster cannot be started."
        ),
    )
    up.set_defaults(endless=True)
    up.add_argument("module", type=library.module, metavar="MODULE")
    data_option(up)
    _nodes(up, None)
    constants_option(up, "the values from the previous `up`")
    _services(up, "as in the previous `up`, or on SQLite in the cluster's directory")
    up.add_argument(
        "--app",
        type=library.application,
        metavar="MODULE:FACTORY",
        help="the function that creates each node's application; on Raft, `kv` runs the key-value "
        "store, and `service:MODULE:SERVICE` runs a spec's service",
    )
    up.add_argument(
        "--answer",
        action="append",
        metavar="NAME=VALUE",
        help="a fixed answer to the spec's `ask` NAME; without --app, every `ask` needs one",
    )
    up.flag("--tls", "use TLS; missing certificates are created")
    up.flag(
        "--no-trace",
        "do not record traces; they grow even when idle, because heartbeats are steps, and "
        "they contain client data",
    )
    up.flag(
        "--direct", "connect the nodes directly: slightly faster, but partitions are unavailable"
    )
    for what, text, name, number in _DRIVEN:
        kind = kinds.add_parser(what, help=text, description=text[0].upper() + text[1:] + ".")
        data_option(kind)
        if number is not None:
            kind.add_argument("nodes", nargs=number, metavar=name)
        elif name is not None:
            kind.add_argument("groups", metavar=name)
        if what == "status":
            kind.flag("--json", "print the status as JSON")
    add_backup_commands(kinds)
    replace = kinds.add_parser(
        "replace",
        help="replace a node while the others serve, or rebuild lost data while they are down",
        usage="%(prog)s [--data DIRECTORY] (NODE | MODULE NODE…)",
        description=(
            "This command has two forms. `replace NODE` adds a new node to the running cluster, "
            "and removes NODE. `replace MODULE NODE…` is for nodes that have lost their disks. It "
            "rebuilds their data from the other nodes, without losing acknowledged writes. The "
            "second form needs a stopped Raft cluster, such as the key-value store, in which a "
            "majority still has its data. Start the cluster with `up` afterwards."
        ),
    )
    replace.add_argument("nodes", nargs="+", metavar="NODE")
    data_option(replace)
    add = kinds.add_parser(
        "add",
        help="add a node while the others serve",
        description="Add a node to the running cluster. Its role must be open, which means that "
        "the spec does not depend on a fixed set of its nodes. In Raft, wait until "
        "the node is a voter.",
    )
    add.add_argument("role", nargs="?", metavar="ROLE", help="the node's role, if several are open")
    add.flag("--learner", "in Raft, leave it a learner, which has no vote")
    add.add_argument(
        "--constant", action="append", metavar="NAME=VALUE", help="a constant of the new node"
    )
    data_option(add)
    _upgrades(kinds)
    request = kinds.add_parser(
        "request",
        help="submit a request to a node",
        description=(
            "Submit one of the spec's requests to a node. Give the field values in order; each is "
            "parsed as JSON, or else taken as text. Exit code 0: the request was handled and the "
            "step is durable; 1: the node ignored it; 2: unknown request or node, or the node is "
            "down or paused; 3: no reply, and the request may still take effect."
        ),
    )
    data_option(request)
    request.add_argument("node", metavar="NODE")
    request.add_argument("request", metavar="REQUEST")
    request.add_argument("values", nargs="*", metavar="VALUE")
    parser.set_defaults(run=run)


def _upgrades(kinds: argparse._SubParsersAction[Parser]) -> None:
    upgrade = kinds.add_parser(
        "upgrade",
        help="move a cluster to a new version of its spec",
        description=(
            "Upgrade a running or stopped cluster to the module NEW, which must be built with "
            "--from. If a rolling upgrade is proved safe, the nodes restart one at a time. "
            "Otherwise all of them stop first. If the command is interrupted, repeat it."
        ),
    )
    upgrade.add_argument("module", type=library.module, metavar="NEW")
    data_option(upgrade)
    constants_option(upgrade, "the present values, and the defaults of new ones")
    upgrade.add_argument("--parameters", metavar="NAME=N,…", help="the values of new parameters")
    upgrade.add_argument(
        "--answer", action="append", metavar="NAME=VALUE", help="a fixed answer to a new `ask`"
    )
    override_options(upgrade)
    rollback = kinds.add_parser(
        "rollback",
        help="move a cluster back to the previous version of its spec",
        description="Go back to the module OLD after a complete or partial upgrade, one node at a "
        "time. The rollback must be proved safe.",
    )
    rollback.add_argument("module", type=library.module, metavar="OLD")
    data_option(rollback)
    rollback.add_argument(
        "--from",
        dest="newer",
        type=library.module,
        metavar="NEW",
        help="the newer module; needed only if the cluster is down",
    )
    rollback.flag("--unproved-upgrade", "roll back without a proof, by a full stop; this is logged")


def override_options(parser: Parser) -> None:
    """Add the options that deploy an upgrade without a proof."""
    parser.flag(
        "--unproved-upgrade",
        "convert data without a proof, after checking the stored state; this is logged",
    )
    parser.add_argument(
        "--accept-violation",
        action="append",
        metavar="PROPERTY",
        help="with --unproved-upgrade: continue although the stored state violates this property",
    )
    parser.add_argument(
        "--spec",
        type=library.spec,
        metavar="SPEC",
        help="with --unproved-upgrade: the spec to check the stored state against (default: the "
        "path recorded in the module)",
    )


def _services(parser: Parser, default: str) -> None:
    text = f"where a service runs (repeatable; default: {default})"
    parser.add_argument("--service", action="append", metavar="NAME=URL", help=text)


def _nodes(parser: Parser, default: str | None) -> None:
    told = f"default {default}" if default else "default: as in the previous `up`, or 3"
    parser.add_argument(
        "--nodes",
        default=default,
        metavar="N",
        help=f"nodes per role: N, or ROLE=N,… together with parameter values ({told})",
    )


def constants_option(parser: Parser, default: str) -> None:
    """Add `--constants`; `default` says what constants are that it does not give."""
    parser.file(
        "--constants",
        "the values of constants: a TOML table for each role or node, and `[constants]` for "
        f"shared ones (default: {default})",
    )


def add_torture(
    commands: argparse._SubParsersAction[Parser], run: Callable[[argparse.Namespace], int]
) -> None:
    """Add `torture` to the commands of a parser."""
    parser = commands.add_parser(
        "torture",
        help="test real nodes under load and fault injection",
        description=(
            "Run a client workload while killing, pausing and partitioning nodes, clogging links, "
            "and injecting disk faults and clock jumps. Exit code 0: every step conforms to the "
            "model, and for the key-value store no acknowledged write was lost and the history is "
            "linearizable; 1: a check failed; 2: invalid input; 3: unknown."
        ),
    )
    parser.add_argument("module", type=library.module, metavar="MODULE")
    parser.add_argument(
        "--seconds",
        type=seconds,
        default=60.0,
        metavar="S",
        help="duration of the load (default 60); Ctrl-C ends it early",
    )
    parser.integer("--seed", "the random seed of the faults (default 0)", 0)
    _nodes(parser, "3")
    parser.add_argument(
        "--workload",
        choices=("kv", "random"),
        help="clients of the key-value store, or random requests (default: kv for a Raft module)",
    )
    constants_option(parser, "random values")
    _services(parser, "on SQLite in the run's directory")
    parser.count("--clients", "number of concurrent clients (default 8)", 8)
    parser.add_argument(
        "--rate",
        type=amount,
        default=200.0,
        metavar="N",
        help="maximum operations per second, over all clients (default 200)",
    )
    parser.add_argument(
        "--faults",
        metavar="NAME,…",
        help="inject only these kinds of faults, as in kill,pause,partition; the error for an "
        "unknown name lists all kinds (default: all)",
    )
    parser.flag("--tls", "use TLS for nodes and clients")
    parser.add_argument(
        "--app",
        type=library.application,
        metavar="MODULE:FACTORY",
        help="the application to test (default: the bundled key-value store, or none)",
    )
    parser.directory(
        "--data", "directory for data, traces and results (default: a new temporary directory)"
    )
    parser.add_argument(
        "--spec",
        type=library.spec,
        metavar="SPEC",
        help="the spec (default: the path recorded in the module)",
    )
    parser.add_argument(
        "--upgrade",
        type=library.module,
        metavar="NEW",
        help="upgrade to this module, built with --from, a quarter of the way through the run",
    )
    parser.flag("--no-trace", "skip trace recording and trace validation")
    parser.add_argument(
        "--validation-timeout",
        dest="check_seconds",
        type=seconds,
        metavar="SECONDS",
        help="time limit for trace validation alone",
    )
    parser.add_argument(
        "--timeout", type=seconds, metavar="SECONDS", help=f"{TIME_LIMIT} (default: none)"
    )
    parser.reports(html=True)
    parser.set_defaults(run=run)
