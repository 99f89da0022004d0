"""Trace validation for clusters whose members change.

The model has every node from the start: one that joins had not started yet, and one that leaves is
silent from then on. So a recording is checked on the union of all members. A node broadcasts only
to the members that it knows; to the model, its messages to the others were sent and lost.
"""

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypeGuard

from accordant_runtime.codec import Json
from accordant_runtime.contract import NodeId


def all_members(files: Iterable[Path]) -> dict[str, list[NodeId]]:
    """Return the nodes of each role that any trace lists, those of the earliest start first.

    Malformed records are skipped here; the reader reports them with their lines.
    """
    lists: list[tuple[float, dict[str, list[NodeId]]]] = []
    for path in files:
        with suppress(OSError), path.open("rb") as file:
            for line in file:
                if b'"begin"' in line or b'"members"' in line:
                    with suppress(ValueError, RecursionError):
                        match json.loads(line):
                            case {"begin": {"cluster": roles} as begin} if is_roster(roles):
                                time = begin.get("time")
                                lists.append((time if isinstance(time, int) else 0, roles))
                            case {"members": roles} if is_roster(roles):
                                lists.append((float("inf"), roles))
    found: dict[str, dict[NodeId, None]] = {}
    for _, roles in sorted(lists, key=lambda pair: pair[0]):
        for role, ids in roles.items():
            found.setdefault(role, {}).update(dict.fromkeys(ids))
    return {role: list(ids) for role, ids in found.items()}


def is_roster(data: Json) -> TypeGuard[dict[str, list[NodeId]]]:
    """Whether JSON data is a list of node names for each role."""
    return isinstance(data, dict) and all(
        isinstance(ids, list) and all(isinstance(id, str) for id in ids) for ids in data.values()
    )


def skipped(done: Sequence[Json], recorded: Sequence[Json], unknown: frozenset[NodeId]) -> set[int]:
    """Return the positions in `done` of sends to `unknown` nodes that were not recorded."""
    return {
        index
        for index, effect in enumerate(done)
        if effect.get("to") in unknown and effect not in recorded
    }


def by_receiver(effects: Iterable[Json]) -> list[Json]:
    """Return effects in an order that does not depend on the order of the members."""
    return sorted(effects, key=lambda e: str(e.get("to", "")) if isinstance(e, dict) else "")
