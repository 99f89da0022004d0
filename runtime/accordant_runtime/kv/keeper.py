"""`replicated.log.compaction` with the store's snapshot format."""

from __future__ import annotations

from typing import Any

from accordant_runtime.kv import snapshots
from accordant_runtime.kv.machine import Machine
from accordant_runtime.replicated.log import compaction
from accordant_runtime.replicated.log.compaction import ENTRY_BYTES as ENTRY_BYTES


class Keeper(compaction.Compactor[Machine]):
    """Takes the arguments of its base class, except `snapshots`."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **{"snapshots": snapshots, **named})
