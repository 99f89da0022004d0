"""What goes to a peer first, what waits, and what is lost."""

from collections.abc import Callable, Iterable
from typing import Any, cast

from accordant_runtime.host.config import Address
from accordant_runtime.host.monitoring.statistics import Statistics
from accordant_runtime.host.network.peer import MOST_AT_ONCE, Limits, Peer
from accordant_runtime.wire.fragments import BEGINNING, PIECE, Assembler, Large
from accordant_runtime.wire.frames import BYTES, FrameReader, frame


class Pipe:
    """A connection that keeps what is written to it, and is full after `room` writes."""

    def __init__(self, room: int = 1_000_000) -> None:
        self.transport = self
        self.room = room
        self.written: list[bytes] = []

    @property
    def paused(self) -> bool:
        return len(self.written) >= self.room

    def write(self, data: bytes) -> None:
        self.written.append(data)

    def writelines(self, parts: Iterable[bytes]) -> None:
        self.written.append(b"".join(parts))

    def is_closing(self) -> bool:
        return False

    def received(self) -> list[tuple[int, bytes]]:
        """Return kind and body of what the other side gets, in the order in which it is whole."""
        assembler, whole = Assembler(10**9), []
        for kind, body in FrameReader(10**9).feed(b"".join(self.written)):
            one = assembler.add(kind, body) if kind in (BEGINNING, PIECE) else (kind, body)
            if one is not None:
                whole.append((one[0], bytes(one[1])))
        return whole


def made(
    limits: Limits, pipe: Pipe | None = None
) -> tuple[Peer, Statistics, list[Callable[[], None]]]:
    """Return a peer, connected by `pipe` if there is one, and what it will do in later turns."""
    statistics, later = Statistics(), list[Callable[[], None]]()
    peer = Peer("a1", Address("127.0.0.1", 1), limits, statistics, later.append)
    if pipe is not None:
        peer.connect(cast(Any, pipe))
    return peer, statistics, later


def test_what_waits_for_a_peer_is_bounded_and_the_oldest_goes() -> None:
    peer, statistics, _ = made(Limits(100, 100, 10, 5))
    for letter in (b"ab", b"cd", b"ef"):
        peer.put(letter)
        peer.flush()
    assert (list(peer.queue), peer.size, statistics.dropped) == ([b"cd", b"ef"], 4, {"a1": 1})
    pipe = Pipe(0)
    peer.connect(cast(Any, pipe))
    for letter in (b"ghi", b"jkl", b"mno"):
        peer.put(letter)
        peer.flush()
    assert list(peer.queue) == [b"ghi", b"jkl", b"mno"]
    assert (peer.size, statistics.dropped, pipe.written) == (9, {"a1": 3}, [])
    pipe.room = 1
    peer.flush()
    assert pipe.written == [b"ghijklmno"]  # one write
    assert (peer.size, len(peer.queue), statistics.sent) == (0, 0, {"a1": 3})


# --- large messages ------------------------------------------------------------------------------

LIMITS = Limits(frame=102, message=10_000, waiting=1000, disconnected=0)


def large(letter: bytes, size: int) -> Large:
    return Large(20, letter * size, message=letter)


def test_small_messages_go_between_the_pieces_of_a_large_one() -> None:
    pipe = Pipe(0)
    peer, statistics, _ = made(LIMITS, pipe)
    peer.put(frame(30, b"before"))
    peer.put_large(large(b"x", 350))
    for number in range(4):
        peer.put(frame(31, b"%d" % number))
        peer.flush()
        pipe.room += 2  # the small one, and a piece
        peer.resume()
    assert [kind for data in pipe.written for kind, _ in FrameReader().feed(data)] == [
        *(30, 31, BEGINNING),
        *(31, PIECE),
        *(31, PIECE),
        *(31, PIECE),
    ]
    assert pipe.received()[-1] == (20, b"x" * 350)
    assert statistics.sent == {"a1": 5}
    pipe.room += 1
    peer.resume()
    assert (statistics.sent, list(peer.large)) == ({"a1": 6}, [])


def test_a_connection_that_takes_all_keeps_the_order() -> None:
    pipe = Pipe()
    peer, _, later = made(LIMITS, pipe)
    peer.put(frame(30, b"before"))
    peer.put_large(large(b"x", 350))
    peer.put(frame(30, b"after"))
    peer.flush()
    assert pipe.received() == [(30, b"before"), (20, b"x" * 350), (30, b"after")]
    assert later == []


def test_the_event_loop_has_its_turn_while_a_large_message_goes() -> None:
    pipe, size = Pipe(), 5 * MOST_AT_ONCE // 2
    peer, _, later = made(Limits(1002, size, size, 0), pipe)
    peer.put_large(large(b"x", size))
    turns = 1
    while later:
        assert sum(map(len, pipe.written)) < turns * MOST_AT_ONCE * 1.01
        later.pop()()
        turns += 1
    assert turns == 3
    assert pipe.received() == [(20, b"x" * size)]


def test_a_connection_that_is_free_again_does_not_make_it_go_faster() -> None:
    pipe, size = Pipe(), 9 * MOST_AT_ONCE
    peer, _, later = made(Limits(1002, size, 2 * size, 0), pipe)
    peer.put_large(large(b"x", size))
    before = len(pipe.written)
    peer.resume()
    peer.put_large(large(b"y", 2000))
    assert (len(later), len(pipe.written)) == (1, before)


def test_a_message_that_is_under_way_or_waits_is_not_needed_again() -> None:
    peer, _, _ = made(LIMITS, Pipe(1))
    assert not peer.carries(b"x")
    peer.put_large(large(b"x", 350))
    peer.put_large(large(b"y", 350))
    assert (peer.carries(b"x"), peer.carries(b"y"), peer.carries(b"z")) == (True, True, False)


def test_of_large_messages_beyond_the_bound_the_newest_waits_and_what_has_begun_stays() -> None:
    pipe = Pipe(0)
    peer, statistics, _ = made(LIMITS, pipe)
    peer.put_large(large(b"a", 2000))  # alone, it may
    peer.put_large(large(b"b", 2000))
    assert [one.message for one in peer.large] == [b"b"]
    pipe.room = 1
    peer.resume()
    peer.put_large(large(b"c", 2000))
    peer.put(frame(30, b"small"))
    peer.flush()
    assert [one.message for one in peer.large] == [b"b"]
    assert statistics.dropped == {"a1": 2}
    pipe.room = 100
    peer.resume()
    assert pipe.received() == [(30, b"small"), (20, b"b" * 2000)]
    pipe.room = 0
    for letter in (b"d", b"e", b"f", b"g"):
        peer.put_large(large(letter, 300))
    assert [one.message for one in peer.large] == [b"e", b"f", b"g"]
    assert statistics.dropped == {"a1": 3}


def test_what_was_under_way_on_a_connection_that_broke_is_lost() -> None:
    first, second = Pipe(2), Pipe()
    peer, statistics, _ = made(Limits(102, 10_000, 1000, 400), first)
    peer.put_large(large(b"a", 350))
    peer.put_large(large(b"b", 350))
    peer.disconnect()
    assert [one.message for one in peer.large] == [b"b"]
    peer.put_large(large(b"c", 350))
    assert [one.message for one in peer.large] == [b"c"]
    peer.put_large(large(b"d", 401))  # without a connection nothing waits beyond the bound
    assert list(peer.large) == []
    assert statistics.dropped == {"a1": 4}
    peer.put_large(large(b"e", 350))
    peer.connect(cast(Any, second))
    assert second.received() == [(20, b"e" * 350)]


def test_bytes_of_the_application_never_overtake_each_other() -> None:
    pipe = Pipe(1)
    peer, _, _ = made(LIMITS, pipe)
    peer.send_bytes(b"1")
    assert not peer.takes_bytes
    pipe.room = 2
    peer.put_large(large(b"x", 350))
    assert peer.takes_bytes  # what holds it up is the large message
    peer.send_bytes(b"2")
    peer.send_bytes(b"3" * 350)
    peer.send_bytes(b"")
    peer.put(frame(30, b"small"))
    pipe.room = 100
    peer.resume()
    peer.send_bytes(b"5")
    assert pipe.received() == [
        (BYTES, b"1"),
        (BYTES, b"2"),
        (30, b"small"),
        (20, b"x" * 350),
        (BYTES, b"3" * 350),
        (BYTES, b""),
        (BYTES, b"5"),
    ]
