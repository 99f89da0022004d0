"""A counterexample on one screen: its steps with their source lines, then the violated claim."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from accordant_common.text_files import printable

from accordant.document.common import Call, Execution, Place, Step, Witness
from accordant.document.proofs import Lasso, UpgradeStep
from accordant.report.text.failure import WIDTH, Block, packed
from accordant.report.text.instances import STOP, event_text
from accordant.report.text.sequence_diagram import lasso_marks

HINT: Final = "`--details` has all verdicts, executions and diagrams; `--report FILE` draws them."


def short_lines(
    execution: Execution,
    file: str,
    witnesses: Iterable[Witness | None],
    lasso: Lasso | None = None,
    width: int = WIDTH,
) -> Iterator[str]:
    """Yield an execution of the spec in `file`, and why the claims are false at its end."""
    where, _, rest = execution.text.partition("\n\n")[0].partition("\nsteps")
    yield from Block("where", [line.strip() for line in where.splitlines()[1:]], 6).lines(width)
    digits, marks = len(str(len(execution.steps))), dict[int, list[str]]()
    if lasso is not None:
        marks = lasso_marks(lasso.since, lasso.again, len(execution.steps), lasso.stable)
    yield from (f"  {mark}" for mark in marks.get(0, ()))
    for number, step in enumerate(execution.steps, 1):
        yield f"  {number:>{digits}}. {_step(step, file)}"
        margin = " " * (digits + 6)
        yield from (margin + line for line in packed([*_effects(step)], width - len(margin)))
        yield from (f"  {mark}" for mark in marks.get(number, ()))
    yield from "".join(rest.partition("operations on ")[1:]).splitlines()
    yield from [f"  {lasso.text}"] if lasso is not None else ()
    claims = [one for one in witnesses if one is not None]
    for one in claims:
        text = one.text if claims[1:] else re.sub(r"^(safety|invariant) \w+ ?: ", "", one.text)
        label = "claim" if one.place is None else _line(one.place, file)
        for block in (
            Block(label, [printable(text)], 5),
            Block(
                "false for", [f"{name} = {value}" for name, value in one.instance.items()], 2, ","
            ),
            Block("at the end", one.evidence, 4),
        ):
            yield from block.lines(width)


def _line(place: Place, file: str) -> str:
    return f"line {place.line}" if place.file == file else f"{place.file}:{place.line} "


def _step(step: Step, file: str) -> str:
    if step.event == STOP:
        return STOP
    text = event_text(step, step.version if isinstance(step, UpgradeStep) else "")
    if step.place is None or isinstance(step.call, Call):  # a call names its line
        return text
    return f"{text}  ({_line(step.place, file).rstrip()})"


def _effects(step: Step) -> Iterator[str]:
    """Yield what a step has changed and sent. If no handler did that, add the lost values."""
    changed = step.changed
    for name, value in changed.variables.items():
        lost = step.place is None and name in changed.previous
        if name not in changed.implied:
            yield f"{name} = {value}" + (f" (was {changed.previous[name]})" if lost else "")
    for name, value in changed.previous.items():
        if name not in changed.variables:
            yield f"{name} is dropped (was {value})"
    for record in changed.records:
        if record != f"requested {step.event.removeprefix('on request ')} at {step.node}":
            yield record.replace(f" from {step.node} to ", " to ")
