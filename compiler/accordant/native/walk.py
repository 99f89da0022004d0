"""The tables of an instance by which the random walks of walk.h choose their steps."""

import ctypes
from array import array
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import product

from accordant.model.system import Action, Crashed, Model, Received, Recovered, Requested, Started
from accordant.model.term import Symbol, symbols_of
from accordant.native.layout import Layout


class Instance(ctypes.Structure):
    """The tables for the functions of some `actions`, which are given by their numbers.

    `groups`: sets of bits that are frozen together. `code`: addresses for `call` in roam.c.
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
    ) -> None:
        model, cells = layout.model, sorted(layout.cells.values(), key=lambda one: one.start)
        uses = [_uses(model, action) for action in model.actions]
        # The zone is one more symbol, after the others, and all actions read it.
        ends = array("I", (*(one.start + one.width * one.count for one in cells), 2**32 - 1))
        table = bytes(one.symbol in uses[number] for one in cells for number in actions)
        self.words, self.functions, self.groups = layout.words, len(actions), len(groups)
        self.ends, self.uses = ends.tobytes(), table + bytes([True] * len(actions))
        self.rarity = bytes(_rarity(model, model.actions[number]) for number in actions)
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
    operations = {("", f"{site.service}.{site.operation}") for site in layout.model.calls}
    return (layout.mask([s]) for s in layout.cells if (s.holder, s.declared) in operations)


def _rarity(model: Model, action: Action) -> int:
    """Return 0 for a step that continues something, 1 for one that begins it, and 2 for a fault."""
    trigger = action.trigger
    if isinstance(trigger, Requested):
        if any(trigger.request in (site.runs, site.answered) for site in model.calls):
            return 0
        return 1 + any(trigger.request in (site.unknown, site.delayed) for site in model.calls)
    if isinstance(trigger, Received | Started | Recovered):
        return 0
    return 1 + isinstance(trigger, Crashed)


def _uses(model: Model, action: Action) -> frozenset[Symbol]:
    """Return the symbols that decide whether an action has a step that changes the state."""
    terms = (action.guard, *(c.formula for c in action.contents))
    return action.changed.union(*map(symbols_of, (*terms, *(u.value for u in action.updates))))
