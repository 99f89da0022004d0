"""The store's commands for copies, and the question that others ask if the origin is unclear."""

from argparse import Namespace
from collections.abc import Sequence

from accordant_runtime.services.copies.decisions import Refused, require_acceptance
from accordant_runtime.sharded import copies
from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.errors import UsageError


async def detach(store: FolderStore, order: Namespace) -> bool:
    """Run `detach`; return whether anything has changed."""
    urls = {}
    for position, argument in enumerate(order.groups, 1):
        name, equals, url = argument.partition("=")
        if not equals or ":" in name or name in urls:
            raise UsageError(f"write argument {position} as GROUP=URL, and give each group once")
        urls[name] = url
    has_changed = await copies.detach(store.session, urls, lambda doubts: _ask(doubts, order))
    store.save()
    return has_changed


async def confirm(store: FolderStore, order: Namespace) -> None:
    """Run `confirm`."""
    await copies.confirm(store.session, lambda doubts: _ask(doubts, order))


def accept_doubts(store: FolderStore, order: Namespace) -> None:
    """Have the operator accept what is unclear so far, for the rest of the command."""
    _ask(list(store.session.doubts().values()), order)
    store.session.accepted_doubts |= store.session.doubts().keys()


def _ask(doubts: Sequence[str], order: Namespace) -> None:
    try:
        require_acceptance(doubts, f"run `{order.command}`", is_accepted=order.accept_unclear)
    except Refused as error:
        raise UsageError(str(error)) from None
