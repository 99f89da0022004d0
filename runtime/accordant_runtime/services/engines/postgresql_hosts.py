"""Choosing among the hosts of a URL.

libpq takes the first host that accepts writes, which after a failover may be the old primary that
has come back. So all hosts are asked at once, and the latest timeline decides.
"""

import os
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any, Final, NamedTuple

import psycopg

from accordant_runtime import threads
from accordant_runtime.services.engines.postgresql_link import Link

_WAIT: Final = 2.0
"""Seconds for which the other hosts may still answer, once a primary has."""

_BRIEF_WAIT: Final = 0.2
_SILENCE_KEPT: Final = 30.0
"""For so many seconds after a host was silent, it gets only the brief wait."""

_POLL: Final = 0.005

_ROLE: Final = """SELECT pg_catalog.pg_is_in_recovery(), current_setting('transaction_read_only'),
    bool_and(has_function_privilege(name, 'EXECUTE')) AND to_regproc('aurora_version') IS NULL
    FROM unnest(ARRAY['pg_catalog.pg_control_system()', 'pg_catalog.pg_control_recovery()',
        'pg_catalog.pg_walfile_name(pg_lsn)', 'pg_catalog.pg_current_wal_lsn()']) AS name"""
_TIMELINE: Final = """SELECT system_identifier, CASE WHEN pg_catalog.pg_is_in_recovery()
        THEN (SELECT to_hex(min_recovery_end_timeline) FROM pg_catalog.pg_control_recovery())
        ELSE left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8) END
    FROM pg_catalog.pg_control_system()"""

_silent: dict[str, float] = {}


class _Answer(NamedTuple):
    """The `system` is empty and the `timeline` 0 if the login may not read them."""

    host: str
    connection: psycopg.Connection[Any]
    is_suitable: bool
    system: str
    timeline: int


def each_host(options: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return libpq's options for each single host, by `HOST:PORT`, if there are several."""
    lists = {}
    for name in "host", "hostaddr", "port":
        lists[name] = str(options.get(name) or os.environ.get(f"PG{name.upper()}", "")).split(",")
    count = max(len(lists["host"]), len(lists["hostaddr"]))
    for name, values in lists.items():
        if values == [""] or (name == "port" and len(values) == 1):
            lists[name] = values * count
    if count == 1 or any(len(values) != count for values in lists.values()):
        return {}  # libpq reports lists of different lengths
    return {
        f"{host or hostaddr}:{port or 5432}": {
            **options,
            "host": host,
            "hostaddr": hostaddr,
            "port": port,
            "target_session_attrs": "any",
        }
        for host, hostaddr, port in zip(*lists.values(), strict=True)
    }


def connect(options: Mapping[str, Any]) -> psycopg.Connection[Any]:
    """Connect like libpq, but to no primary that another host has replaced. Raises as it does."""
    wanted = options["target_session_attrs"]
    hosts = each_host(options)
    if not hosts or wanted == "standby":
        return psycopg.connect(autocommit=True, **options)
    attempts = {host: threads.Future[_Answer]() for host in hosts}
    for host, attempt in attempts.items():
        ask = partial(_ask, host, hosts[host], must_write=wanted == "read-write")
        threads.start(partial(threads.settle, attempt, ask), "accordant host")
    chosen = None
    try:
        chosen = _choose(*_collect(attempts))
        return chosen.connection
    finally:
        for attempt in attempts.values():
            attempt.add_done_callback(partial(_close_unless, chosen))


def _ask(host: str, options: Mapping[str, Any], *, must_write: bool) -> _Answer:
    connection = psycopg.connect(autocommit=True, **options)
    with ExitStack() as on_failure:
        on_failure.callback(connection.close)
        run = Link(connection).run
        [[(is_standby, read_only, may_read)]] = run([(_ROLE, ())])
        system, timeline = run([(_TIMELINE, ())])[0][0] if may_read == "t" else ("", "0")
        on_failure.pop_all()
    is_suitable = is_standby == "f" and (read_only == "off" or not must_write)
    return _Answer(host, connection, is_suitable, system, int(timeline, 16))


def _collect(attempts: Mapping[str, threads.Future[_Answer]]) -> tuple[list[_Answer], list[str]]:
    """Return the answers in the order of the URL, and why the other hosts have failed."""
    found_at = None
    while True:
        now = time.monotonic()
        done = {host: attempt for host, attempt in attempts.items() if attempt.done()}
        answers = [attempt.result() for attempt in done.values() if not attempt.exception()]
        if found_at is None and any(answer.is_suitable for answer in answers):
            found_at = now
        awaited = [host for host in attempts if host not in done]
        is_known = all(now < _silent.get(host, 0) for host in awaited)
        wait = _BRIEF_WAIT if is_known else _WAIT
        if not awaited or (found_at is not None and now > found_at + wait):
            break
        attempts[awaited[0]].wait(_POLL)
    for host in attempts:
        _silent[host] = now + _SILENCE_KEPT if host in awaited else 0
    errors = {host: attempt.exception() for host, attempt in done.items()}
    return answers, [f"{host}: {error}" for host, error in errors.items() if error]


def _choose(answers: list[_Answer], failures: list[str]) -> _Answer:
    for answer in answers:
        later = [a for a in answers if a.system == answer.system and a.timeline > answer.timeline]
        if not answer.is_suitable:
            failures.append(f"{answer.host}: session is read-only")
        elif later:
            failures.append(
                f"{answer.host} is an old primary: {later[0].host} has a later timeline"
            )
        else:
            return answer
    raise psycopg.OperationalError("; ".join(failures))


def _close_unless(chosen: _Answer | None, attempt: threads.Future[_Answer]) -> None:
    with suppress(Exception):  # it has not connected
        if (answer := attempt.result()) is not chosen:
            answer.connection.close()
