"""Running one command of the store, or a batch of them, and reporting its errors."""

import asyncio
import json
import sys
from argparse import Namespace
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Final

from accordant_common.errors import AccordantError, without_passwords

from accordant_runtime.sharded.command.arguments import parser
from accordant_runtime.sharded.command.commands import DONE, answer
from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.command.layout import FILE, new_layout, read_layout
from accordant_runtime.sharded.command.lines import lines, words
from accordant_runtime.sharded.errors import (
    Damaged,
    DataLoss,
    OutcomeUnknown,
    Unavailable,
    UsageError,
)
from accordant_runtime.sharded.urls import absolute

WRONG_INPUT: Final = 2
UNKNOWN: Final = 3


def _as_json(error: Exception, place: str = "") -> str:
    kinds = DataLoss, Damaged, Unavailable, OutcomeUnknown
    kind = next((one for one in kinds if isinstance(error, one)), UsageError)
    message = without_passwords(f"{place}{error}")
    fields: dict[str, object] = {"error": kind.__name__, "message": message}
    if isinstance(error, DataLoss) and error.plan is not None:
        fields["plan"] = asdict(error.plan)
    if isinstance(error, OutcomeUnknown) and error.id is not None:
        fields["id"] = error.id
    return json.dumps(fields)


def _report(error: Exception, place: str = "", *, is_json: bool = False) -> int:
    message = without_passwords(str(error))
    if is_json:
        print(_as_json(error, place), flush=True)
    if isinstance(error, Unavailable):
        sys.stderr.write(f"unknown: {message}\n")
        return UNKNOWN
    if isinstance(error, DataLoss) and error.plan is not None:
        message += (
            f"\nTo carry out exactly this plan, repeat the command with --plan {error.plan.id}. "
            "With --accept-loss, it accepts whichever losses it finds then"
        )
    sys.stderr.write(f"error: {place}{message}\n")
    return WRONG_INPUT


async def _execute(store: FolderStore, order: Namespace) -> int:
    try:
        code, text = await answer(store, order)
    except (Unavailable, OutcomeUnknown) as error:
        code = UNKNOWN
        text = _as_json(error) if order.json else f"unknown: {without_passwords(str(error))}"
    if text:
        print(text, flush=True)
    return code


async def _batch(store: FolderStore, *, is_json: bool) -> int:
    """Run the lines of standard input up to the first wrong one; return the highest exit code."""
    of_line = parser(for_batch=True)
    code = DONE
    number = 1
    try:
        async for line in lines():
            if given := list(words(line)):
                order = of_line.parse_args(given, Namespace(json=is_json))
                try:
                    code = max(code, await _execute(store, order))
                except Damaged as error:  # the line is right, and other groups may still serve
                    text = " ".join(["error:", *without_passwords(str(error)).splitlines()])
                    print(_as_json(error) if order.json else text, flush=True)
                    code = max(code, WRONG_INPUT)
            number += 1
    except (AccordantError, OSError) as error:
        return max(code, _report(error, f"line {number}: ", is_json=is_json))
    return code


async def _run(options: Namespace) -> int:
    directory = None if options.directory is None else absolute(options.directory, Path())
    layout = read_layout(options.data) or new_layout(directory, options.slots)
    if directory not in (None, absolute(layout.directory, options.data)):
        raise UsageError(
            f"the store in {options.data} exists, so --directory cannot change. For a copy or "
            "another store, give another --data. If this store has moved, put the new URL into "
            f"{options.data / FILE}, as `directory`"
        )
    async with FolderStore(options.data, layout, options.timeout) as store:
        if await store.exists() and options.slots not in (None, store.session.layout.slots):
            raise UsageError("the store exists, so --slots cannot change")
        if options.command == "batch":
            return await _batch(store, is_json=options.json)
        return await _execute(store, options)


def run(options: Namespace) -> int:
    """Run a parsed command line, and return its exit code."""
    try:
        return asyncio.run(_run(options))
    except (AccordantError, OSError) as error:
        return _report(error, is_json=options.json)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line of `accordant example sharded_store`, and return its exit code."""
    try:
        options = parser(for_batch=False).parse_args(arguments)
    except UsageError as error:
        return _report(error)
    return run(options)
