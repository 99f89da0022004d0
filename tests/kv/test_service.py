"""What the service does about leaders that go, refuse, or do not answer, on a scripted node."""

import asyncio
from typing import cast

import pytest
from accordant_runtime.host.config import ConfigError
from accordant_runtime.kv.connection import Connection
from accordant_runtime.kv.local import LOCAL, About, Client, Local
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.remote import pack_replies
from accordant_runtime.kv.resp import OK, Arguments, Reply
from accordant_runtime.kv.service import LOG_VARIABLE, application
from accordant_runtime.kv.snapshot_format import ImageError, read, write
from accordant_runtime.replicated.log.batch import Header, pack, pack_commands, read_header, stamp

from generated import raft
from tests.kv.engine import request
from tests.kv.scripted import Case, Transport, run


def test_a_leader_submits_and_answers_when_it_is_applied() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        (submitted,) = case.node.requests
        assert case.transport.written == b""
        case.service.output(raft.Applied(1, submitted.command))
        assert case.transport.written == b"+OK\r\n"

    run(body, "s1")


def test_what_was_refused_is_sent_to_the_next_leader_and_executed_once() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        (submitted,) = case.node.requests
        case.service.output(raft.Refused(submitted.command))
        case.node.code.leads = "s2"
        await case.until(lambda: case.node.sent)
        assert case.node.sent[0] == ("s2", b"S" + stamp(submitted.command, 0))
        # It was in the log twice: a leader had died, and its entry lived on.
        case.service.output(raft.Applied(1, submitted.command))
        case.service.output(raft.Applied(2, submitted.command))
        assert case.transport.written == b":1\r\n"
        assert case.service.machine.keys.get(b"n") == b"1"

    run(body, "s1")


def test_what_is_not_answered_is_sent_again() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        await case.until(lambda: len(case.node.sent) >= 2)
        assert len(set(case.node.sent)) == 1

    run(body, "s2")


def test_the_results_that_a_leader_sends_are_the_clients() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        ((leader, sent),) = case.node.sent
        header = read_header(sent[1:])
        id = header.incarnation.to_bytes(8, "big") + header.number.to_bytes(8, "big")
        with pytest.raises(ValueError, match="do not fit"):
            case.service.received(leader, b"R" + id + pack_replies([OK, OK]))
        case.service.received(leader, b"R" + id + pack_replies([OK]))
        case.service.received(leader, b"R" + id + pack_replies([OK]))
        assert case.transport.written == b"+OK\r\n"
        # Applied here later, it has nobody to answer.
        case.service.output(raft.Applied(1, sent[1:]))
        assert case.transport.written == b"+OK\r\n"
        assert case.service.machine.keys.get(b"a") == b"1"

    run(body, "s2")


def test_without_a_leader_nothing_was_executed() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        await case.until(lambda: case.transport.written)
        assert case.transport.written.startswith(b"-CLUSTERDOWN")
        await case.send("GET", "a")
        await case.until(lambda: b"\r\n-" in case.transport.written)
        assert not case.node.requests
        assert not case.node.sent

    run(body, None, patience=0.05)


def test_a_leader_without_a_connection_was_sent_nothing() -> None:
    async def body(case: Case) -> None:
        case.node.connected = False
        await case.send("SET", "a", "1")
        await case.until(lambda: case.transport.written)
        assert case.transport.written.startswith(b"-CLUSTERDOWN")

    run(body, "s2", patience=0.05)


def test_what_was_sent_and_is_not_answered_is_uncertain() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        await case.until(lambda: case.transport.written)
        assert case.transport.written.startswith(b"-UNCERTAIN")
        first = read_header(case.node.sent[0][1][1:])
        await case.send("SET", "a", "2")
        # The next batch says that the one before is settled: it will not be executed after it.
        assert read_header(case.node.sent[-1][1][1:]).floor > first.number

    run(body, "s2", patience=0.05)


@pytest.mark.ci
@pytest.mark.parametrize("words", [("SET", "a", "1"), ("GET", "a")])
def test_who_waits_for_others_waits_no_longer(words: tuple[str, ...]) -> None:
    async def body(case: Case) -> None:
        service = case.service
        most = service.options.in_flight if words[0] == "SET" else service.options.reads_in_flight

        def sent() -> int:
            return len({body for _, body in case.node.sent})

        while sent() < most:
            other = Connection(service.clients)
            other.connection_made(Transport())
            other.data_received(request(*words))
            await asyncio.sleep(0.01)
        await case.send(*words)
        deadline = service.loop.time() + service.options.patience
        await case.until(lambda: sent() > most)  # nobody answers, and one of the others has ended
        assert max(one.deadline for one in (service._batches | service._reads).values()) <= deadline

    run(body, "s2", patience=0.3)


@pytest.mark.slow
def test_what_came_behind_a_command_that_was_given_up_is_told_with_it() -> None:
    async def body(case: Case) -> None:
        case.connection.data_received(request("SET", "a", "1"))
        await case.send("GET", "a")
        await case.until(lambda: case.transport.written)
        await asyncio.sleep(0.05)
        assert case.transport.written.count(b"-CLUSTERDOWN") == 2
        case.node.code.leads = "s1"
        await case.send("GET", "a")  # this one came later, and waits
        case.service.output(raft.Answered(case.node.requests[0].query, 0))
        assert case.transport.written.endswith(b"$-1\r\n")

    run(body, None, patience=0.4)


def test_after_a_watch_that_has_failed_a_transaction_does_nothing() -> None:
    async def body(case: Case) -> None:
        await case.send("WATCH", "a")
        await case.until(lambda: case.transport.written)
        case.node.code.leads = "s1"
        case.connection.data_received(request("MULTI") + request("SET", "a", "1"))
        await case.send("EXEC")
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        assert case.transport.written.endswith(b"+QUEUED\r\n*-1\r\n")
        assert b"a" not in case.service.machine.keys

    run(body, None, patience=0.05)


def test_a_read_waits_until_so_much_is_applied() -> None:
    async def body(case: Case) -> None:
        await case.send("GET", "a")
        (read,) = case.node.requests
        case.service.output(raft.Answered(read.query, 1))
        assert case.transport.written == b""
        case.service.output(raft.Applied(1, pack(Header("s2", 1, 1, 1, 1), [[b"SET", b"a", b"1"]])))
        assert case.transport.written == b"$1\r\n1\r\n"

    run(body, "s1")


def test_a_read_that_was_declined_is_asked_again() -> None:
    async def body(case: Case) -> None:
        await case.send("GET", "a")
        case.service.output(raft.Declined(case.node.requests[0].query))
        await case.until(lambda: len(case.node.requests) == 2)
        case.service.output(raft.Answered(case.node.requests[1].query, 0))
        assert case.transport.written == b"$-1\r\n"

    run(body, "s1")


def test_a_leader_reads_for_others() -> None:
    async def body(case: Case) -> None:
        id = bytes(15) + b"\x07"
        case.service.received("s3", b"Q" + id + pack_commands([[b"GET", b"a"], [b"DBSIZE"]]))
        (read,) = case.node.requests
        case.service.output(raft.Answered(read.query, 0))
        assert case.node.sent == [("s3", b"R" + id + pack_replies([None, 0]))]
        with pytest.raises(ValueError, match="a write command"):
            case.service.received("s3", b"Q" + id + pack_commands([[b"SET", b"a", b"1"]]))
        case.node.code.leads = "s2"
        case.service.received("s3", b"Q" + id + pack_commands([[b"GET", b"a"]]))
        assert case.node.sent[-1] == ("s3", b"N" + id)

    run(body, "s1")


def test_a_leader_sends_results_back_to_who_has_sent_the_batch() -> None:
    async def body(case: Case) -> None:
        batch = pack(Header("s3", 9, 4, 4, 1), [[b"INCR", b"n"]])
        case.service.received("s3", b"S" + batch)
        (submitted,) = case.node.requests
        case.service.output(raft.Applied(1, submitted.command))
        id = (9).to_bytes(8, "big") + (4).to_bytes(8, "big")
        assert case.node.sent == [("s3", b"R" + id + pack_replies([1]))]
        with pytest.raises(ValueError, match="made by s3"):
            case.service.received("s2", b"S" + batch)

    run(body, "s1")


def ask(number: int, *commands: list[bytes]) -> tuple[bytes, bytes]:
    """Return the identity of a read of another node, and the bytes that ask for it."""
    id = bytes(8) + number.to_bytes(8, "big")
    return id, b"Q" + id + pack_commands(commands)


def test_a_node_counts_the_commands_of_its_own_clients() -> None:
    def counted(case: Case, access: str) -> float | None:
        name = "accordant_kv_commands_total"
        return case.node.registry.get_sample_value(name, {"access": access})

    async def follows(case: Case) -> None:
        await case.send("SET", "a", "1")
        id = case.node.sent[0][1][1:][1:17]
        case.service.received("s2", b"R" + id + pack_replies([OK]))
        assert counted(case, "log") == 1

    async def leads(case: Case) -> None:
        case.service.received("s3", ask(7, [b"GET", b"a"])[1])
        case.service.output(raft.Answered(case.node.requests[0].query, 0))
        assert counted(case, "read") == 0
        await case.send("GET", "a")
        case.service.output(raft.Answered(case.node.requests[1].query, 0))
        assert counted(case, "read") == 1

    run(follows, "s2")
    run(leads, "s1")


def test_a_leader_sends_no_large_replies() -> None:
    async def body(case: Case) -> None:
        case.service.machine.keys.put(b"a", bytes(8 * 1024 * 1024))
        case.service.machine.index = 5
        get = [b"GET", b"a"]
        for number, commands in enumerate([[get], [[b"MGET", *[b"a"] * 100], get], []]):
            id, asked = ask(number, *commands)
            case.service.received("s3", asked)
            case.service.output(raft.Answered(case.node.requests[number].query, 4))
            assert case.node.sent.pop() == ("s3", b"I" + id + (5).to_bytes(8, "big"))
        case.node.message_limit = 1000  # a host may allow less than the service does
        batch = pack(Header("s3", 9, 4, 4, 1), [[b"SET", b"b", b"1"], get])
        case.service.received("s3", b"S" + batch)
        case.service.output(raft.Applied(6, batch))
        assert case.service.machine.keys.get(b"b") == b"1"
        assert not case.node.sent

    run(body, "s1")


def test_a_node_reads_its_own_state_when_that_is_new_enough() -> None:
    async def body(case: Case) -> None:
        await case.send("GET", "a")
        id = case.node.sent[0][1][1:17]
        case.service.received("s2", b"I" + id + (1).to_bytes(8, "big"))
        assert case.transport.written == b""
        case.service.output(raft.Applied(1, pack(Header("s3", 1, 1, 1, 1), [[b"SET", b"a", b"1"]])))
        assert case.transport.written == b"$1\r\n1\r\n"

    run(body, "s2")


def test_a_leader_that_takes_long_is_not_given_the_same_work_again() -> None:
    async def body(case: Case) -> None:
        await case.send("KEYS", "*")
        await case.until(lambda: len(case.node.sent) == 2)
        (_, first), (_, again) = case.node.sent
        assert first[17:] == pack_commands([[b"KEYS", b"*"]])
        assert (again[:17], again[17:]) == (first[:17], pack_commands([]))

    run(body, "s2")


def test_reads_of_many_clients_go_in_several_messages() -> None:
    async def body(case: Case) -> None:
        for _ in range(5):
            other = Connection(case.service.clients)
            other.connection_made(Transport())
            other.data_received(request("GET", "a" * 700_000))
        await case.until(lambda: len(case.node.sent) == 2)
        assert all(len(sent) < 1_500_000 for _, sent in case.node.sent)

    run(body, "s2")


@pytest.mark.ci
def test_a_batch_is_submitted_once_a_term() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        theirs = pack(Header("s3", 9, 4, 4, 1), [[b"INCR", b"n"]])
        case.service.received("s3", b"S" + theirs)
        case.service.received("s3", b"S" + theirs)
        await asyncio.sleep(0.15)
        assert len(case.node.requests) == 2
        # Another leader may have been there meanwhile, without it in its log.
        case.node.code.term = 3
        await case.until(lambda: len(case.node.requests) == 3)
        first, _, again = [stamp(request.command, 0) for request in case.node.requests]
        assert again == first

    run(body, "s1")


@pytest.mark.ci
def test_few_bytes_are_on_their_way_at_once() -> None:
    async def body(case: Case) -> None:
        requests = case.node.requests
        for number in range(1, 10):
            value = bytes(10 * 1024 * 1024)
            batch = pack(Header("s3", 9, number, 1, 1), [[b"SET", b"a", value]])
            case.service.received("s3", b"S" + batch)
        assert len(requests) == 6
        await case.send("INCR", "n")
        assert len(requests) == 7  # it is small
        case.service.output(raft.Applied(1, requests[0].command))
        case.service.received("s3", b"S" + batch)
        assert len(requests) == 8

    run(body, "s1")


@pytest.mark.parametrize("body", [b"", b"X", b"S", b"Sshort", b"Q1", b"R" + bytes(15), b"N1"])
def test_what_is_nothing_is_refused(body: bytes) -> None:
    async def receive(case: Case) -> None:
        with pytest.raises(ValueError, match=r"."):
            case.service.received("s2", body)

    run(receive, "s1")


def test_the_leader_proposes_an_entry_when_a_key_is_due() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1", "PX", "30")
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        await case.until(lambda: len(case.node.requests) == 2)
        assert b"a" in case.service.machine.keys
        case.service.output(raft.Applied(2, case.node.requests[1].command))
        assert b"a" not in case.service.machine.keys

    run(body, "s1")


@pytest.mark.ci
def test_without_a_majority_one_entry_is_proposed_for_a_key_that_is_due() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1", "PX", "30")
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        await asyncio.sleep(0.3)  # it is given up meanwhile
        assert len(case.node.requests) == 2

    run(body, "s1", patience=0.05)


def test_a_batch_of_an_earlier_incarnation_is_made_again() -> None:
    """The clock was set back before this process started, so its number is too small."""

    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        (first,) = case.node.requests
        later = pack(Header("s1", 2**63, 1, 1, 1), [[b"INCR", b"n"]])
        case.service.output(raft.Applied(1, later))
        case.service.output(raft.Applied(2, first.command))
        await case.until(lambda: len(case.node.requests) == 2)
        case.service.output(raft.Applied(3, case.node.requests[1].command))
        assert case.transport.written == b":2\r\n"

    run(body, "s1")


def test_nobody_can_tell_of_a_batch_before_a_later_incarnation_in_a_state_that_came() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        case.service.output(state_after(pack(Header("s1", 2**63, 1, 1, 1), [])))
        assert case.transport.written.startswith(b"-UNCERTAIN no majority")

    run(body, "s2")


@pytest.mark.ci
def test_a_write_that_waits_for_others_is_answered_when_a_key_is_due_meanwhile() -> None:
    async def body(case: Case) -> None:
        others = [Connection(case.service.clients) for _ in range(3)]
        for other in others:
            other.connection_made(Transport())
            other.data_received(request("SET", "a", "1"))
        await case.send("SET", "k", "v", "PX", "150")
        await asyncio.sleep(0.1)
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        case.node.requests.clear()
        case.transport.written = b""
        # The others may write again, so this waits for up to 0.1 s. The key is due before.
        await case.send("SET", "b", "2")
        await case.until(lambda: case.node.requests)
        case.node.code.leads = None
        await case.until(lambda: case.transport.written)

    run(body, "s1", patience=0.3, gathering=1.0)


def state_after(*bodies: bytes) -> raft.Restored:
    """Return what a node is told that is given the state after some batches."""
    machine = Machine()
    for index, body in enumerate(bodies, 1):
        machine.apply(index, body)
    return raft.Restored(machine.index, b"".join(write(machine)))


def test_a_batch_in_a_state_that_came_was_executed_and_is_not_again() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        sent = case.node.sent[0][1][1:]
        case.service.output(state_after(sent))
        assert case.transport.written.startswith(b"-UNCERTAIN it was executed")
        # Sent twice, it is in the log twice; and its result comes after all.
        said = case.transport.written
        case.service.output(raft.Applied(2, sent))
        case.service.received("s2", b"R" + sent[1:17] + pack_replies([1]))
        assert case.transport.written == said
        count = len(case.node.sent)
        await asyncio.sleep(0.1)
        assert len(case.node.sent) == count
        assert case.service.machine.keys.get(b"n") == b"1"

    run(body, "s2")


def test_a_batch_that_is_not_in_a_state_that_came_is_sent_again_and_answered() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        sent = case.node.sent[0]
        case.service.output(state_after(pack(Header("s3", 1, 1, 1, 1), [[b"SET", b"n", b"5"]])))
        assert case.transport.written == b""
        await case.until(lambda: case.node.sent.count(sent) > 1)
        case.service.output(raft.Applied(2, sent[1][1:]))
        assert case.transport.written == b":6\r\n"

    run(body, "s2")


def test_a_read_is_answered_from_a_state_that_came() -> None:
    async def body(case: Case) -> None:
        await case.send("GET", "a")
        case.service.output(raft.Answered(case.node.requests[0].query, 1))
        assert case.transport.written == b""
        case.service.output(state_after(pack(Header("s3", 1, 1, 1, 1), [[b"SET", b"a", b"5"]])))
        assert case.transport.written == b"$1\r\n5\r\n"

    run(body, "s1")


def test_a_key_of_a_state_that_came_expires() -> None:
    async def body(case: Case) -> None:
        now = case.service.clock.now()
        batch = pack(Header("s3", 1, 1, 1, now), [[b"SET", b"a", b"1", b"PX", b"20"]])
        case.service.output(state_after(batch))
        await case.until(lambda: case.node.requests)
        case.service.output(raft.Applied(2, case.node.requests[0].command))
        assert b"a" not in case.service.machine.keys

    run(body, "s1")


def applied(case: Case, entries: int) -> None:
    """Have the service apply so many entries more, each with a new key of 100 bytes."""
    first = case.service.machine.index + 1
    for index in range(first, first + entries):
        commands = [[b"SET", b"%d" % index, bytes(100)]]
        case.service.output(raft.Applied(index, pack(Header("s3", 1, index, index, 1), commands)))


def test_the_state_is_handed_over_when_the_log_has_grown() -> None:
    async def body(case: Case) -> None:
        applied(case, 8)
        await asyncio.sleep(0.02)
        assert case.node.requests == []
        applied(case, 10)
        await case.until(lambda: case.node.requests)
        (kept,) = case.node.requests
        # The log has to go on behind it.
        assert 8 < kept.index < 18
        assert read(kept.state).index == kept.index
        assert sorted(read(kept.state).keys) == sorted(b"%d" % n for n in range(1, kept.index + 1))
        # The log has to save ten times what the state is worth by now.
        applied(case, 11)
        await asyncio.sleep(0.02)
        assert case.node.requests == [kept]
        applied(case, 60)
        await case.until(lambda: len(case.node.requests) == 2)

    run(body, "s2", log_bytes=6000, log_factor=10.0)


def test_an_image_is_given_up_when_a_later_one_comes() -> None:
    async def body(case: Case) -> None:
        applied(case, 20)
        case.service.output(state_after(*[pack(Header("s3", 1, 1, 1, 1), [])] * 100))
        await asyncio.sleep(0.02)
        assert case.node.requests == []
        assert case.service.machine.index == 100

    run(body, "s2", log_bytes=6000)


def test_a_state_that_is_too_large_leaves_the_log_as_it_is() -> None:
    async def body(case: Case) -> None:
        case.node.refuses = True
        applied(case, 50)
        await asyncio.sleep(0.02)
        applied(case, 1)
        assert case.service.machine.index == 51

    run(body, "s2", log_bytes=6000)


def test_a_state_of_another_application_stops_the_node() -> None:
    async def body(case: Case) -> None:
        with pytest.raises(ImageError, match="not a snapshot of the key-value store"):
            case.service.output(raft.Restored(7, "something"))

    run(body, "s2")


@pytest.mark.parametrize("value", ["many", "-1", "²"])
def test_an_option_of_the_environment_that_makes_no_sense_is_told(
    value: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(LOG_VARIABLE, "5000")
    assert application().options.log_bytes == 5000
    monkeypatch.setenv(LOG_VARIABLE, value)
    with pytest.raises(ConfigError, match=r"ACCORDANT_KV_LOG_BYTES is .* a number of bytes"):
        application()


def test_a_mistake_in_a_reply_costs_one_client_its_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def answer(about: About, client: Client, words: Arguments) -> Reply:
        raise ValueError("a mistake")

    async def body(case: Case) -> None:
        monkeypatch.setitem(cast(dict[bytes, Local], LOCAL), b"TIME", Local(1, answer, ""))
        case.connection.data_received(request("MULTI") + request("INCR", "n") + request("TIME"))
        await case.send("EXEC")
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        assert case.service.machine.keys.get(b"n") == b"1"
        assert case.transport.closed

    run(body, "s1")


def test_a_client_that_does_not_read_is_not_executed_further() -> None:
    async def body(case: Case) -> None:
        case.connection.pause_writing()
        await case.send("SET", "a", "1")
        assert not case.node.requests
        case.connection.resume_writing()
        await case.until(lambda: case.node.requests)

    run(body, "s1")


def test_a_connection_has_one_batch_at_a_time() -> None:
    async def body(case: Case) -> None:
        await case.send("INCR", "n")
        await case.send("INCR", "n")
        await case.send("GET", "n")
        assert len(case.node.requests) == 1
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        await case.until(lambda: len(case.node.requests) == 2)
        case.service.output(raft.Applied(2, case.node.requests[1].command))
        assert case.transport.written == b":1\r\n:2\r\n$1\r\n2\r\n"

    run(body, "s1")
