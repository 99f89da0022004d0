"""How databases are judged on a machine with another name. No address here is ever contacted."""

import pytest
from accordant_runtime.services.copies.partners import Mixed, Partners
from accordant_runtime.services.copies.records import (
    Address,
    Entry,
    Record,
    Sighting,
    machine_of,
    parse_record,
    this_machine,
)
from accordant_runtime.services.copies.rule import Found, Standing
from accordant_runtime.services.copies.sources import Member, View
from accordant_runtime.services.copies.standing import Survey
from msgspec.structs import replace


class Unreachable:
    """A source that gets into no other database. It has the `misses` by host, or else silence."""

    def __init__(self, address, misses=()):
        self.address = address
        self.misses = dict(misses)

    def look(self):
        return Found.SILENT

    def look_at(self, address, others):
        return self.misses.get(address.host, Found.SILENT)

    def amend(self, own, change):
        pass

    def names(self, address):
        return bool(address.port) and address.reads_like(self.address)


def file():
    return Sighting("sqlite", "f", "1", "/srv", (Address("/srv/one.db", machine=this_machine()),))


def server(host, listens, port=5432):
    address = Address(host, port, machine=machine_of(host))
    endpoint = Address(listens, port, machine=machine_of(listens))
    return Sighting("postgresql", "p", "1", f"{host}:{port}", (address,), endpoint, port, "l", 1)


def local(port=5432):
    return server("localhost", "127.0.0.1", port)


def changed(sighting, **fields):
    return replace(sighting, incarnation="2", **fields)


def on_old_machine(sighting):
    def old(address):
        return replace(address, machine="old") if address and address.machine else address

    return replace(sighting, addresses=(old(sighting.address),), endpoint=old(sighting.endpoint))


REMOTE = server("db.example", "192.0.2.1")
SHORT = server("db", "192.0.2.1")
SHORT_MOVED = changed(server("db", "192.0.2.2"))
SIDECAR = server("localhost", "192.0.2.3")
SIDECAR_FAILED_OVER = changed(server("localhost", "192.0.2.4"), timeline=2)

CASES = {
    "a file beside a server with a short name": ([file(), SHORT], [changed(file()), SHORT], True),
    "and that has restarted": ([file(), SHORT], [changed(file()), SHORT_MOVED], True),
    "a file beside a tunnel": ([file(), local()], [changed(file()), local()], True),
    "a recovered clone": ([local(), REMOTE], [changed(local(), timeline=2), REMOTE], True),
    "all have moved": ([file(), local()], [changed(file()), changed(local())], False),
    "a renamed host": ([local(), file()], [changed(local()), file()], False),
    "new containers": ([SHORT, local()], [SHORT_MOVED, local()], False),
    "a failover behind a local pooler": ([SIDECAR, REMOTE], [SIDECAR_FAILED_OVER, REMOTE], False),
}


@pytest.mark.parametrize("case", CASES)
def test_a_local_address_vouches_for_no_copy_beside_a_shared_server(case):
    before, now, is_doubted = CASES[case]
    labels = ["hub", "group"]
    entries = zip(labels, map(on_old_machine, before), strict=True)
    record = Record({label: Entry(one) for label, one in entries})
    partners = Partners()
    for label, one in zip(labels, now, strict=True):
        source = Unreachable(one.address)
        partners.admit(Member(label, label, source, View(one, record), is_hub=label == "hub"))
    assert list(partners.doubts) == (["hub"] if is_doubted else [])
    if is_doubted:
        news = partners.take_news("group") or Record()
        assert record.updated(news).entries["hub"] == record.entries["hub"]


def test_a_restarted_container_with_a_new_name_needs_no_step_for_a_server_that_comes_late():
    """Each process reads what the one before has stored, and meets one more site."""
    before = {"hub": local(), "east": local(), "west": local(5433)}
    record = Record({label: Entry(on_old_machine(one)) for label, one in before.items()})
    for site in "east", "west":
        partners = Partners()
        for label in "hub", site:
            now = changed(before[label])
            is_hub = label == "hub"
            view = View(now, record if is_hub else Record())
            source = Unreachable(now.address)
            partners.admit(Member(label, label, source, view, is_hub, keeps_record=is_hub))
        assert not partners.doubts
        record = parse_record(record.updated(partners.take_news("hub")).text)
    assert record.text.count('"is_presumed":true') == 3
    assert not any(entry.original.address.is_foreign for entry in record.entries.values())


def test_a_dump_is_refused_beside_a_site_that_may_have_moved_to_its_server():
    elsewhere = changed(server("other.example", "192.0.2.2"))
    record = Record({"hub": Entry(REMOTE), "east": Entry(REMOTE)})
    source = Unreachable(elsewhere.address)
    partners = Partners()
    partners.admit(
        Member("hub", "hub", source, View(replace(elsewhere, lineage="d"), record), True)
    )
    site = Member("east", "east", source, View(elsewhere, Record()), False, keeps_record=False)
    with pytest.raises(Mixed, match="east may be an original"):
        partners.admit(site)


def test_local_clones_do_not_record_themselves_before_they_meet_a_remote_site():
    before = {"hub": on_old_machine(local()), "east": on_old_machine(local()), "west": REMOTE}
    record = Record({label: Entry(one) for label, one in before.items()})
    clone = changed(local())
    source = Unreachable(clone.address)
    partners = Partners()
    partners.admit(Member("hub", "hub", source, View(clone, record), is_hub=True))
    partners.admit(Member("east", "east", source, View(clone, Record()), False, keeps_record=False))
    assert partners.take_news("hub") is None


@pytest.mark.parametrize("miss", [Found.SILENT, Found.LOCKED])
@pytest.mark.parametrize("is_pooled", [True, False])
def test_a_closed_endpoint_shows_a_failover_only_behind_a_pooler(miss, is_pooled):
    own = changed(server("other.example", "192.0.2.2"), timeline=2)
    source = Unreachable(own.address, {"db.example": miss, "192.0.2.1": Found.DOWN})
    member = Member("hub", "hub", source, View(own, Record()), is_hub=True)
    finding = Survey([member], (), {}).compare(member, Entry(replace(REMOTE, is_pooled=is_pooled)))
    assert finding.standing is (Standing.SUCCESSOR if is_pooled else Standing.UNCLEAR)
