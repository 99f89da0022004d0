"""The commands that give verdicts: each runs its pipeline, and prints the results."""

import sys
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any

from accordant_common.command_line.streams import deferred_error
from accordant_common.errors import without_passwords
lazy from accordant_runtime.groups import is_label

from accordant.api.calls import run
from accordant.api.functions import results_of_verify
from accordant.api.results import is_partly_checked
from accordant.command.arguments import settings_of
from accordant.command.output import output
from accordant.deadline import budget
from accordant.errors import UsageError
from accordant.interrupts import INTERRUPTED, interruptible
from accordant.options import settings
from accordant.pipeline.context import Call
from accordant.report.text.plurals import plural
lazy from accordant.pipeline import is_recording
lazy from accordant.pipeline import run_check_log as check_log


def _run[Settings: settings.Settings](
    options: Namespace,
    command: str,
    pipeline: Callable[[Any, Settings, Call], object],
    given: object,
    kind: type[Settings],
) -> int:
    """Run a pipeline that uses a solver in this process, on the `given` input."""
    with output(options, command) as shown, interruptible(), _whole_command(options):
        run(pipeline, given, settings_of(kind, options), shown)
    return shown.exit_code


def _whole_command(options: Namespace) -> AbstractContextManager[object]:
    """Let all files share a `--timeout` that is given. The default limit is for each of them."""
    return budget(getattr(options, "timeout", None))


def verify(options: Namespace) -> int:
    """Run `accordant verify`."""
    has_data = options.json or options.report or options.publisher.wanted
    kind = settings.VerifySettings if has_data else settings.PrintedSettings
    with output(options, "verify") as shown, interruptible(), _whole_command(options):
        results_of_verify(options.files, settings_of(kind, options), shown)
    return shown.exit_code


def build(options: Namespace) -> int:
    """Run `accordant build`."""
    from accordant.pipeline import run_build as build

    pending = options.publisher.pending
    with output(options, "build") as shown, interruptible(), _whole_command(options):
        chosen = settings_of(settings.BuildSettings, options)
        run(partial(build, pending=pending), options.files, chosen, shown)
    pending.enter_context(_printed_first())
    partly = [result.data["module"] for result in shown.results if is_partly_checked(result)]
    if partly and len(shown.results) > 1 and not options.json:
        print(f"warning: partly not rechecked or not validated: {', '.join(partly)}")
    return shown.exit_code


@contextmanager
def _printed_first() -> Iterator[None]:
    """Raise `UsageError` after the body if output was lost. A reader that has left wants none."""
    try:
        yield
    except UsageError as error:  # of another report; the printed one says `written`
        raise UsageError(f"{error}; no module was written") from None
    if (lost := deferred_error()) and not isinstance(lost, BrokenPipeError):
        raise UsageError(f"cannot write {lost.filename}: {lost.strerror}; no module was written")


def validate(options: Namespace) -> int:
    """Run `accordant validate`."""
    from accordant.pipeline import run_validate as validate

    return _run(options, "validate", validate, options.files, settings.ValidateSettings)


def check_proof(options: Namespace) -> int:
    """Run `accordant check-proof`."""
    from accordant.pipeline import run_check_proof as check_proof

    return _run(options, "check-proof", check_proof, options.file, settings.CheckProofSettings)


def infer(options: Namespace) -> int:
    """Run `accordant infer`."""
    from accordant.pipeline import run_infer as infer

    with output(options, "infer") as shown, interruptible():
        chosen = settings_of(settings.InferSettings, options)
        result = run(infer, options.file, chosen, shown)
    if chosen.write and (result.invariants or result.proofs):
        counts = [(len(result.invariants), "invariant"), (len(result.proofs), "proof")]
        if outlined := result.data.get("outlined"):
            counts = [(len(outlined["outlines"]), "outline"), (outlined["invariants"], "invariant")]
        count = " and ".join(plural(number, word) for number, word in counts if number) or "nothing"
        written = f"{result.file}: {count} written{'' if result.ok else '; more are needed'}"
        print(written, file=sys.stderr if options.json else sys.stdout)
    return shown.exit_code


def coverage(options: Namespace) -> int:
    """Run `accordant coverage`."""
    from accordant.pipeline.coverage import coverage

    return _run(options, "coverage", coverage, options.file, settings.CoverageSettings)


def explore(options: Namespace) -> int:
    """Run `accordant explore`."""
    from accordant.pipeline import run_explore as explore

    shown = None
    try:
        with output(options, "explore") as shown:
            run(explore, options.file, settings_of(settings.ExploreSettings, options), shown)
    except KeyboardInterrupt:
        if shown is None or not shown.results:
            raise
        return INTERRUPTED  # the report says how far the search came
    return shown.exit_code


def simulate(options: Namespace) -> int:
    """Run `accordant simulate`."""
    from accordant.pipeline.simulation import simulate

    with output(options, "simulate") as shown:
        play, save = _players(getattr(options, "play", ())), getattr(options, "save", True)
        if "maelstrom" in options:
            vars(options).setdefault("seeds", 2)  # they run in real time
        chosen = settings_of(settings.SimulateSettings, options, play=play, save=save)
        run(simulate, options.module, chosen, shown)
    return shown.exit_code


def _players(given: Sequence[str]) -> dict[str, str] | None:
    """Return the values of `--play` by role or node; None if there are none."""
    players: dict[str, str] = {}
    for text in given:
        name, equals, code = text.partition("=")
        if not equals:
            raise UsageError(f"--play: `{text}` is not of the form ROLE=COMMAND or NODE=COMMAND")
        if players.setdefault(name.strip(), code) != code:
            raise UsageError(f"--play: `{name}` is given twice")
    return players or None


def check_trace(options: Namespace) -> int:
    """Run `accordant check-trace`, on traces or on another program's logs."""
    from accordant.pipeline import run_check_trace as check_trace

    files, nodes = options.files, ",".join(getattr(options, "nodes", ())) or None
    names = ("map", "nodes", "constants", "logged", "optional", "unsynced", "mid_run", "search")
    for_logs = any(name in options for name in names)
    with output(options, "check-trace") as shown:
        traces = settings_of(settings.TraceSettings, options)
        if not for_logs and len(files) == 1 and is_recording(files[0]):
            run(check_trace, files[0], traces, shown)
            return shown.exit_code
        for name, given in (
            ("--module", traces.module),
            ("--from", traces.previous),
            ("--mode", traces.mode),
            ("--properties", traces.properties != "never"),
        ):
            if given and all(path.exists() for path in files):
                raise UsageError(f"{name} is for traces of Accordant nodes, not for other logs")
        run(check_log, files, settings_of(settings.LogSettings, options, nodes=nodes), shown)
    return shown.exit_code


def check_history(options: Namespace) -> int:
    """Run `accordant check-history`."""
    from accordant.pipeline import run_check_history as check_history

    with output(options, "check-history") as shown:
        chosen = settings_of(settings.HistorySettings, options, save=getattr(options, "save", True))
        run(check_history, options.file, chosen, shown)
    return shown.exit_code


def audit(options: Namespace) -> int:
    """Run `accordant audit`."""
    from accordant.pipeline.audit import audit

    names = options.services[::2]
    urls = options.services[1::2]
    is_url = without_passwords(str(options.file)) != str(options.file)  # a report would quote it
    if is_url or len(names) != len(urls) or not all(map(is_label, names)):
        raise UsageError("the arguments are SPEC SERVICE URL [SERVICE URL …], in this order")
    if twice := [name for name in names if names.count(name) > 1]:
        raise UsageError(f"{twice[0]} is given twice")
    given = options.file, dict(zip(names, urls, strict=True))
    return _run(options, "audit", audit, given, settings.AuditSettings)


def check_adapter(options: Namespace) -> int:
    """Run `accordant check-adapter`."""
    from accordant.pipeline import run_check_adapter as check_adapter

    if without_passwords(str(options.file)) != str(options.file):  # a report would quote it
        raise UsageError("the arguments are SPEC SERVICE URL, in this order")
    with output(options, "check-adapter") as shown:
        given = options.file, options.service, options.place, dict[str, Callable[[], object]]()
        run(check_adapter, given, settings_of(settings.AdapterSettings, options), shown)
    return shown.exit_code
