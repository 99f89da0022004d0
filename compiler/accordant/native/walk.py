"""The tables of an instance by which the random walks of walk.h choose their steps."""

from __future__ import annotations

import ctypes
from array import array
from collections import defaultdict
from collections.abc import Collection, Container, Iterator, Sequence
from itertools import product

from accordant.model.calls import CallSite
from accordant.model.system import Action, Crashed, Model, Received, Recovered, Requested, Started
from accordant.model.term import Symbol, symbols_of
from accordant.native.layout import Layout

_READS, _RECEIVES = 1, 2
"""Flags of a symbol: an action's steps depend on it; it holds the action's messages."""

_FAULT = 2
_NEVER = 3
_HELD = 4
"""The rarity of a fault, of a step that novelty.h leaves out, and of one that it mostly does."""


class Instance(ctypes.Structure):
    """The tables for the functions of some `actions`, which are given by their numbers.

    `groups`: sets of bits that are frozen together. `code`: addresses for `call` in roam.c.
    `omitted`: actions that are never taken. `hoarded`: calls that are delayed as readily as they
    run, and that seldom land.
    """

    _fields_ = (
        *((name, ctypes.c_uint32) for name in ("words", "functions", "groups")),
        *((name, ctypes.c_char_p) for name in ("ends", "uses", "rarity", "group", "code")),
    )

    def __init__(
        self,
        layout: Layout,
        actions: Sequence[int],
        groups: Sequence[int] = (),
        code: bytes = b"",
        omitted: Container[int] = (),
        hoarded: Collection[CallSite] = (),
    ) -> None:
        model, cells = layout.model, sorted(layout.cells.values(), key=lambda one: one.start)
        uses = [_uses(model, action, hoarded) for action in model.actions]
        # The zone is one more symbol, after the others, and all actions read it.
        ends = array("I", (*(one.start + one.width * one.count for one in cells), 2**32 - 1))
        table = bytes(uses[number].get(one.symbol, 0) for one in cells for number in actions)
        self.words, self.functions, self.groups = layout.words, len(actions), len(groups)
        self.ends, self.uses = ends.tobytes(), table + bytes([_READS] * len(actions))
        self.rarity = bytes(
            _NEVER if number in omitted else _rarity(model, model.actions[number], hoarded)
            for number in actions
        )
        self.group = b"".join(bits.to_bytes(layout.words * 8, "little") for bits in groups)
        self.code = code


def task_bits(layout: Layout) -> Iterator[int]:
    """Yield the bits that say how far each task is."""
    for task in layout.model.tasks:
        names = {(task.role, task.variables[0]), *(("", name) for name in task.mailbox[:1])}
        found: defaultdict[tuple[int, ...], int] = defaultdict(int)
        for one in (c for s, c in layout.cells.items() if (s.holder, s.declared) in names):
            for row in product(*map(range, one.sizes)):
                found[row] |= (1 << one.width) - 1 << one.bit(row)
        yield from found.values()


def delayed_call_bits(layout: Layout) -> Iterator[int]:
    """Yield the bits of each set of delayed calls."""
    return (layout.mask([symbol]) for symbol in delayed_calls(layout))


def delayed_calls(layout: Layout) -> Iterator[Symbol]:
    """Yield the symbols that hold the delayed calls of an operation."""
    operations = {("", f"{site.service}.{site.operation}") for site in layout.model.calls}
    return (symbol for symbol in layout.cells if (symbol.holder, symbol.declared) in operations)


def faults(model: Model) -> set[int]:
    """Return the numbers of the actions that crash a node, delay a call or lose its answer."""
    return {n for n, action in enumerate(model.actions) if _rarity(model, action) == _FAULT}


def _rarity(model: Model, action: Action, hoarded: Collection[CallSite] = ()) -> int:
    """Return 0 for a step that continues something, 1 for one that begins it, and 2 for a fault."""
    trigger = action.trigger
    if isinstance(trigger, Requested):
        if any(trigger.request in (site.runs, site.answered) for site in model.calls):
            return 0
        if any(trigger.request == site.delayed for site in hoarded):
            return 0
        if any(trigger.request == site.lands for site in hoarded):
            return _HELD
        return 1 + any(trigger.request in (site.unknown, site.delayed) for site in model.calls)
    if isinstance(trigger, Received | Started | Recovered):
        return 0
    return 1 + isinstance(trigger, Crashed)


def _uses(model: Model, action: Action, hoarded: Collection[CallSite]) -> dict[Symbol, int]:
    """Return the symbols that decide whether an action has a step that changes the state."""
    terms = (action.guard, *(c.formula for c in action.contents))
    read = action.changed.union(*map(symbols_of, (*terms, *(u.value for u in action.updates))))
    # Such a step is like a reply.
    resumes = isinstance(action.trigger, Requested) and not _rarity(model, action, hoarded)
    messages = (s for s in symbols_of(action.guard) if resumes or s.kind in ("sent", "pending"))
    return dict.fromkeys(read, _READS) | dict.fromkeys(messages, _READS | _RECEIVES)
