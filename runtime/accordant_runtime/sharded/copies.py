"""Detaching a copy of a store, and confirming an original (services/copies/)."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from time import time

from accordant_runtime.services.connection import ServiceError, Unknown, Unreachable
from accordant_runtime.services.copies import decisions
from accordant_runtime.services.copies.connections import in_thread
from accordant_runtime.services.copies.decisions import Decision
from accordant_runtime.services.copies.operating import carry_out
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.identity import described
from accordant_runtime.sharded.checking import left_behind
from accordant_runtime.sharded.errors import Unavailable, UsageError
from accordant_runtime.sharded.layout import Layout
from accordant_runtime.sharded.links import Link
from accordant_runtime.sharded.membership import instance_at
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.urls import absolute


async def detach(
    session: Session, urls: Mapping[str, object], accept: Callable[[Sequence[str]], None]
) -> bool:
    """Make a copy independent; return False if it was. `accept` may refuse some doubts.

    The records come first. From then on the copy refuses the groups that its layout still lists.
    """
    layout = await session.read()
    places = await _places(session, urls)
    listed = {name: session.urls.public(url) for name, url in places.items()}
    links = await _links(session, places)
    with _translating():
        decision = await _decide(links, decisions.detachment)
        if decision.doubts:
            _require_other_urls(session, listed)
        accept(decision.doubts)
        await _carry_out(decision)
    for name in urls:
        session.urls.remember(name, places[name])
    changed = [name for name in listed if layout.groups[name].url != listed[name]]

    def change(layout: Layout) -> None:
        for name in changed:
            member = layout.member(name)
            member.url = listed[name]
            member.url_since = max(time(), member.url_since + 0.001)

    if changed:
        await session.update(change)
    return bool(changed or decision.records)


async def confirm(session: Session, accept: Callable[[Sequence[str]], None]) -> None:
    """Record that the directory and its groups are the originals. `accept` may refuse doubts."""
    groups = (await session.read()).groups
    try:
        links = await _links(session, {name: member.url for name, member in groups.items()})
    except UsageError as error:
        advice = filter(None, (left_behind(session, name) for name in groups))
        raise UsageError("\n".join([str(error), *advice])) from None
    with _translating():
        decision = await _decide(links, decisions.confirmation)
        accept(decision.doubts)
        await _carry_out(decision)
        await session.partners.reconsider()


async def note_move(session: Session, group: str, url: str, instance: str | None) -> None:
    """Record that an operator has named a group's new place."""
    link = session.new_link(group, url, instance)
    move = partial(decisions.move, label=link.declaration.label)
    with _translating():
        await _carry_out(await _decide([link, session.directory], move))


async def _decide(
    links: Sequence[Link], decide: Callable[[Sequence[Member]], Decision]
) -> Decision:
    return await in_thread(partial(decide, [await link.look() for link in links]))


async def _carry_out(decision: Decision) -> None:
    await in_thread(partial(carry_out, decision.members, decision))


async def _places(session: Session, urls: Mapping[str, object]) -> dict[str, str]:
    """Return the URL of each group's copy. A file in the directory's folder has come with it."""
    for name in urls:
        session.layout.member(name)
    places = {}
    for name, member in session.layout.groups.items():
        if name in urls:
            places[name] = absolute(urls[name], Path())
        elif session.urls.is_relative(member.url) or await _is_detached(session):
            places[name] = session.urls.resolved(member.url)
        else:
            raise UsageError(
                f"the directory has the group {name} at {member.url}; add {name}=URL for its copy"
            )
    return places


async def _is_detached(session: Session) -> bool:
    """Whether the directory has been detached. Raises `UsageError` if it is an original."""
    with _translating():
        return not (await _decide([session.directory], decisions.detachment)).records


def _require_other_urls(session: Session, listed: Mapping[str, str]) -> None:
    for name, url in listed.items():
        if url == session.layout.groups[name].url and not session.urls.is_relative(url):
            raise UsageError(
                f"the URL of the group {name} is that of its original. If it means a copy on this "
                "machine, write it with another name for its host"
            )


async def _links(session: Session, urls: Mapping[str, str]) -> list[Link]:
    """Return some groups, and then the directory."""
    links = []
    for name, url in urls.items():
        wanted = session.layout.member(name).instance
        link = session.new_link(name, url, wanted)
        instance = await instance_at(session, link)
        if instance is None or wanted not in (None, instance):
            raise UsageError(f"{link.shown} leads to {described(instance)}, not to {link.title}")
        links.append(link)
    return [*links, session.directory]


@contextmanager
def _translating() -> Iterator[None]:
    try:
        yield
    except (Unknown, Unreachable) as error:
        raise Unavailable(f"{error}; repeat the command") from None
    except (decisions.Refused, ServiceError) as error:
        raise UsageError(str(error)) from None
