"""What `submit` costs, compared with a plain `INSERT` of the same texts.

    python -m benchmarks.submit [--database postgresql://…] [--rounds 7] [--rows 500]

The plain table has only a generated primary key and two text columns. The node is stopped before
the measurement, so that running the requests takes no time from it. Use a database of no value.
"""

import argparse
import json
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter
from typing import Any

from accordant_runtime import start

from generated import job_queue


def microseconds(
    connection: Any, insert: Callable[[str], object], rows: int, commit_each: bool
) -> float:
    """Return the time for one row, with or without a commit of its own."""
    began = perf_counter()
    for number in range(rows):
        insert(f"order {number}")
        if commit_each:
            connection.commit()
    seconds = perf_counter() - began
    connection.commit()
    return seconds / rows * 1e6


def measure(url: str, rounds: int, rows: int) -> None:
    """Print a row of the table for each way to commit."""
    kind = url.partition(":")[0]
    with start(job_queue, role="Front", services={"Database": url}, log_level="error") as front:
        pass
    connection: Any
    if kind == "sqlite":
        connection = sqlite3.connect(url.removeprefix("sqlite:///"))
        key = "integer"
        marks = "?, ?"
    else:
        import psycopg

        connection = psycopg.connect(url)
        key = "bigint GENERATED ALWAYS AS IDENTITY"
        marks = "%s, %s"

    def plain(job: str) -> None:
        text = f"INSERT INTO plain_requests (request, fields) VALUES ({marks})"
        connection.execute(text, ("Enqueue", json.dumps({"job": job})))

    def submit(job: str) -> None:
        front.submit(job_queue.Enqueue(job), connection)

    with closing(connection):
        columns = f"id {key} PRIMARY KEY, request text, fields text"
        connection.execute(f"CREATE TABLE plain_requests ({columns})")
        for label, commit_each in (("with its commit", True), ("the statement alone", False)):
            inserting = []
            submitting = []
            for _ in range(rounds):
                inserting.append(microseconds(connection, plain, rows, commit_each))
                submitting.append(microseconds(connection, submit, rows, commit_each))
            ratio = median(b / a for a, b in zip(inserting, submitting, strict=True))
            times = f"{median(inserting):.0f} | {median(submitting):.0f}"
            print(f"| {kind} | {label} | {times} | {ratio:.2f} |")
        connection.execute("DROP TABLE plain_requests")
        connection.execute("DELETE FROM job_queue__front__requests")
        connection.commit()


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--database", help="the URL of PostgreSQL (default: a new SQLite file)")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--rows", type=int, default=500)
    options = parser.parse_args()
    print("| database | measured | `INSERT`, µs | `submit`, µs | ratio |")
    print("| --- | --- | --- | --- | --- |")
    with TemporaryDirectory() as directory:
        url = options.database or f"sqlite:///{Path(directory) / 'app.db'}"
        measure(url, options.rounds, options.rows)


if __name__ == "__main__":
    main()
