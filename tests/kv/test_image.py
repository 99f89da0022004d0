"""A machine that goes on from its image is the machine that it was, whatever changed meanwhile."""

from itertools import islice

import pytest
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.snapshot_format import FORMAT, ImageError, read, write
from accordant_runtime.replicated.log.batch import Header, pack
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.kv.engine import Engine, request
from tests.kv.programs import Line, programs

PASSING = st.lists(st.sampled_from([0, 1, 1_000_000, 200_000_000]), min_size=1, max_size=4)
"""Milliseconds from one line of a program to the next; after some, keys have expired."""


def image(machine: Machine) -> bytes:
    return b"".join(write(machine))


def run(engine: Engine, program: list[Line], passing: list[int]) -> list[bytes]:
    while len(engine.sessions) < 2:
        engine.connect()
    replies = []
    for number, (client, pipeline) in enumerate(program):
        engine.now += passing[number % len(passing)]
        replies.append(engine.sessions[client].send(b"".join(request(*line) for line in pipeline)))
    return replies


@pytest.mark.slow
@settings(deadline=None)
@given(programs, programs, programs, PASSING, st.integers(0, 2))
def test_a_restored_machine_answers_as_the_one_that_went_on(
    before: list[Line], during: list[Line], after: list[Line], passing: list[int], taken: int
) -> None:
    one, other = Engine(), Engine()
    assert run(one, before, passing) == run(other, before, passing)
    # Part of the image is written before the program goes on, and the rest when it has changed.
    pieces = write(other.machine)
    begun = list(islice(pieces, taken))
    run(other, during, passing)
    other.machine = read(b"".join([*begun, *pieces]))
    assert image(other.machine) == image(one.machine)
    assert other.machine.index == one.machine.index
    # The clients are as they were, with the keys that they watch.
    third = Engine()
    run(third, before, passing)
    third.machine = other.machine
    assert run(third, after, passing) == run(one, after, passing)
    assert image(third.machine) == image(one.machine)


def test_what_changes_between_the_pieces_is_not_in_the_image() -> None:
    machine = Machine()
    keys = machine.keys
    names = [b"%d" % number for number in range(500)]
    for name in names:
        keys.put(name, b"old")
        keys.expire(name, 1000)
    same = image(machine)
    pieces = write(machine)
    begun = list(islice(pieces, 3))
    for number, name in enumerate(names):
        match number % 5:
            case 0:
                keys.put(name, b"new")
            case 1:
                keys.delete(name)
            case 2:
                keys.persist(name)
            case 3:
                keys.expire(name, 2000)
        keys.put(b"new %d" % number, b"")
    for name in names[::10]:
        keys.delete(name)
        keys.put(name, b"newer")
    assert b"".join([*begun, *pieces]) == same
    assert image(machine) != same


@pytest.mark.slow
@given(
    st.lists(
        st.tuples(
            st.sampled_from("ab"),
            st.integers(1, 3),
            st.integers(1, 4),
            st.integers(1, 4),
        ),
        max_size=40,
    ),
    st.integers(0, 40),
)
def test_what_was_applied_once_is_not_applied_again(
    batches: list[tuple[str, int, int, int]], middle: int
) -> None:
    one, other = Machine(), Machine()
    for index, (node, incarnation, number, floor) in enumerate(batches, 1):
        if index == middle:
            other = read(image(other))
        body = pack(Header(node, incarnation, number, floor, index), [[b"INCR", b"n"]])
        assert one.apply(index, body) == other.apply(index, body)
    assert image(one) == image(other)


@pytest.mark.slow
@given(st.data())
def test_a_damaged_image_is_refused(data: st.DataObject) -> None:
    machine = Machine()
    machine.apply(1, pack(Header("s1", 1, 1, 1, 1), [[b"SET", b"a", b"1"], [b"SET", b"b", b"2"]]))
    whole = image(machine)
    place = data.draw(st.integers(0, len(whole) - 1))
    byte = data.draw(st.integers(0, 255).filter(lambda byte: byte != whole[place]))
    with pytest.raises(ImageError, match="cannot be used"):
        read(whole[:place] + bytes([byte]) + whole[place + 1 :])
    with pytest.raises(ImageError, match="cannot be used"):
        read(whole[:place])


@pytest.mark.parametrize("state", [None, 7, "text", b"", b"SQLite format 3\0", (b"a",)])
def test_what_is_of_another_application_is_refused(state: object) -> None:
    with pytest.raises(ImageError, match="not a snapshot of the key-value store"):
        read(state)


def test_an_image_of_a_later_version_is_refused() -> None:
    whole = image(Machine())
    later = whole.replace(bytes([FORMAT]), bytes([FORMAT + 2]), 1)
    with pytest.raises(ImageError, match=r"format 4; this version supports only 2 and 3"):
        read(later)
