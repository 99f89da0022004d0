"""Pairs of versions of small protocols, and their modules."""

from pathlib import Path
from typing import Literal

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant.pipeline.upgrades.records import previous

from tests.upgrade.verified import edited as changed

ORDERS = """\
protocol Orders

opaque Order
request Place(order: Order)
output Shipped(order: Order)
output Done(order: Order)
message Ship(order: Order)
message Confirm(order: Order)

role Shop:
    durable outbox: set Order
    durable done: set Order
    timer resend after 100 to 200

    on request Place(order) when order not in outbox and order not in done:
        outbox += order
        send Ship(order) to Warehouse
        arm resend
    on timeout resend when outbox != {}:
        for order in outbox:
            send Ship(order) to Warehouse
        arm resend
    on Confirm(order) when order in outbox:
        outbox -= order
        done += order
        output Done(order)
    on recover: arm resend

role Warehouse single:
    durable handled: set Order

    on Ship(order):
        if order not in handled:
            handled += order
            output Shipped(order)
        reply Confirm(order)

safety nothing_is_lost: forall s: Shop, o: Order: o in s.done implies output Shipped(o)
"""

# A renamed variable, a new one, a field whose default is not its type's, and a new message.
ORDERS_2 = changed(
    ORDERS.replace("done", "finished"),
    ("message Ship(order: Order)", "message Ship(order: Order, urgent: bool = true)\nmessage Hi"),
    ("    send Ship(order) to Warehouse\n        arm resend\n    on timeout",
     "    send Ship(order, false) to Warehouse\n        send Hi to Warehouse\n"
     "        arm resend\n    on timeout"),
    ("    on recover: arm resend\n",
     "    on recover: arm resend\n    on upgrade: finished := old(done)\n"
     "    on rollback: done := old(finished)\n"),
    ("    on Ship(order):\n",
     "    durable rushed: set Order\n    greeted: bool\n    on Hi: greeted := true\n"
     "    on Ship(order, urgent):\n        if urgent: rushed += order\n"),
)  # fmt: skip


def on_fifo(text: str) -> str:
    return changed(text, ("opaque Order\n", "opaque Order\nnetwork fifo\n"))


ELECTION = """\
protocol Election

quorum Majority of Voter: 2 * size > total
request Stand
output Elected
message Ask
message Vote

role Voter:
    durable voted: option Candidate
    on Ask from c when voted is none:
        voted := some c
        reply Vote

role Candidate:
    votes: set Voter
    on request Stand: broadcast Ask to Voter
    on Vote from v:
        votes += v
        if votes includes Majority: output Elected

safety one_leader: forall a, b: Candidate: output Elected at a and output Elected at b implies a = b
"""

FORGETFUL = ELECTION.replace("voted", "choice")
ELECTION_2 = changed(FORGETFUL, ("    on Ask", "    on upgrade: choice := old(voted)\n    on Ask"))

SHAPES = """\
protocol Shapes

opaque Key
ordered Epoch
enum Level: Low, High
record Entry(key: Key, level: Level)
union Change:
    Put(entry: Entry)
    Clear
request Write(key: Key, level: Level)
request Wipe
output Applied(count: int)
ask wanted(key: Key): bool
message Copy(change: Change, epoch: Epoch)

role Store:
    const strict: bool
    durable epoch: Epoch
    durable log: list Change
    durable levels: map Key to option Level
    durable writers: map Key to set Store
    durable count: int = 1
    timer expire(key: Key) after 20 to 40

    on request Write(key, level):
        pick fresh in Epoch where fresh > epoch
        epoch := fresh
        broadcast Copy(Put(Entry(key, level)), fresh) to Store
        arm expire(key)
    on request Wipe when not strict: broadcast Copy(Clear, epoch) to Store
    on timeout expire(key):
        let still = ask wanted(key)
        if not still: levels[key] := some Low
    on Copy(change, _) from peer when len(log) < 5:
        log := log + [change]
        count += 1
        if change is Put(entry):
            levels[entry.key] := some entry.level
            writers[entry.key] += peer
        output Applied(count)

safety counted: forall s: Store: s.count > 0
"""

# Types gain fields and members, an initial value changes, and a variable changes its type.
SHAPES_2 = changed(
    SHAPES,
    ("Low, High", "Low, Middle, High"),
    ("level: Level)\nunion", "level: Level, copies: int = 2)\nunion"),
    ("    Clear\n", "    Clear\n    Mark\n"),
    ("Copy(Clear, epoch)", "Copy(Mark, epoch)"),
    ("count: int = 1", "count: int = 7\n    durable sizes: list int"),
    (
        "    on request Wipe",
        "    on upgrade: sizes := [old(count), len(old(log))]\n    on request Wipe",
    ),
)


def write(directory: Path, old: str, new: str) -> tuple[Path, Path]:
    """Write two versions as specs."""
    (directory / "old.accord").write_text(old)
    (directory / "new.accord").write_text(new)
    return directory / "old.accord", directory / "new.accord"


def build(
    directory: Path,
    old: str,
    new: str,
    proved: Literal["rolling", "stop"] | None = "rolling",
    rollback: bool = False,
) -> tuple[Path, Path]:
    """Write two versions as specs and as modules that state that verdict; return the modules."""
    before, after = map(compile_file, write(directory, old, new))
    entry = previous(before, after, proved=proved, rollback=rollback)
    (directory / "old.py").write_text(emit(before.protocol, spec_path="old.accord", proved=True))
    (directory / "new.py").write_text(
        emit(after.protocol, spec_path="new.accord", proved=True, upgrades=[entry])
    )
    return directory / "old.py", directory / "new.py"
