"""Which slot a name is in, and which group should have each slot."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from hashlib import sha256
from itertools import product
from typing import Final

SLOTS: Final = 256
PAGES: Final = 32
"""The pages of a slot. A move copies one at a time. Stored keys depend on this number."""


def _hash(text: str) -> int:
    return int.from_bytes(sha256(text.encode()).digest()[:8])


def slot_and_page(name: str, slots: int) -> tuple[int, int]:
    """Return where a name is, among so many slots."""
    return divmod(_hash(name) % (slots * PAGES), PAGES)


def moves(
    owners: Mapping[int, str | None],
    groups: Sequence[str],
    barred: Collection[tuple[int, str | None]] = (),
) -> dict[int, str]:
    """Return the slots that must move so that `groups` have equal shares, each with its target.

    This is consistent hashing of the rendezvous kind, with bounded loads. A hash ranks all pairs of
    a slot and a group. In that order, a group below its share takes a slot from an owner above its
    share. So a new n-th group gets 1/n of the slots, and none moves between the others. Without the
    bounds, that would be true only on average.

    No slot goes to a group for which it is `barred`, even if the shares then stay unequal.
    """
    load = Counter(owners.values())
    each, extra = divmod(len(owners), len(groups))
    share = Counter[str | None]()
    for position, group in enumerate(sorted(groups, key=lambda group: -load[group])):
        share[group] = each + 1 if position < extra else each
    takers = [group for group in groups if load[group] < share[group]]
    chosen: dict[int, str] = {}
    for slot, group in sorted(product(owners, takers), key=lambda pair: _hash(repr(pair))):
        owner = owners[slot]
        if slot in chosen or (slot, group) in barred:
            continue
        if load[group] < share[group] and load[owner] > share[owner]:
            chosen[slot] = group
            load[owner] -= 1
            load[group] += 1
    for slot in sorted(owners.keys() - chosen.keys()):
        if owners[slot] not in groups:
            allowed = [group for group in groups if (slot, group) not in barred]
            if allowed:
                chosen[slot] = min(allowed, key=load.__getitem__)
                load[chosen[slot]] += 1
    return chosen
