"""The earlier place of `accordant_runtime.sharded.placement`."""

from accordant_runtime.sharded.placement import PAGES, SLOTS, moves, slot_and_page

__all__ = ["PAGES", "SLOTS", "moves", "slot_and_page"]
