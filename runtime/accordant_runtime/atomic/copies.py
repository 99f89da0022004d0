"""Detaching copies of the databases, and confirming originals (services/copies/)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing

from accordant_runtime.atomic.errors import UsageError
from accordant_runtime.atomic.log import DECISIONS, Log
from accordant_runtime.atomic.sites import Sites, unchecked_member
from accordant_runtime.atomic.sweeping import Sweeper
from accordant_runtime.services.copies import decisions
from accordant_runtime.services.copies.sources import Member


def detach(urls: Mapping[str, str], log_url: str, accept: Callable[[Sequence[str]], None]) -> bool:
    """Make copies independent; return False if they were. `accept` may refuse some doubts.

    The branches that were copied are finished as the copied decisions say. Then the log gets a new
    instance, so no sweeper of either system takes the other's branches for its own. That comes
    last, and an earlier step can be repeated.
    """
    with ExitStack() as stack:
        log = stack.enter_context(closing(Log(log_url, may_create=False, compares=False)))
        recorded = log.identities()
        if missing := sorted(recorded.keys() - urls.keys()):
            raise UsageError(f"the database `{missing[0]}` is not given; add {missing[0]}=URL")
        members = _members(urls, log, recorded)
        decision = decisions.detachment(members)
        if not decision.records:
            return False
        accept(decision.doubts)
        # A question can stay open for long. From here on, a connection elsewhere is refused.
        log.pin({member.label: member.sighting.incarnation for member in members})
        log.rebind({member.label: member.sighting.instance for member in members[1:]})
        sites = stack.enter_context(closing(Sites(urls, log)))
        for site in sites.values():
            Sweeper(site, log, 0, 0, None).finish_overdue()
        log.renew(decision.records[DECISIONS])
    return True


def confirm(urls: Mapping[str, str], log_url: str) -> None:
    """Record that some databases are the originals."""
    with closing(Log(log_url, may_create=False, compares=False)) as log:
        recorded = log.identities()
        members = _members(urls, log, recorded)
        for member in members[1:]:
            log.is_bound(member.label, member.sighting.instance, urls)
        log.store(decisions.confirmation(members).records[DECISIONS])


def _members(urls: Mapping[str, str], log: Log, recorded: Mapping[str, str]) -> list[Member]:
    """Return the log, and then the sites."""
    members = [log.member()]
    for name, url in urls.items():
        if name not in recorded:
            raise UsageError(f"no application has used the name `{name}`; correct it or omit it")
        member = unchecked_member(name, url, recorded[name])
        if member.is_created and member.sighting.instance in recorded.values():
            raise UsageError(f"the URL of `{name}` leads to a database with another name")
        members.append(member)
    return members
