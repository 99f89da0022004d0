"""Each batch is applied once, whatever is sent again, and all replicas come to the same."""

import dataclasses

import pytest
from accordant_runtime.kv import machine as machines
from accordant_runtime.kv.commands import COMMANDS, PATTERN_TOO_LONG, TOO_MUCH, Command
from accordant_runtime.kv.keyspace import Keyspace
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.pattern import LONGEST_PATTERN
from accordant_runtime.kv.remote import pack_replies, read_replies
from accordant_runtime.kv.resp import NO_ARRAY, OK, Arguments, Failure, Reply, Simple
from accordant_runtime.kv.transactions import MISTAKE, execute, only_reads, transaction
from accordant_runtime.replicated.log.batch import Applied, Header, pack, read_commands, read_header
from hypothesis import given
from hypothesis import strategies as st

INCR = [[b"INCR", b"n"]]


def header(number: int, floor: int = 1, incarnation: int = 5, node: str = "s1") -> Header:
    return Header(node, incarnation, number, floor, 1000)


def test_a_batch_comes_back_as_it_was() -> None:
    head = Header("s1", 2**62, 7, 3, 1_700_000_000_000)
    body = pack(head, [[b"SET", b"a", b"\x00"], [b"DBSIZE"]])
    assert read_header(body) == head
    assert read_commands(body) == [[b"SET", b"a", b"\x00"], [b"DBSIZE"]]


def test_a_batch_that_was_sent_twice_is_applied_once() -> None:
    machine = Machine()
    body = pack(header(1), INCR)
    assert machine.apply(1, body) == [1]
    assert machine.apply(2, body) is None
    assert machine.apply(3, None) is None
    assert machine.keys.get(b"n") == b"1"
    assert machine.index == 3


def test_batches_may_overtake_each_other_but_not_the_floor() -> None:
    machine = Machine()
    assert machine.apply(1, pack(header(2), INCR)) == [1]
    assert machine.apply(2, pack(header(1), INCR)) == [2]
    assert machine.apply(3, pack(header(4, floor=4), INCR)) == [3]
    # Its maker has given it up: it says so by the floor.
    assert machine.apply(4, pack(header(3), INCR)) is None


@pytest.mark.ci
@given(st.lists(st.integers(1, 12), max_size=60))
def test_what_is_remembered_is_what_was_applied(numbers: list[int]) -> None:
    applied = Applied()
    seen: set[int] = set()
    for number in numbers:
        assert applied.add(header(number)) == (number not in seen)
        seen.add(number)


def test_what_comes_after_a_later_incarnation_is_settled() -> None:
    """Its maker has started again, and may have been answered before: nobody waits for it."""
    applied = Applied()
    assert applied.add(header(1, incarnation=5))
    assert applied.add(header(1, incarnation=7))
    assert not applied.add(header(1, incarnation=5))
    assert not applied.add(header(2, incarnation=6))
    assert applied.add(header(1, node="s2", incarnation=5))
    assert applied.latest("s1") == 7


@pytest.mark.ci
@given(st.binary(max_size=80))
def test_what_is_no_batch_changes_nothing(data: bytes) -> None:
    machine = Machine()
    machine.apply(1, pack(header(1), [[b"SET", b"a", b"1"]]))
    machine.apply(2, data)
    machine.apply(3, pack(header(2), []) + data)
    assert machine.keys.get(b"a") == b"1"
    assert machine.index == 3


def test_what_is_no_command_of_the_log_is_an_error_everywhere() -> None:
    machine = Machine()
    commands = [[], [b"PING"], [b"GET"], [b"EXEC", b"x"], [b"EXEC"], [b"INCR", b"n"]]
    results = machine.apply(1, pack(header(1), commands))
    assert results is not None
    assert [isinstance(result, Failure) for result in results] == [True] * 5 + [False]


def test_a_cursor_of_any_length_is_an_error_and_not_the_end_of_a_replica() -> None:
    machine = Machine()
    scan = [b"SCAN", b"9" * 5000]
    invalid = Failure("ERR invalid cursor")
    results = machine.apply(1, pack(header(1), [scan, transaction([scan, *INCR], {})]))
    assert results == [invalid, [invalid, 1]]
    assert machine.read([scan], 0) == [invalid]


def failing(error: Exception) -> Command:
    """Return GET with a mistake."""

    def execute(keys: Keyspace, words: Arguments) -> Reply:
        raise error

    return dataclasses.replace(COMMANDS[b"GET"], execute=execute)


def test_a_command_with_a_mistake_of_ours_is_an_error_on_every_replica(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(COMMANDS, b"GET", failing(ValueError("too many digits")))
    body = pack(header(1), [[b"GET", b"a"], transaction([[b"GET", b"a"], *INCR], {})])
    for machine in (Machine(), Machine()):
        with pytest.warns(RuntimeWarning, match="get has raised ValueError"):
            assert machine.apply(1, body) == [MISTAKE, [MISTAKE, 1]]


@pytest.mark.parametrize("error", [MemoryError(), RecursionError(), KeyError("a damaged keyspace")])
def test_what_other_replicas_may_not_have_stops_this_one(
    error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(COMMANDS, b"GET", failing(error))
    with pytest.raises(type(error)):
        Machine().apply(1, pack(header(1), [[b"GET", b"a"]]))


def test_a_pattern_is_bounded() -> None:
    machine = Machine()
    long = b"a" * (LONGEST_PATTERN + 1)
    assert machine.read([[b"KEYS", long]], 0) == [PATTERN_TOO_LONG]
    assert machine.read([[b"SCAN", b"0", b"MATCH", long]], 0) == [PATTERN_TOO_LONG]
    assert machine.read([[b"KEYS", long[1:]]], 0) == [[]]


def test_what_takes_long_is_bounded_and_replicas_agree(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machines, "MOST_EFFORT", 10_000)
    names = [b"%d" % number + bytes(number) for number in range(100)]
    search = [b"KEYS", b"*x"]
    commands = [search, search, search, *INCR, [b"FLUSHALL"], [b"KEYS", b"*"]]
    results = []
    for order in (names, names[::-1]):
        machine = Machine()
        for name in order:
            machine.keys.put(name, b"")
        results.append(machine.apply(1, pack(header(1), commands)))
        # The next entry has as much again.
        assert machine.apply(2, pack(header(2), [search])) == [[]]
        assert machine.read([search] * 3, 0) == [[]] * 3
    assert results[0] == results[1] == [[], TOO_MUCH, TOO_MUCH, 1, TOO_MUCH, TOO_MUCH]


def test_a_transaction_that_copies_much_ends_soon() -> None:
    machine = Machine()
    machine.keys.put(b"a", bytes(8 * 1024 * 1024 - 1))
    machine.keys.effort = 0
    for words in (
        [b"APPEND", b"a", b"x"],
        [b"SETRANGE", b"a", b"9", b"x"],
        [b"GETRANGE", b"a", b"1", b"-1"],
    ):
        assert execute(machine.keys, words) == TOO_MUCH
    assert execute(machine.keys, [b"APPEND", b"b", b"x"]) == 1


def test_a_transaction_whose_keys_have_changed_does_nothing() -> None:
    machine = Machine()
    machine.apply(1, pack(header(1), [[b"SET", b"a", b"1"]]))
    (versions,) = machine.read([[b"VERSIONS", b"a"]], 0)
    assert isinstance(versions, list)
    move = [[b"SET", b"b", b"2"], [b"GET", b"a"]]
    again = transaction(move, {b"a": versions[0]})
    assert machine.apply(2, pack(header(2), [again])) == [[OK, b"1"]]
    machine.apply(3, pack(header(3), [[b"SET", b"a", b"1"]]))
    assert machine.apply(4, pack(header(4), [again])) == [NO_ARRAY]


def test_only_what_reads_is_read_for_others() -> None:
    assert only_reads([b"GET", b"a"])
    assert only_reads([b"VERSIONS", b"a"])
    assert only_reads(transaction([[b"GET", b"a"]], {}))
    assert not only_reads([b"SET", b"a", b"1"])
    assert not only_reads(transaction([[b"GET", b"a"], [b"DEL", b"a"]], {}))
    assert not only_reads([b"EXEC", b"x"])
    assert not only_reads([b"PING"])
    assert not only_reads([])


def test_replies_come_back_as_they_were() -> None:
    replies: list[Reply] = [
        None,
        b"x",
        -3,
        OK,
        Simple(b"string"),
        Failure("ERR no"),
        NO_ARRAY,
        [b"0", [b"a", None], [Failure("ERR x")]],
    ]
    again = read_replies(pack_replies(replies))
    assert again == replies
    assert again[3] is OK
