"""Detaching copies of the databases, and confirming originals (services/copies/).

A site has no table of ours. Its physical clone has its identity, but its dump has a new one, like
any unrelated database. Such a member `is_created`.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing

from msgspec.structs import replace

from accordant_runtime.atomic.errors import UsageError
from accordant_runtime.atomic.log import DECISIONS, Log
from accordant_runtime.atomic.sites import Sites, unchecked_member
from accordant_runtime.atomic.sweeping import Sweeper
from accordant_runtime.services.copies import decisions
from accordant_runtime.services.copies.assessment import Assessment
from accordant_runtime.services.copies.records import Entry, Origin, Record
from accordant_runtime.services.copies.rule import Standing
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.copies.standing import Survey

type Accept = Callable[[Sequence[str]], None]
"""Raises `Refused` unless the operator accepts some doubts."""


def detach(urls: Mapping[str, str], log_url: str, accept: Accept) -> bool:
    """Make copies independent; return False if they were.

    The branches that were copied are finished as the copied decisions say. Then the log gets a new
    instance, so no sweeper of either system takes the other's branches for its own. That comes
    last, and an earlier step can be repeated.
    """
    with closing(Log(log_url, may_create=False, compares=False)) as log:
        recorded = log.identities()
        if missing := sorted(recorded.keys() - urls.keys()):
            raise UsageError(f"the database `{missing[0]}` is not given; add {missing[0]}=URL")
        hub = log.member()
        sites = _sites(urls, recorded)
        members = [hub, *sites]
        if any(site.is_created for site in sites) and _is_detached(hub):
            _correct(log, hub, sites, accept)
            return True
        _require_own_names(sites, recorded)
        decision = decisions.detachment(members)
        if not decision.records:
            return False
        accept([*decision.doubts, *_unmatched(hub, sites, recorded)])
        _pin(log, members)
        _finish_branches(log, {one.label: urls[one.label] for one in sites if not one.is_created})
        origin = _origin(hub, sites, recorded, log.clock())
        log.renew(replace(decision.records[DECISIONS], origin=origin), _identities(sites))
    return True


def confirm(urls: Mapping[str, str], log_url: str, accept: Accept) -> None:
    """Record that some databases are the originals, even if they have moved by a dump."""
    with closing(Log(log_url, may_create=False, compares=False)) as log:
        recorded = log.identities()
        hub = log.member()
        sites = _sites(urls, recorded)
        _require_own_names(sites, recorded)
        decision = decisions.confirmation([hub, *sites])
        accept([*decision.doubts, *_unmatched(hub, sites, recorded)])
        _pin(log, decision.members)
        log.store(decision.records[DECISIONS], _identities(sites))


def _sites(urls: Mapping[str, str], recorded: Mapping[str, str]) -> list[Member]:
    sites: list[Member] = []
    for name, url in urls.items():
        if name not in recorded:
            raise UsageError(f"no application has used the name `{name}`; correct it or omit it")
        site = unchecked_member(name, url, recorded[name])
        for other in sites:
            is_same = other.sighting.incarnation == site.sighting.incarnation
            if is_same and recorded[other.label] != recorded[name]:
                raise UsageError(f"the URLs of `{other.label}` and `{name}` lead to one database")
        sites.append(site)
    return sites


def _require_own_names(sites: Sequence[Member], recorded: Mapping[str, str]) -> None:
    for site in sites:
        if site.is_created and site.sighting.instance in recorded.values():
            raise UsageError(f"the URL of `{site.label}` leads to a database with another name")


def _identities(sites: Sequence[Member]) -> dict[str, str]:
    return {site.label: site.sighting.instance for site in sites}


def _pin(log: Log, members: Sequence[Member]) -> None:
    """A question can stay open for long. From here on, a connection elsewhere is refused."""
    log.pin({member.label: member.sighting.incarnation for member in members})


def _finish_branches(log: Log, urls: Mapping[str, str]) -> None:
    if urls:
        with closing(Sites(urls, log)) as sites:
            for site in sites.values():
                Sweeper(site, log, 0, 0, None).finish_overdue()


def _unmatched(hub: Member, sites: Sequence[Member], recorded: Mapping[str, str]) -> list[str]:
    """Return a doubt for each dump that nothing links to the original of its name.

    The link is that both have the decisions, or a database name that no other original has.
    """
    record = hub.view.record
    originals = {name: one.original for name, one in record.entries.items() if one.original}
    log = originals.pop(DECISIONS, None)
    doubts = []
    for site in (one for one in sites if one.is_created):
        own = site.sighting
        has_log = own.instance == hub.sighting.lineage
        had_log = log is not None and log.lineage == recorded[site.label]
        alike = [n for n, one in originals.items() if one.address.database == own.address.database]
        if not (has_log if had_log else alike == [site.label]):
            original = originals.get(site.label)
            where = f", which was at {original.address}" if original else ""
            doubts.append(f"{own.address} cannot be shown to be a copy of `{site.label}`{where}")
    return doubts


def _origin(hub: Member, sites: Sequence[Member], recorded: Mapping[str, str], now: int) -> Origin:
    """Return the sites' originals, and those of any system that the originals were copied from."""
    record = hub.view.record
    earlier = record.origin or Origin(now, ())
    ours = {site.sighting.incarnation for site in sites}
    entries = [site.entry_in(record) for site in sites]
    seen = [entry.original for entry in entries if entry.original]
    left = tuple(one for one in (*earlier.sightings, *seen) if one.incarnation not in ours)
    instances = {*earlier.instances, *recorded.values(), *(one.instance for one in left)}
    return Origin(now, tuple(sorted(instances)), left)


def _is_detached(hub: Member) -> bool:
    """Whether these very decisions have been detached, and not only their original."""
    record = hub.view.record
    finding = Survey([hub], (), {}).compare(hub, hub.entry_in(record))
    return record.system != "" and finding.standing is Standing.ORIGINAL


def _correct(log: Log, hub: Member, sites: Sequence[Member], accept: Accept) -> None:
    """Replace dumps that were given by mistake. Once the system is in use, they are originals."""
    members = [hub, *sites]
    record = hub.view.record
    if mixture := Assessment(members).former_original():
        raise UsageError(f"{mixture}. Give the URLs of only copies")
    others = [site for site in sites if site.is_created]

    def require_unused() -> None:
        if record.origin is None or not log.is_unused_since(record.origin.time):
            raise UsageError(
                f"{hub.title} at {hub.sighting.address} was detached with another database for "
                f"`{others[0].label}`, and has been used since, so it is an original. Give the "
                "URLs of only copies"
            )

    require_unused()
    accept([f"`{one.label}` was detached with another database before" for one in others])
    _pin(log, members)
    require_unused()
    news = Record({one.label: Entry(one.sighting) for one in others}, record.system)
    log.store(record.updated(news), _identities(others))
