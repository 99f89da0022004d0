"""Long logs: explained lines and their states leave memory, and no verdict depends on that."""

import bz2
import errno
import gc
import gzip
import json
import lzma
import tempfile
import time
from collections import defaultdict
from itertools import count, islice
from pathlib import Path

import accordant
import pytest
from accordant.conformance.logs import decide, files, spool, values
from accordant.conformance.logs.events import Line
from accordant.conformance.logs.execution_search import Search
from accordant.conformance.logs.files import Reader, Source
from accordant.conformance.logs.moves import State
from accordant.conformance.logs.network import Packet
from accordant.conformance.logs.rotation import listing
from accordant_common import compression

from benchmarks.logs import CASES, ORDERS, log_of, orders, repeats

SECRET = """\
protocol Secret
network fifo
request Choose(first: bool, second: bool)
request Go(n: int)
request Tell
message Item(n: int)
message Told(first: bool, second: bool)
output Got(n: int)
output Heard(first: bool, second: bool)
output Last(n: int)
role Source single never crashes:
    chosen: bool
    one: bool
    two: bool
    last: map int to int
    on request Choose(first, second) when not chosen:
        chosen := true
        one := first
        two := second
    on request Go(n) when chosen:
        last[0] := n
        send Item(n) to Sink
    on request Tell:
        send Told(one, two) to Sink
        output Last(last[0])
role Sink single never crashes:
    on Item(n): output Got(n)
    on Told(first, second): output Heard(first, second)
"""


@pytest.fixture(autouse=True)
def small(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Make a log of a few hundred lines long."""
    monkeypatch.setattr(decide, "WINDOW", 20)
    monkeypatch.setattr(decide, "_BATCH", 20)
    monkeypatch.setattr(decide, "_STALLED", 200)
    for module in spool, values:
        monkeypatch.setattr(module, "CHUNK", 4)
    monkeypatch.chdir(tmp_path)
    Path("secret.accord").write_text(SECRET)


def secret(length: int, *answers: tuple[bool, bool]):
    """Yield a log whose last lines show a hidden choice of its first step."""
    for number in range(length // 3):
        yield {"node": "a", "event": "Go", "n": number % 3}
        yield {"node": "a", "event": "Item", "to": "b", "n": number % 3}
        yield {"node": "b", "event": "Item", "from": "a", "n": number % 3}
    for first, second in answers:
        yield {"node": "a", "event": "Tell"}
        yield {"node": "a", "event": "Last", "n": number % 3}
        yield {"node": "b", "event": "Told", "from": "a", "first": first, "second": second}


def most_objects(monkeypatch: pytest.MonkeyPatch, events, spec) -> tuple[str, int]:
    """Return the verdict on a file, and the most lines, states and messages alive at a time."""
    Path("a.log").write_text("".join(f"{json.dumps(event)}\n" for event in events))
    sizes, calls, run = [], count(), Search.run

    def counting(search: Search, attempts: int) -> None:
        if not next(calls) % 11:
            gc.collect()
            sizes.append(sum(type(x) in (Line, Source, State, Packet) for x in gc.get_objects()))
        run(search, attempts)

    gc.freeze()  # only new objects are counted, which is also much faster
    try:
        with monkeypatch.context() as patch:
            patch.setattr(Search, "run", counting)
            return accordant.check_log("a.log", spec=spec, search=1000).status, max(sizes)
    finally:
        gc.unfreeze()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["heartbeats", "duplicates, deviating", "fifo"])
def test_memory_does_not_grow_with_the_log(monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    spec = CASES[name][0] if name in CASES else "secret.accord"
    (_, short), (status, long) = (
        most_objects(monkeypatch, log_of(name, n) if name in CASES else secret(n), spec)
        for n in (120, 480)
    )
    assert status == ("deviates" if "deviating" in name else "conforms")
    assert long < short + 150


@pytest.mark.ci
@pytest.mark.parametrize("first", [False, True])
@pytest.mark.parametrize("second", [False, True])
def test_an_old_choice_is_revised(first: bool, second: bool) -> None:
    found = accordant.check_log(secret(99, (first, second)), spec="secret.accord", search=400)
    assert found.status == "conforms"
    assert found.data["inferred"]["request Choose"] == 1


@pytest.mark.slow
def test_a_rejection_rules_out_all_old_choices() -> None:
    log = secret(99, (True, False), (True, True))
    found = accordant.check_log(log, spec="secret.accord", search=400)
    assert (found.status, found.line, found.data["steps"]) == ("deviates", ("<events>", 105), 104)


@pytest.mark.ci
def test_a_search_that_forgot_a_choice_does_not_reject(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(decide, "settle", lambda *_: False)  # as if there were too many states
    log = list(secret(120, (False, False)))
    found = accordant.check_log(log, spec="secret.accord", search=400)
    assert found.status == "unknown"
    assert "were not revised; raise --search" in found.detail
    assert accordant.check_log(log, spec="secret.accord", search=4000).status == "conforms"


@pytest.mark.slow
def test_dropping_states_does_not_count_against_the_next_line(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    charges, settle = [], decide.settle

    def measured(search: Search, level: int, attempts: int) -> bool:
        before, settled = search.stalled, settle(search, level, attempts)
        charges.append(search.stalled - before)
        return settled

    monkeypatch.setattr(decide, "settle", measured)
    log = secret(99, (True, False), (True, True))
    assert accordant.check_log(log, spec="secret.accord", search=400).status == "deviates"
    assert set(charges) == {0}


@pytest.mark.ci
def test_a_crash_long_ago_is_still_the_reason() -> None:
    confirm = {"node": "shop", "event": "Confirm", "from": "depot", "order": "o0"}
    others = [event for event in islice(repeats(), 21, 120) if event["node"] == "depot"]
    log = [*islice(orders(), 21), {"node": "shop", "event": "crash"}, *others, confirm]
    found = accordant.check_log(log, spec=ORDERS, logged="restart")
    assert (found.status, found.detail) == ("deviates", "shop is not running")


def test_an_opaque_value_may_equal_only_itself() -> None:
    tokens = defaultdict(object)
    log = [event | {"order": tokens[event["order"]]} for event in islice(orders(), 70)]
    assert accordant.check_log(log, spec=ORDERS).status == "conforms"


def test_no_node_is_checked_alone_after_the_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each such check would first go through the whole log."""
    thoroughly, later = decide._thoroughly, time.monotonic() + 1000

    def late(search: Search, attempts: int):
        monkeypatch.setattr(time, "monotonic", lambda: later)
        return thoroughly(search, attempts)

    monkeypatch.setattr(decide, "_thoroughly", late)
    monkeypatch.setattr(decide, "_STALLED", 0)
    monkeypatch.delattr(decide, "_alone")
    found = accordant.check_log(islice(orders(), 7), spec=ORDERS, timeout=60)
    assert (found.status, found.detail) == ("unknown", "out of time")


def test_bad_input_at_the_end_is_found_before_the_search(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Search, "run")
    with pytest.raises(accordant.UsageError, match="<events>:101: the field `order`"):
        accordant.check_log(
            [*islice(repeats(), 100), {"node": "shop", "event": "Done", "order": None}],
            spec=ORDERS,
        )


def test_a_full_temporary_folder_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def full(**_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(tempfile, "TemporaryFile", full)
    with pytest.raises(accordant.UsageError, match="No space left on device; set TMPDIR"):
        accordant.check_log(islice(repeats(), 100), spec=ORDERS)


def test_an_item_that_cannot_be_written_stays_in_memory() -> None:
    items = [*range(5), memoryview(b"no pickle"), *range(20)]
    assert list(reversed(spool.Spool(spool.Store(), items))) == items[::-1]


@pytest.mark.parametrize("pack", [bytes, gzip.compress, bz2.compress, lzma.compress])
def test_blocks_may_end_anywhere(monkeypatch: pytest.MonkeyPatch, pack) -> None:
    ends = ["\n", "\r\n", "\r", "\r\r\n"] * 10
    texts = [f'{{"event": "{"é𝄞" * n}"}}' for n in range(len(ends))]
    data = "".join(text + end for text, end in zip(texts, ends, strict=True)).encode("utf-8-sig")
    Path("a.log").write_bytes(pack(data[:501]) + pack(data[501:]))
    for size in range(16, 24):
        for module in files, compression:
            monkeypatch.setattr(module, "BLOCK", size)
        sources = [source for source, _ in Reader().files(listing([Path("a.log")]))]
        assert [(source.line, source.text) for source in sources] == list(enumerate(texts, 1))
