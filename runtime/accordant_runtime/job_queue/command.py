"""What each subcommand of `accordant queue` does, and what it prints."""

import asyncio
import json
import logging
import sys
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import timedelta
from itertools import islice
from typing import Final

import structlog
from accordant_common.command_line.failures import failure_fields
from accordant_common.command_line.parser import CommandError
from accordant_common.command_line.progress import progress
from accordant_common.errors import AccordantError, without_passwords

from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError
from accordant_runtime.job_queue import changes, jobs
from accordant_runtime.job_queue.jobs import Job
from accordant_runtime.job_queue.names import Names
from accordant_runtime.job_queue.rows import Queue, find
from accordant_runtime.load import load
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.connection import Caller, Unknown, Unreachable

_DONE: Final = 0
_NOT_DEAD: Final = 1
_UNKNOWN: Final = 3


def run(options: Namespace) -> int:
    """Run a subcommand, and return its exit code. Raises `AccordantError`."""
    try:
        if "jobs" in options and bool(options.jobs) == options.all:
            raise CommandError("give either some jobs or --all")
        return asyncio.run(_run(options))
    except (Unknown, Unreachable) as error:
        reason = without_passwords(str(error))
        sys.stderr.write(f"unknown: {reason}. Repeat the command to continue\n")
        if options.json:
            print(json.dumps(failure_fields("Unavailable", error)))
        return _UNKNOWN
    except AccordantError as error:
        if options.json:
            print(json.dumps(failure_fields("UsageError", error)))
        raise


def _as_warning(_logger: object, _level: str, fields: Mapping[str, object]) -> str:
    details = "; ".join(f"{name}: {value}" for name, value in fields.items() if name != "event")
    return f"warning: {fields['event']} ({details})" if details else f"warning: {fields['event']}"


async def _run(options: Namespace) -> int:
    logger = structlog.wrap_logger(
        structlog.PrintLogger(sys.stderr),
        processors=[_as_warning],
        wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING),
    )
    caller = Caller("operator", logger, is_patient=False)
    with progress("reading the queue"):
        queue = await find(load(options.module), options.url, caller)
    match options.command:
        case "status":
            _status(queue, options)
        case "list":
            _list(queue, options)
        case "prune":
            await _prune(queue, caller, options)
        case _:
            return await _change_dead_letters(queue, caller, options)
    return _DONE


def _fields(names: Names, job: Job, time_field: str) -> dict[str, object]:
    return {
        "job": names.as_json(job),
        "attempts": job.attempts,
        time_field: job.due.isoformat(timespec="milliseconds") if job.due else None,
    }


def _status(queue: Queue, options: Namespace) -> None:
    with progress("counting jobs") as report:
        found = jobs.status(queue, report)
    names = Names(queue)
    counts = {
        "waiting": found.waiting,
        "running": found.running,
        "delayed": found.delayed,
        "dead": found.dead,
        "finished": found.finished,
    }
    oldest = found.oldest
    age = (found.now - oldest.due).total_seconds() if oldest and oldest.due and found.now else None
    if options.json:
        fields = _fields(names, oldest, "due") | {"age_seconds": age} if oldest else None
        whole = {**counts, "oldest_waiting": fields, "has_clock": found.now is not None}
        print(json.dumps(whole, indent=2))
        return
    for state, count in counts.items():
        print(f"{state}: {count}")
    if oldest:
        since = "" if age is None else f", due for {timedelta(seconds=int(age))}"
        print(f"oldest waiting job: {names.shown(oldest)}{since}")
    if found.now is None and (found.running or found.delayed):
        print(
            "this place shows no clock, so `running` and `delayed` include jobs that are due again"
        )


def _list(queue: Queue, options: Namespace) -> None:
    """Print each dead letter as it is read."""
    listed = islice(jobs.dead_letters(queue), min(options.limit or sys.maxsize, sys.maxsize))
    if sys.stdout.isatty() or not sys.stdout.seekable():
        # Progress would be written between the lines, or over the screen of a pager.
        _print_dead_letters(Names(queue), listed, options)
        return
    with progress("dead letters listed") as report:
        _print_dead_letters(Names(queue), _counted(listed, report), options)


def _print_dead_letters(names: Names, listed: Iterable[Job], options: Namespace) -> None:
    if options.json:
        _print_array(_fields(names, job, "lease_ended") for job in listed)
        return
    for job in listed:
        ended = f"\tlease ended: {job.due:%Y-%m-%d %H:%M:%S} UTC" if job.due else ""
        print(f"{names.shown(job)}\tattempts: {job.attempts}{ended}")


def _print_array(elements: Iterable[object]) -> None:
    is_empty = True
    try:
        for element in elements:
            sys.stdout.write(f"{'[' if is_empty else ','}\n  {json.dumps(element)}")
            is_empty = False
    except AccordantError:
        print()  # the array stays open, since it is incomplete, and the error gets its own line
        raise
    print("[]" if is_empty else "\n]")


async def _change_dead_letters(queue: Queue, caller: Caller, options: Namespace) -> int:
    rest: Values = ()
    if options.command == "retry":
        operation = "retry"
        verb = "retried"
        changes.parameters(queue, operation, 1)
    else:
        operation = "record"
        verb = "purged"
        rest = (_outcome(queue, options.outcome),)
    chosen = jobs.dead_letters(queue)
    missing: list[str] = []
    count = 0
    if options.jobs:
        with progress("searching the dead letters") as report:
            named = Names(queue).select(options.jobs, _counted(chosen, report))
        missing = [name for name, found in named.items() if not found]
        chosen = iter({job.value: job for found in named.values() for job in found}.values())
    with progress(f"dead letters {verb}") as report:
        async with changes.connected(queue, caller, options.timeout) as calls:
            while batch := list(islice(chosen, changes.BATCH)):
                await calls.make(operation, [(job.value, *rest) for job in batch])
                count += len(batch)
                report(count)
    if options.json:
        print(json.dumps({verb: count, "not_dead": missing}, indent=2))
    else:
        print(f"dead letters {verb}: {count}")
        for name in missing:
            print(without_passwords(f"not a dead letter: {name}"))
    return _NOT_DEAD if missing else _DONE


def _counted(found: Iterable[Job], report: Callable[[int], object]) -> Iterator[Job]:
    for number, job in enumerate(found, 1):
        report(number)
        yield job


def _outcome(queue: Queue, text: str) -> object:
    """Return the result that a text stands for. In a copy of the spec, it can have any type."""
    _, shape = changes.parameters(queue, "record", 2)
    codec = PlainCodec(queue.declaration.module)
    with suppress(CodecError, ValueError, RecursionError):
        return codec.decode(shape, json.loads(text))
    try:
        return codec.decode(shape, text)
    except CodecError as error:
        raise CommandError(f"--outcome: {error}") from None


async def _prune(queue: Queue, caller: Caller, options: Namespace) -> None:
    changes.parameters(queue, "purge_one", 1)
    batch = [(round(options.retention * 1000),)] * changes.BATCH
    count = 0
    deleted = len(batch)
    with progress("finished jobs deleted") as report:
        async with changes.connected(queue, caller, options.timeout) as calls:
            while deleted == len(batch):
                deleted = sum(map(bool, await calls.make("purge_one", batch)))
                count += deleted
                report(count)
    print(json.dumps({"deleted": count}) if options.json else f"finished jobs deleted: {count}")
