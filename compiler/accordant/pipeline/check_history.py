"""`check-history`: whether a client history is linearizable."""

import re
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from accordant_runtime.history import picture
from accordant_runtime.history.builtin import Cell, Model, Store, operations_of
from accordant_runtime.history.check import Bounds, Illegal, Unknown, check
from accordant_runtime.history.formats import History, read_any
from accordant_runtime.history.model import ModelError
from accordant_runtime.history.operation import HistoryError, Operation
from accordant_runtime.history.values import DECODER

from accordant.deadline import Deadline, OutOfTime, limited
from accordant.document.histories import HistoryCheck, ShownOperation, Window
from accordant.errors import UsageError
from accordant.options.settings import HistorySettings
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import schedule_path
lazy from accordant.pipeline.context import object_model

_DRAWING: Final = re.compile(rb"\A<svg .*no linearization explains these results", re.DOTALL)


def run_check_history(path: Path, settings: HistorySettings, call: Call) -> HistoryCheck:
    """Check the history in a file against a built-in model or a spec's object."""
    began, deadline = time.monotonic(), Deadline(settings.timeout)
    history, lines = History(path), []
    try:
        name, model = _model(settings)
        call.begin(name)
        history = read_any(path, settings.independent, model.knows, deadline.check)
        model.prepare(history.entries)
        lines = operations_of(history, model, deadline.check)
        call.advance(0, None, f"ordering {len(lines):,} operations")
        operations, left = [operation for operation, _ in lines], max(deadline.remaining, 0)
        verdict = limited(left, lambda: _decide(model, operations, settings.search))
    except OutOfTime:
        verdict = "time"
    except (HistoryError, ModelError) as error:
        raise UsageError(str(error)) from None
    except RecursionError:
        raise UsageError(f"{path}: a value is nested too deeply") from None
    if isinstance(verdict, Illegal) and history.cut is not None:
        # The window is illegal by itself, so it stands unless it has the result in doubt.
        needed = any(one.responded == history.cut for one in verdict.window.operations)
        verdict = "cut" if needed else verdict
    window = _window(verdict, history, lines) if isinstance(verdict, Illegal) else None
    document = HistoryCheck(
        file=str(path),
        protocol=name,
        status="violation" if window else "unknown" if verdict else "linearizable",
        diagnostics=[],
        operations=len(history.entries) + history.failed,
        failed=history.failed,
        indeterminate=sum(entry.responded is None for entry in history.entries),
        keys=len({model.part(one.name, one.arguments) for one, _ in lines} - {None}),
        seconds=time.monotonic() - began,
        reason=verdict if isinstance(verdict, str) else None,
        window=window,
        saved=None if window is None else _save(window.drawing, path, settings.save, call),
        notes=history.notes,
    )
    call.report(document, Extras())
    return document


def _model(settings: HistorySettings) -> tuple[str, Model]:
    if settings.spec is not None:
        return object_model(settings.spec, settings.object, ())
    assert settings.model is not None
    if settings.model == "store":
        return settings.model, Store()
    initial: list[Any] = []
    if settings.initial is not None:
        try:
            initial.append(DECODER.decode(settings.initial))
        except ValueError, TypeError, RecursionError:
            raise UsageError("--initial takes JSON text, such as 0, null or '\"text\"'") from None
    return settings.model, Cell(settings.model, False, initial)


def _decide(model: Model, operations: Sequence[Operation], steps: int) -> Illegal | str | None:
    """Return a violation, or the reason why the verdict is unknown, or None."""
    answered = [one for one in operations if not one.pending]
    if not answered:
        return "empty"
    verdict = check(model, operations, Bounds(steps, max(steps // 5, Bounds().stored)))
    if isinstance(verdict, Illegal | Unknown):
        return verdict if isinstance(verdict, Illegal) else "search"
    # An answer that the initial state does not give would have been a violation at the start.
    if all(model.step(model.initial, o.name, o.arguments)[1] == o.result for o in answered):
        return "vacuous"
    return None


def _window(verdict: Illegal, history: History, lines: Sequence[tuple[Operation, int]]) -> Window:
    window, events = verdict.window, history.lines
    line_of = {(one.client, one.invoked, one.name, one.arguments): line for one, line in lines}
    ranks = {index: rank for rank, index in enumerate(window.order, 1)}
    unplaced = set(window.unplaced)
    operations = [
        ShownOperation(
            line_of[one.client, one.invoked, one.name, one.arguments],
            None if events is None or one.responded is None else events[one.responded],
            one.client,
            picture.text(one),
            ranks.get(index),
            index in unplaced,
        )
        for index, one in enumerate(window.operations)
    ]
    key = None if verdict.part is None else repr(verdict.part)
    label = None if events is None else lambda time: f"line {events[time]}"
    drawing = picture.draw(window, verdict.part, label)
    return Window(key, [repr(state) for state in window.states], operations, drawing)


def _save(drawing: str, history: Path, save: bool | Path, call: Call) -> str | None:
    if save is False:
        return None
    file = schedule_path(Path(f"{history.stem}.svg"), _DRAWING) if save is True else save
    try:
        if file.exists() and file.samefile(history):
            raise OSError(0, "it is the history")
        file.touch(mode=0o600)  # it shows the users' values
        file.write_text(drawing, "utf-8", "backslashreplace")
    except OSError as error:  # the result is still worth having
        call.warn(f"accordant: cannot write {file}: {error.strerror}\n")
        return None
    return str(file)
