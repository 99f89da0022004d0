"""Modules of two versions of a spec, with whatever verdict a test needs."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any, Final, Literal

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant.pipeline.upgrades.records import previous
from accordant_runtime.load import load

HERE: Final = Path(__file__).parent


def edited(text: str, *edits: tuple[str, str]) -> str:
    """Return a text with each first string replaced by the second."""
    for before, after in edits:
        assert before in text, before
        text = text.replace(before, after)
    return text


ORDERS: Final = (HERE / "orders.accord").read_text()
LEDGER: Final = (HERE / "ledger.accord").read_text()
LEDGER_2: Final = edited(
    LEDGER,
    ("kind: Kind)", "kind: Kind, weight: int = 1)"),
    ("const limit", "const founders: set Node default Node\nconst limit"),
    ("request Wait\n", "request Wait\nrequest Heavy(receiver: Node, number: int, value: Value)\n"),
    ("\nrequest Ring", "\nrequest Mark(receiver: Node)\nrequest Ring"),
    ("message Item", "message Marked\nmessage Item"),
    (
        "    durable obsolete: int\n",
        "    durable marks: int\n    durable known: set Node = founders\n",
    ),
    ("        obsolete += 1\n", ""),
    (
        "    on Bell:",
        "    on request Heavy(receiver, number, value):\n"
        "        send Item(Entry(number, Plain, 9), value) to receiver\n\n"
        "    on request Mark(receiver): send Marked to receiver\n\n"
        "    on Marked: marks += 1\n\n"
        "    on Bell:",
    ),
)
"""It gains a field, a constant, variables, requests and a first message, and drops a variable."""


def build(
    directory: Path,
    name: str,
    text: str,
    *earlier: str,
    proved: Literal["rolling", "stop"] | None = "rolling",
    rollback: bool = False,
    covers: tuple[str, ...] = (),
) -> Any:
    """Write and load `name.py`; `earlier` are the names of the versions that it upgrades from."""
    spec = directory / f"{name}.accord"
    spec.write_text(text)
    new = compile_file(spec)
    olds: Iterable[Any] = (compile_file(directory / f"{old}.accord") for old in earlier)
    reason = "" if proved == "rolling" else "a test says so"
    table = [
        previous(old, new, proved=proved, reason=reason, rollback=rollback, earlier=covers)
        for old in olds
    ]
    path = spec.with_suffix(".py")
    path.write_text(emit(new.protocol, spec_path=spec.name, proved=False, upgrades=table))
    return load(path)
