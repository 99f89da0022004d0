"""The commands of `accordant`. The options of the pipelines are in `options/settings.py`.

A command is imported when it is run: a proof that comes from the cache need not wait for the
simulator, nor a simulation for the solver.
"""

import argparse
from collections.abc import Callable
from functools import cache
from importlib import import_module
from pathlib import Path
from textwrap import fill
from typing import Any, NoReturn

from accordant_common.command_line.groups import group_options
from accordant_runtime.node_command.options import DESCRIPTION, add_options
from accordant_runtime.products.table import PRODUCTS

from accordant import library
from accordant.command.arguments import Parser, Version
from accordant.command.operating.cluster_options import (
    add_cluster,
    add_torture,
    override_options,
)
from accordant.command.option_groups import GROUPS as OPTION_GROUPS
from accordant.errors import UsageError
from accordant.options import settings

_GROUPS = {
    "start here": "init verify simulate build node",
    "learn": "guide explain library example",
    "write specs": "check fmt step show export",
    "model check and prove": "coverage explore infer try-lemmas check-proof validate",
    "operate": "cluster members state audit indexes certs",
    "products": " ".join(PRODUCTS),
    "test real systems": "torture check-trace check-history check-adapter",
}
"""The commands in the order of the help. The others are listed as tools."""


class _Overview(Parser):
    """The parser of the whole command line, whose help lists the commands in groups."""

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        """Return the help."""
        (commands,) = (a for a in self._actions if isinstance(a, argparse._SubParsersAction))
        helps = {one.dest: one.help for one in commands._get_subactions()}
        lines = ["usage: accordant COMMAND …", "", fill(self.description or "", 100)]
        for title, names in (*_GROUPS.items(), ("tools", " ".join(helps))):
            lines += ["", f"{title}:"]
            lines += (f"  {n:<15}{helps.pop(n)}" for n in names.split() if n in helps)
        lines += [
            "",
            "Run `accordant COMMAND --help` for usage, and `accordant --version` for the version.",
        ]
        return "\n".join(lines) + "\n"

    def error(self, message: str) -> NoReturn:
        """Raise `UsageError`. Without a command, its message is the help."""
        if message.endswith("required: COMMAND"):
            raise UsageError(f"{message}\n{self.format_help().rstrip()}")
        super().error(message)


def lazily(module: str, function: str = "run") -> Callable[[argparse.Namespace], int]:
    """Return what runs a command, which is imported then."""

    def run(options: argparse.Namespace) -> int:
        code: int = getattr(import_module(f"accordant.command.{module}"), function)(options)
        return code

    return run


@cache
def command_line(*, with_products: bool = True) -> argparse.ArgumentParser:
    """Return the parser of the whole command line. Callers share it, and must not change it.

    Without `with_products`, it only lists the runtime's commands, and loads none of them.
    """
    parser = _Overview(
        prog="accordant",
        description=(
            "Accordant finds the bugs that timeouts, retries and crashes cause in a spec of your "
            "backend logic or distributed protocol, proves the fixed spec, and compiles it to "
            "Python. A spec describes nodes that exchange messages, or async handlers that call "
            "services such as a database."
        ),
    )
    parser.add_argument("--version", action=Version)
    commands = parser.add_subparsers(required=True, metavar="COMMAND", parser_class=Parser)
    _init_options(commands)
    _pipeline_options(commands)
    _lemma_options(commands)
    _step_options(commands)
    _show_options(commands)
    _export_options(commands)
    _node_options(commands)
    _state_options(commands)
    _indexes_options(commands)
    _format_options(commands)
    _explain_options(commands)
    _cache_options(commands)
    _editor_options(commands)
    _mcp_options(commands)
    _bundled_options(commands)
    add_cluster(commands, lazily("operating.cluster"))
    add_torture(commands, lazily("operating.torture"))
    for name, product in PRODUCTS.items():
        command = commands.add_parser(name, help=product.summary)
        command.set_defaults(run=product.run)
        if with_products:
            product.add_options(command)
    for name, groups in OPTION_GROUPS.items():
        group_options(commands.choices[name], groups)
    return parser


def _pipeline_options(commands: argparse._SubParsersAction[Parser]) -> None:
    """Add the commands that run a pipeline. Their options are the fields of its settings."""

    def add(name: str, kinds: list[type[settings.Settings]], html: bool, **texts: Any) -> Parser:
        parser = commands.add_parser(name, **texts)
        parser.settings(*kinds)
        parser.reports(html=html)
        parser.set_defaults(run=lazily("checks", name.replace("-", "_")))
        return parser

    check = commands.add_parser(
        "check",
        help="compile specs and report their errors, without verifying them",
        description="Parse and type-check specs. Exit code 0: no errors; 2: invalid input.",
    )
    check.add_argument("files", nargs="+", type=library.spec, metavar="SPEC")
    check.set_defaults(run=lazily("compile_only"))
    add(
        "verify",
        help="prove the claims of a spec for any number of nodes, or show a counterexample",
        description=(
            "Prove safety properties and inductive invariants for any number of nodes with an SMT "
            "solver, or print a counterexample. Scenarios, and liveness claims without a proof, "
            "are model checked in small instances. Exit code 0: all claims pass; 1: a claim fails; "
            "2: invalid input; 3: unknown; 4: the spec has no claims."
        ),
        kinds=[settings.VerifySettings],
        html=True,
    ).add_argument("files", nargs="+", type=library.spec, metavar="SPEC")
    add(
        "coverage",
        help="list the edits of a proved spec that none of its claims would notice",
        description=(
            "Change the code of a proved spec in one place at a time, and list the edits after "
            "which every claim is still proved. If such an edit would be a bug, a claim is "
            "missing. Exit code 0: the list is printed; 1: with --strict, a finding has no "
            "comment `# unclaimed: REASON`; 2: invalid input, or the spec is not proved; 3: out "
            "of time, or with --strict an edit is undecided; 4: there is no code to edit."
        ),
        kinds=[settings.CoverageSettings],
        html=True,
    ).add_argument("file", type=library.spec, metavar="SPEC")
    add(
        "check-proof",
        help="recheck a proof certificate with the independent proof checker",
        description=(
            "Check a certificate from `verify --certificate`, with cvc5 if it is installed and "
            "otherwise with Z3. Exit code 0: all obligations are confirmed; 1: one is rejected; "
            "2: invalid input; 3: one is undecided; 4: the spec has no safety claim."
        ),
        kinds=[settings.CheckProofSettings],
        html=False,
    ).add_argument("file", type=Path, metavar="FILE")
    add(
        "infer",
        help="infer inductive invariants, and the liveness proofs of queues",
        description=(
            "Infer inductive invariants that prove the safety properties for any number of nodes, "
            "and print them as declarations. Exit code 0: proved; 2: invalid input; 3: not proved."
        ),
        kinds=[settings.InferSettings],
        html=False,
    ).add_argument("file", type=Path, metavar="FILE")
    add(
        "explore",
        help="explicit-state model checking of small instances",
        description=(
            "Try every state of a spec with few nodes and values (explicit-state model checking). "
            "Start with the smallest such instance, and enlarge it until a claim is violated. "
            "Exit code 0: no violation; 1: a violation, or no initial state; 2: invalid input; 3: "
            "the search is incomplete, or it covered too little for a claim to fail."
        ),
        kinds=[settings.ExploreSettings],
        html=True,
    ).add_argument("file", type=library.spec, metavar="SPEC")
    add(
        "build",
        help="verify specs and generate their Python modules",
        description=(
            "Verify each spec, recheck the proof independently, generate its Python module, and "
            "prove that the module implements the spec. A spec that is not proved is refused. The "
            "exit code is 3 if a model-checked claim is undecided, unless `--leave-open` names it, "
            "or if time runs out while the proof or the module is checked. No module is written "
            "unless the exit code is 0."
        ),
        kinds=[settings.BuildSettings],
        html=False,
    ).add_argument("files", nargs="+", type=library.spec, metavar="SPEC")
    add(
        "validate",
        help="translation validation: prove that a generated module implements its spec",
        description=(
            "Translation validation: execute each handler of a generated module symbolically, and "
            "prove with an SMT solver that it takes a step of the spec's model. Exit code 0: "
            "validated; 1: the code differs from the model; 2: invalid input; 3: unknown."
        ),
        kinds=[settings.ValidateSettings],
        html=False,
    ).add_argument("files", nargs="+", type=library.module, metavar="MODULE")
    add(
        "simulate",
        help="run a spec or its module in the deterministic simulator, with fault injection",
        description=(
            "Simulate a cluster of generated code with many random seeds. The spec's properties "
            "are evaluated, and every step of the code is compared with the spec. Exit code 0: no "
            "violation; 1: a violation; 2: invalid input; 3: undecided; 4: no handler ran."
        ),
        kinds=[settings.SimulateSettings],
        html=True,
    ).add_argument("module", type=library.module, metavar="MODULE", help="a module, or a spec")
    add(
        "check-trace",
        help="trace validation: check a recorded run against the model",
        description=(
            "Trace validation: merge the traces of all nodes into one execution, and check that "
            "every step conforms to the model. For the log of another program, search for an "
            "execution that explains it. Exit code 0: all steps conform; 1: a step does not "
            "conform, or a property is violated; 2: invalid input; 3: unknown."
        ),
        kinds=[settings.TraceSettings, settings.LogSettings],
        html=True,
    ).add_argument(
        "files",
        type=Path,
        nargs="+",
        metavar="LOG",
        help="the directory that contains the traces; or log files, or directories with logs",
    )
    add(
        "check-history",
        help="check a client history for linearizability",
        description=(
            "Check that a client history is linearizable, against a built-in model or a spec's "
            "`object` or `service`, and draw a violation. It reads JSON Lines, Jepsen's EDN and "
            "Porcupine's logs. Exit code 0: linearizable; 1: not linearizable; 2: invalid input; "
            "3: unknown, or the history has too little in it to show a violation."
        ),
        kinds=[settings.HistorySettings],
        html=True,
    ).add_argument("file", type=Path, metavar="HISTORY")
    audit = add(
        "audit",
        help="check that the proof of a spec applies to the rows that its services have",
        description=(
            "Read the rows of services, and evaluate the whole invariant of the spec's safety "
            "proof on them: the claims, and all written, derived and inferred lemmas. It changes "
            "nothing. Exit code 0: the proof applies; 1: rows violate a claim, or the proof does "
            "not cover them; 2: invalid input; 3: unknown; 4: there are no rows, or no claim is "
            "about them."
        ),
        kinds=[settings.AuditSettings],
        html=False,
    )
    audit.add_argument("file", type=library.spec, metavar="SPEC", help="a spec or its module")
    audit.add_argument(
        "services",
        nargs="+",
        metavar="SERVICE URL",
        help="a service, and the URL at which the nodes use it; repeat both for further services",
    )
    adapter = add(
        "check-adapter",
        help="test an adapter of a service for linearizability",
        description=(
            "Call a service from several processes, hold or lose each request and reply in turn, "
            "and check that the answers are "
            "linearizable: the operations in the spec, run one at a time, must be able to give "
            "the same answers. This WRITES to the service: use a test instance that nobody else "
            "uses. Exit code 0: no violation; 1: a violation; 2: invalid input; 3: unknown, or "
            "the calls tested too little, as when none of them overlapped."
        ),
        kinds=[settings.AdapterSettings],
        html=False,
    )
    adapter.add_argument("file", type=library.spec, metavar="SPEC", help="a spec or its module")
    adapter.add_argument("service", metavar="SERVICE")
    adapter.add_argument(
        "place",
        metavar="URL",
        help="python:MODULE:FACTORY for an adapter, or the URL of another store",
    )


def _lemma_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "try-lemmas",
        help="try candidate invariants, and see whether they finish a proof",
        description=(
            "Verify a spec's safety claims with further invariants, without inference and without "
            "changing the file. Each lemma is proved, or refuted by an execution, or shown with a "
            "step that does not preserve it. Exit code 0: all lemmas and claims are proved; 1: one "
            "is refuted or not inductive; 2: invalid input; 3: unknown."
        ),
    )
    parser.add_argument("file", type=library.spec, metavar="SPEC")
    parser.add_argument(
        "lemmas",
        nargs="*",
        metavar="LEMMA",
        help="a formula, `NAME: FORMULA`, or a whole `invariant` or `fact`",
    )
    parser.add_argument(
        "--file",
        dest="lemma_files",
        action="append",
        default=[],
        type=Path,
        metavar="FILE",
        help="also try the `invariant`, `fact` and `definition` declarations in this file "
        "(repeatable)",
    )
    parser.settings(settings.LemmaSettings)
    parser.flag("--json", "print the result as JSON")
    parser.set_defaults(run=lazily("try_lemmas"))


def _show_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "show",
        help="print the transition system of a spec",
        description="Print the transition system that a spec compiles to.",
    )
    parser.add_argument("file", type=library.spec, metavar="SPEC")
    what = parser.add_mutually_exclusive_group()
    what.add_argument("--model", action="store_true", help="the transition system (the default)")
    what.add_argument(
        "--encoding",
        action="store_true",
        help="the relational encoding that the SMT solver receives",
    )
    what.add_argument(
        "--fragment",
        action="store_true",
        help="whether the proof stays in the decidable fragment of logic (EPR), in which the "
        "solver can always answer if it has enough time",
    )
    parser.set_defaults(run=lazily("show"))


def _export_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "export",
        help="translate a spec to TLA+",
        description=(
            "Write a spec's model and safety properties as a TLA+ module, and one finite instance "
            "as a configuration for TLC. Exit code 2: the spec uses a feature that cannot be "
            "translated. For counterexamples as ITF, use `explore --itf` or `verify --itf`."
        ),
    )
    parser.add_argument("file", type=library.spec, metavar="SPEC")
    parser.add_argument("--tla", action="store_true", required=True, help="export to TLA+")
    parser.add_argument(
        "--size",
        metavar="NAME=N,…",
        help=(
            "the numbers of nodes and values, as for `explore` (default: two nodes per role and "
            "three values per ordered type, or as many as the claims need; a bug may need more)"
        ),
    )
    parser.directory("--output", "output directory (default: the current directory)", Path())
    parser.set_defaults(run=lazily("export"))


def _node_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "node", help="run one node of a generated module", description=DESCRIPTION
    )
    add_options(parser, library.module)
    override_options(parser)
    parser.set_defaults(run=lazily("operating.node"), endless=True)


def _state_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "state",
        help="print the state of a service as JSON lines",
        description=(
            "Print the state of a service as it was at one moment, and change nothing. Exit code "
            "0: it was printed; 2: invalid input; 3: no consistent snapshot could be read, so try "
            "again."
        ),
    )
    _service_arguments(parser)
    parser.set_defaults(run=lazily("operating.state"))


def _indexes_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "indexes",
        help="check or rebuild the indexes of a service in a database",
        description=(
            "Compare the indexes of a service with its rows. Exit code 0: they agree; 1: they "
            "differ; 2: invalid input; 3: they are not built yet."
        ),
    )
    _service_arguments(parser)
    parser.add_argument(
        "--rebuild",
        action="store_true",
        help="rebuild the indexes first; operations that search have to wait meanwhile",
    )
    parser.set_defaults(run=lazily("operating.indexes"))


def _service_arguments(parser: Parser) -> None:
    parser.add_argument("module", type=library.module, metavar="MODULE")
    parser.add_argument("service", metavar="SERVICE")
    parser.add_argument("place", metavar="URL", help="the URL at which the nodes use the service")


def _init_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "init",
        help="create a project with a small verified protocol and a test",
        description=(
            "Start a project in the current directory. This writes a spec, its proof file, its "
            "generated module, a test, a CI workflow, and instructions for coding agents. Commit "
            "them all. The test runs the module in the simulator and, if the spec has no services, "
            "also as real processes."
        ),
    )
    parser.add_argument(
        "name",
        nargs="?",
        metavar="NAME",
        help=("the protocol's name (default: the template's name)"),
    )
    parser.add_argument(
        "--from",
        dest="kind",
        choices=library.STARTERS,
        default=library.STARTERS[0],
        help="the template to start from (default lock)",
    )
    parser.set_defaults(run=lazily("init"))


def _step_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "step",
        help="step through a small instance interactively",
        description=(
            "List the enabled steps of a small instance, take the one you choose, and show the "
            "changes and the properties that hold. Commands are read from standard input."
        ),
    )
    parser.add_argument("file", type=library.spec, metavar="SPEC")
    parser.add_argument(
        "--size",
        default="",
        metavar="NAME=N,…",
        help="numbers of nodes and values, and values of parameters. With int=N, each integer "
        "is at most N away from zero, from a number in the spec, or from a parameter. With "
        "list=N, each list has at most N elements",
    )
    parser.add_argument(
        "--counterexample",
        nargs="?",
        const="",
        metavar="NAME",
        help="start at the end of the first counterexample that `verify` finds; with NAME, use "
        "the counterexample to that claim, or the scenario of that name",
    )
    parser.add_argument(
        "--web", action="store_true", help="step through the instance in the browser"
    )
    parser.add_argument(
        "--port",
        type=int,
        default=0,
        metavar="N",
        help="the port for `--web` (default: a free one)",
    )
    parser.set_defaults(run=lazily("step"), endless=True)


def _cache_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "cache",
        help="show the size of the cache, or clear it",
        description="Show what the cache holds, or delete all of its entries.",
    )
    parser.add_argument("action", nargs="?", choices=("show", "clear"), default="show")
    parser.directory("--cache", "another cache directory")
    parser.flag("--json", "print the sizes as JSON")
    parser.set_defaults(run=lazily("cache"))


def _explain_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "explain",
        help="explain a diagnostic, such as E207",
        description=(
            "Explain a diagnostic, with an example and its fix. Without a code, list all "
            "diagnostics."
        ),
    )
    parser.add_argument("codes", nargs="*", metavar="CODE")
    parser.set_defaults(run=lazily("explain"))
    parser = commands.add_parser(
        "guide",
        help="print a short guide to the language, or one topic",
        description=(
            "Print a guide to the language in Markdown, short enough for a prompt. With a topic "
            "that it lists, such as clocks, print that part of the language reference."
        ),
    )
    parser.add_argument("topic", nargs="*", metavar="TOPIC")
    parser.set_defaults(run=lazily("guide"))


def _format_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "fmt",
        help="format specs",
        description=(
            "Format specs in place, including all specs in a directory; `-` formats standard "
            "input to standard output. Only white space changes."
        ),
    )
    parser.add_argument("files", nargs="+", type=Path, metavar="FILE")
    parser.add_argument(
        "--dry-run",
        dest="check",
        action="store_true",
        help="write nothing; exit code 1 if a file would change",
    )
    parser.set_defaults(run=lazily("format"))


def _editor_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "lsp",
        help="run the language server",
        description=(
            "Run the language server (LSP) over standard input and output. Needs `pip install "
            "'pygls>=3'`."
        ),
    )
    parser.set_defaults(run=lazily("lsp"), endless=True)


def _mcp_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "mcp",
        help="run the MCP server for coding agents",
        description=(
            "Serve commands such as verify, coverage and simulate as tools of the Model Context "
            "Protocol, over standard input and output. Needs `pip install 'mcp>=2.4.1,<3'`."
        ),
    )
    parser.add_argument(
        "folder",
        nargs="?",
        default=".",
        metavar="DIRECTORY",
        help="the server reads only specs under this directory (default: the current directory)",
    )
    parser.count("--jobs", "number of processes (default: one per core)")
    parser.set_defaults(run=lazily("mcp"), endless=True)


def _bundled_options(commands: argparse._SubParsersAction[Parser]) -> None:
    parser = commands.add_parser(
        "library",
        help="list or copy the bundled specs",
        description=(
            "List the bundled specs. Commands accept their names in place of paths: `accordant "
            "verify paxos`."
        ),
    )
    parser.add_argument(
        "--copy",
        nargs="+",
        metavar="NAME",
        help="copy these specs for editing, with the files that they need",
    )
    parser.directory("--to", "output directory (default: the current directory)", Path())
    parser.set_defaults(run=lazily("bundled", "run_library"))
    parser = commands.add_parser(
        "example",
        help="run an example program, such as payment or bank",
        description="Run an example program. Arguments after its name are passed to the program.",
    )
    parser.add_argument("name", metavar="NAME")
    parser.add_argument("arguments", nargs=argparse.REMAINDER, metavar="…")
    parser.set_defaults(run=lazily("bundled", "run_example"))
