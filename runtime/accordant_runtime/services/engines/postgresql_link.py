"""One open connection to PostgreSQL: sending statements, and reading their results and errors.

It uses psycopg's interface to libpq. Unlike its cursors, that lets us stop waiting for a server
that hangs. postgresql_script.py says why statements travel as they do.
"""

import json
import math
import selectors
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import psycopg
from psycopg.pq import DiagnosticField, ExecStatus, Format, TransactionStatus
from psycopg.pq.abc import PGresult

from accordant_runtime.services.engines import postgresql_script, postgresql_standbys
from accordant_runtime.services.engines.postgresql_script import (
    CHECK,
    CONFLICTS,
    LOCK_TIMEOUT,
    OVERLAPPED,
    REFUSED,
    VERIFY,
    Command,
    Form,
    Request,
    Script,
)
from accordant_runtime.services.sql import database
from accordant_runtime.services.sql.transaction import (
    Conflict,
    Failure,
    Locked,
    Result,
    Statement,
    Unusable,
    Violation,
)

RIGHTS: Final = (
    "the user needs USAGE on the schema, and SELECT, INSERT, UPDATE and DELETE on the service's "
    "tables, with no row-level security. It also needs the language plpgsql and the built-in "
    "functions, which everybody may use by default. The first start and an upgrade also need "
    "CREATE on the schema. So does the first start with indexes, whose user must own the tables"
)
_DENIED: Final = "42501"
_ADVICE: Final = {
    "3F000": "correct the URL, or restore the service's schema",
    "42P01": "correct the URL, or restore the service's tables",
    "42P07": "it does not belong to this state; drop it, or use another schema or database",
}
_NOT_NULL: Final = "23502"
_OF_DATA: Final = ("22", "23", "54", "42601")
"""Some types report a text that they cannot parse as a syntax error."""
_OF_STATEMENTS: Final = ("42", "3F")
_KEPT_SCRIPTS: Final = 256
_CANCEL_WAITS: Final = (0.1, 0.5)
"""Seconds to wait after each request to cancel. One that overtakes its statement has no effect."""
_SUCCESS: Final = frozenset((ExecStatus.TUPLES_OK, ExecStatus.COMMAND_OK))


@dataclass(slots=True)
class _Answers:
    """The `results` of some statements, of which so many are `done`; see `Link.run`."""

    results: list[Result]
    committed_after: float
    done: int = 0


class Link:
    """Runs statements. After any error but `Conflict` and `Violation`, close it.

    Whoever acts on `has_missed_lock` resets it.
    """

    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self.has_missed_lock = False
        self._schema = ""
        self._prepared: set[bytes] | None = None
        self._scripts: dict[tuple[tuple[Form, ...], int, bool, bool], Script] = {}
        self._connection = connection
        self._server = connection.pgconn
        self._selector = selectors.DefaultSelector()
        self._selector.register(connection.fileno(), selectors.EVENT_READ)
        self._has_written = False  # in the open transaction
        self._was_notified = False
        self._wait_was_cancelled = False
        connection.add_notice_handler(self._notice)

    def configure(self, schema: str, *, prepares: bool) -> None:
        """Set, once, the schema of the tables and whether the session may keep statements."""
        self._schema = schema
        self._prepared = set() if prepares else None
        self._scripts.clear()

    @property
    def is_in_transaction(self) -> bool:
        """Whether a transaction is open, or has failed and awaits its rollback."""
        return self._server.transaction_status != TransactionStatus.IDLE

    def run(
        self, statements: Sequence[Statement], committed_after: float = math.inf
    ) -> list[Result]:
        """Return the results. After an error no other statement runs, so also no `COMMIT`.

        Writes are `committed_after` so many statements. A later error is no `Conflict`, since the
        caller would repeat them.
        """
        if not statements:
            return []
        try:
            return self._run(statements, committed_after)
        except Failure:
            raise
        except BaseException:  # we have stopped waiting, and the server may not have
            self._cancel()
            raise

    def _cancel(self) -> None:
        """Stay until the statement ends, since a pooler cancels only for a connected client."""
        server = self._server
        with suppress(psycopg.Error, OSError):
            for seconds in _CANCEL_WAITS:
                if server.transaction_status != TransactionStatus.ACTIVE:
                    return
                postgresql_standbys.cancel(self._connection)
                if self._selector.select(seconds):
                    return

    def _run(self, statements: Sequence[Statement], committed_after: float) -> list[Result]:
        has_written = self._has_written and self.is_in_transaction
        self._has_written = has_written or postgresql_script.may_write(statements)
        # Without writes, it does no harm that the commit is sent before the check is read.
        needs_block = self._has_written or statements[-1][0] == postgresql_script.WAITED
        guarded = postgresql_script.count_guarded(statements) if needs_block else 0
        answers = _Answers([[] for _ in statements], committed_after)
        if guarded or not any(values for _, values in statements):
            script = self._script(statements, guarded, has_written=has_written)
            if guarded:
                self._run_pipeline([script.upload(statements)], answers)
            self._server.send_query(script.message)
            try:
                self._receive(script.commands, answers)
            except Conflict as error:
                if LOCK_TIMEOUT in str(error) and any(t.startswith(VERIFY) for t, _ in statements):
                    raise Locked("a row is locked by another transaction") from None
                raise
        else:
            for requests in postgresql_script.pipelines(statements, self._schema, self._prepared):
                self._run_pipeline(requests, answers)
        for (text, _), rows in zip(statements[guarded:], answers.results[guarded:], strict=True):
            if text.startswith(CHECK) and rows != [("f",)]:
                raise Conflict(OVERLAPPED)
        return answers.results

    def _script(
        self, statements: Sequence[Statement], guarded: int, *, has_written: bool
    ) -> Script:
        forms = postgresql_script.forms_of(statements)
        # The snapshot of an EXECUTE precedes its locks, so a table that has just been rewritten
        # would look empty. Only an open transaction can have locked its tables before.
        prepared = self._prepared if guarded or self.is_in_transaction else None
        key = forms, guarded, has_written, prepared is None
        if (script := self._scripts.get(key)) is None:
            script = Script(forms, self._schema, prepared, guarded=guarded, has_written=has_written)
            if len(self._scripts) >= _KEPT_SCRIPTS:
                self._scripts.clear()
            if not script.prepares:
                self._scripts[key] = script
        return script

    def _run_pipeline(self, requests: Sequence[Request], answers: _Answers) -> None:
        server = self._server
        prepared = self._prepared or set()
        parsed = set[bytes]()
        first = requests[0]
        # Outside a transaction there is no lock to keep, and a pooler may change the session.
        if first.name not in prepared and first.is_large(prepared) and self.is_in_transaction:
            server.send_prepare(first.name, first.text)
            self._receive([Command(prepares=first.name)], answers)
            parsed.add(first.name)
        commands = []
        server.enter_pipeline_mode()
        for name, text, values, position, is_binary in requests:
            formats = [Format.BINARY] if is_binary else None
            if name and name not in prepared and name not in parsed:
                server.send_prepare(name, text)
                commands.append(Command(prepares=name))
                parsed.add(name)
            if name or name in parsed:
                server.send_query_prepared(name, values, formats)
            else:
                server.send_query_params(text, values, None, formats)
            commands.append(Command(answers=position))
        server.pipeline_sync()
        self._receive(commands, answers, is_pipeline=True)

    def _receive(
        self, commands: Sequence[Command], answers: _Answers, *, is_pipeline: bool = False
    ) -> None:
        """Finish a round trip, and add its results to the `answers`."""
        server = self._server
        self._wait_was_cancelled = False
        while server.flush():
            self._selector.modify(server.socket, selectors.EVENT_READ | selectors.EVENT_WRITE)
            self._wait()
            self._selector.modify(server.socket, selectors.EVENT_READ)
        received = 0
        conflict: Conflict | Violation | None = None
        while (result := self._next_result(is_pipeline=is_pipeline)) is not None:
            status = result.status
            if status in _SUCCESS:
                prepares, position, reports = commands[received]
                received += 1
                if prepares and self._prepared is not None:
                    self._prepared.add(prepares)
                if position is not None:
                    answers.results[position] = _rows(result)
                    answers.done = position + 1
                if reports and (reason := _rows(result)[0][0]):
                    self.has_missed_lock |= LOCK_TIMEOUT in reason
                    conflict = (
                        _violation(reason) if reason.startswith(REFUSED) else Conflict(reason)
                    )
            elif status != ExecStatus.PIPELINE_ABORTED:
                failure = self._failure(result)
                if not isinstance(failure, Conflict):
                    raise failure
                if answers.done >= answers.committed_after:
                    raise Failure(str(failure))
                conflict = failure
        self._drain_notifications()
        if self._wait_was_cancelled:
            raise Failure("the wait for the synchronous standby was cancelled")
        if conflict is not None:
            raise conflict
        if received != len(commands):
            raise Failure("the server has not answered every statement")

    def _next_result(self, *, is_pipeline: bool) -> PGresult | None:
        """Return None at the end of the round trip."""
        server = self._server
        for _ in range(2):  # in a pipeline, None follows each result
            while server.is_busy():
                self._wait()
            result = server.get_result()
            if not is_pipeline:
                return result
            if result is not None:
                if result.status != ExecStatus.PIPELINE_SYNC:
                    return result
                server.exit_pipeline_mode()
                return None
        raise Failure("the connection is closed")

    def _wait(self) -> None:
        if not self._selector.select(database.PATIENCE):
            raise TimeoutError("the server does not answer")
        self._server.consume_input()

    def _failure(self, result: PGresult) -> Failure:
        code = (result.error_field(DiagnosticField.SQLSTATE) or b"").decode()
        message = result.error_field(DiagnosticField.MESSAGE_PRIMARY) or result.error_message
        text = one_line(message.decode(errors="replace"))
        if code == _DENIED:  # rights can come back, so this does not stop a running node
            return Failure(f"{text}; {RIGHTS}")
        self.has_missed_lock |= code == LOCK_TIMEOUT
        failure = Conflict(text) if code in CONFLICTS else Failure(text)
        if code in _ADVICE:
            failure = Unusable(f"{text}; {_ADVICE[code]}")
        failure.is_about_data = code.startswith(_OF_DATA)
        failure.is_about_statement = code.startswith(_OF_STATEMENTS)
        return failure

    def _notice(self, notice: psycopg.errors.Diagnostic) -> None:
        if postgresql_standbys.is_cancelled_wait(notice):
            self._wait_was_cancelled = True

    def take_notifications(self) -> bool:
        """Return whether any have come since the last call. Raises `psycopg.Error`."""
        self._server.consume_input()
        self._drain_notifications()
        was_notified = self._was_notified
        self._was_notified = False
        return was_notified

    def _drain_notifications(self) -> None:
        """Empty libpq's list, which would grow while nobody asks."""
        while self._server.notifies() is not None:
            self._was_notified = True

    def close(self) -> None:
        """Disconnect."""
        self._selector.close()
        self._connection.close()


def _violation(report: str) -> Violation:
    """Only names are repeated, since a trigger may put values into a message with any code."""
    problem, code, table, column, constraint, message = json.loads(report.removeprefix(REFUSED))
    if problem is not None:
        return Violation(problem)
    reason = "a column or a trigger has refused a row"
    if constraint:
        reason = f"a row violates the constraint {constraint}{f' of {table}' if table else ''}"
    elif code == _NOT_NULL and column:
        reason = f"a row violates the constraint NOT NULL of {table}.{column}"
    elif code == _DENIED:
        reason = "a trigger has refused a row, or the user lacks a right to write it"
    return Violation(f"{reason} (SQLSTATE {code})", one_line(message))


def one_line(text: str) -> str:
    """Nothing is masked. No message quotes the password of a URL that postgresql.py has accepted,
    and hiding a name that happens to contain it would give it away.
    """
    return " ".join(text.split())


def _rows(result: PGresult) -> Result:
    get = result.get_value
    columns = range(result.nfields)
    return [tuple([(get(r, c) or b"").decode() for c in columns]) for r in range(result.ntuples)]
