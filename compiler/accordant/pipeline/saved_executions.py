"""Executions of the model, written as schedules for the generated code."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from pathlib import Path

from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.pipeline.overwriting import schedule_path
from accordant.verdict import Reachable


def save_executions(
    directory: Path,
    one: Compiled,
    executions: Iterable[tuple[str, Reachable]],
    warn: Callable[[str], None],
) -> None:
    """Write each execution as a schedule for the generated code, in a file with its name."""
    found = list(executions)
    if not found:
        return
    from accordant_runtime.schedule import dumps

    from accordant.pipeline.modules import module_of
    from accordant.pipeline.schedules import schedule_of

    module = module_of(one.protocol)
    for name, execution in found:
        schedule = schedule_of(one.model, execution.trace, module)
        stem = re.sub(r"\W+", "_", f"{Path(one.source.path).stem}-{name}")
        path = directory / f"{stem}.json"
        if schedule is None:
            warn(
                f"accordant: {path} was not written: generated code picks different values than "
                "this execution\n"
            )
            continue
        if (free := schedule_path(path)) != path:
            warn(f"accordant: {path} is not a schedule; writing {free} instead\n")
            path = free
        try:
            directory.mkdir(parents=True, exist_ok=True)
            path.write_text(dumps(module, schedule))
        except OSError as error:
            raise UsageError(f"cannot write {path}: {error.strerror}") from None
