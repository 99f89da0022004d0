"""Executions of the model, written as schedules for the generated code, or as ITF traces."""

import json
import re
from collections.abc import Callable, Iterable
from pathlib import Path

lazy from accordant_runtime.schedule import dumps

from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.options.settings import ExploreSettings, VerifySettings
from accordant.pipeline.files import ITF, schedule_path
from accordant.verdict import Reachable
lazy from accordant.describe.counterexamples.itf import itf_trace
lazy from accordant.pipeline.files import module_of
lazy from accordant.pipeline.simulation import schedule_of


def save_executions(
    settings: VerifySettings | ExploreSettings,
    one: Compiled,
    executions: Iterable[tuple[str, Reachable]],
    warn: Callable[[str], None],
) -> None:
    """Write each execution in the formats that are asked for, to a file with its name."""
    spec = Path(one.source.path).stem
    found = [(re.sub(r"\W+", "_", f"{spec}-{name}"), execution) for name, execution in executions]
    if found and settings.itf is not None:
        for stem, execution in found:
            path = settings.itf / f"{stem}.itf.json"
            if (free := schedule_path(path, ITF)) != path:
                warn(f"accordant: {path} was not written by Accordant; writing {free} instead\n")
            write_file(free, json.dumps(itf_trace(one.model, execution, one.source.path)) + "\n")
    if not found or settings.save_executions is None:
        return
    module = module_of(one.protocol)
    for stem, execution in found:
        schedule = schedule_of(one.model, execution.trace, module)
        path = settings.save_executions / f"{stem}.json"
        if schedule is None:
            warn(
                f"accordant: {path} was not written: generated code picks different values than "
                "this execution, or takes an earlier handler\n"
            )
            continue
        if (free := schedule_path(path)) != path:
            warn(f"accordant: {path} is not a schedule; writing {free} instead\n")
        write_file(free, dumps(module, schedule))


def write_file(path: Path, text: str) -> None:
    """Write a file, with its directory. Raises `UsageError`."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    except OSError as error:
        raise UsageError(f"cannot write {path}: {error.strerror}") from None
