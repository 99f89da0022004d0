"""What the short forms compute."""

from typing import Any

from tests.emit.building import loaded

m = loaded("tests/emit/specs/conveniences.accord")


def node() -> Any:
    return m.Node("a", m.Cluster(("a", "b", "c")))


def sent(effects: list[Any]) -> list[tuple[str, Any]]:
    return [(e.receiver, e.message) for e in effects if isinstance(e, m.Send)]


def test_enum_patterns_choose_the_handler_and_fields_are_assigned() -> None:
    one = node()
    assert sent(one.request(m.Tell_(m.Health.DEAD, None))) == [("b", m.Ping(1)), ("c", m.Ping(1))]
    assert one.status == m.Status(m.Health.DEAD, m.Progress(2, frozenset("a")))
    one.request(m.Tell_(m.Health.ALIVE, (m.Health.ALIVE, 5)))
    assert one.term == 0
    one.request(m.Tell_(m.Health.ALIVE, (m.Health.DEAD, 5)))
    assert one.term == 4


def test_greatest_and_least_elements() -> None:
    one = node()
    one.deliver(m.Pong(7, m.STAMP_ZERO), "b")
    *_, told = one.deliver(m.Pong(3, m.STAMP_ZERO), "c")
    assert told.output == m.Leader("b", newest=7, oldest=3)
    assert one.request(m.Elect(m.STAMP_ZERO)) is None


def test_a_reset_map_stays_empty_after_a_restart() -> None:
    one = node()
    steps = [one.deliver(m.Pong(7, m.STAMP_ZERO), "b"), one.request(m.Reset())]
    assert (one.matched, one.heard) == ({}, {})
    again = m.Node("a", one.cluster, [write for step in steps for write in step[0].writes])
    assert not any(again.matched.values())
    assert not any(again.heard.values())
