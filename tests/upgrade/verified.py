"""Versions of small specs, for the tests of `verify --from`."""


def edited(text: str, *pairs: tuple[str, str]) -> str:
    for before, after in pairs:
        assert before in text, before
        text = text.replace(before, after)
    return text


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

    on recover:
        arm resend

role Warehouse single:
    durable handled: set Order

    on Ship(order):
        if order not in handled:
            handled += order
            output Shipped(order)
        reply Confirm(order)

safety nothing_is_lost:
    forall s: Shop, o: Order: o in s.done implies output Shipped(o)
"""

EDITS = {
    "none": [],
    "delay": [("100 to 200", "300 to 400")],
    "variable": [("    timer resend", "    durable paused: bool\n    timer resend")],
    "volatile": [("    timer resend", "    paused: bool\n    timer resend")],
    "handler": [
        ("    on recover:", "    on request Kick: arm resend\n    on recover:"),
        ("output Shipped(order: Order)", "request Kick\noutput Shipped(order: Order)"),
    ],
    "guard": [(" and order not in done", "")],
    "local": [
        ("order in outbox:\n            send Ship(order)", "o in outbox:\n            send Ship(o)")
    ],
    "reorder": [
        ("message Ship(order: Order)\n", ""),
        ("\nrole Shop", "message Ship(order: Order)\n\nrole Shop"),
    ],
    "field": [
        ("Done(order: Order)", "Done(order: Order, ok: bool)"),
        ("Done(order)", "Done(order, true)"),
    ],
    "message field": [("Ship(order: Order)", "Ship(order: Order, urgent: bool = false)")],
    "arm": [
        ("to Warehouse\n        arm resend\n\n    on timeout", "to Warehouse\n\n    on timeout")
    ],
}

ELECTION = """\
protocol Election

quorum Enough of Voter: size >= total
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
        if votes includes Enough: output Elected

safety one_leader: forall a, b: Candidate: output Elected at a and output Elected at b implies a = b
"""

RENAMED = edited(ELECTION, ("size >= total", "2 * size > total"), ("voted", "choice"))
MIGRATED = edited(
    RENAMED,
    ("\nrole Candidate", "\n    on upgrade:\n        choice := old(voted)\n\nrole Candidate"),
)
REVERSIBLE = edited(
    MIGRATED,
    ("\nrole Candidate", "\n    on rollback:\n        voted := old(choice)\n\nrole Candidate"),
)
FORGETFUL = edited(ELECTION, ("durable voted", "voted"))

ABSTAINING = (
    edited(
        ELECTION,
        ("output Elected\nmessage", "request Abstain\noutput Abstained\noutput Elected\nmessage"),
        ("when voted is none:", "when voted is none and not abstains:"),
        (
            "option Candidate\n",
            "option Candidate\n    durable abstains: bool\n\n"
            "    on request Abstain when voted is none:\n"
            "        abstains := true\n        output Abstained\n",
        ),
    )
    + "safety final: forall v: Voter: output Abstained at v implies not sent Vote from v\n"
)

GRANTING = edited(
    ELECTION,
    ("message Vote", "message Vote(flag: bool)"),
    (
        "reply Vote\n",
        "reply Vote(true)\n\n"
        "    on Ask from c when voted is some other and other != c: reply Vote(false)\n",
    ),
    ("on Vote from v:", "on Vote(flag) from v when flag:"),
)
REFUSING = edited(
    GRANTING,
    ("(true)", "(yes)"),
    ("(false)", "(true)"),
    ("(yes)", "(false)"),
    ("when flag", "when not flag"),
)

READ_ONE = """\
protocol Flag

quorum Writes of Replica: size >= total
quorum Reads of Replica: size >= 1
request Write
request Read
output Missed
message Set
message Stored
message Get
message Absent
ghost written: bool

role Replica:
    durable stored: bool

    on Set:
        stored := true
        reply Stored

    on Get when not stored: reply Absent

role Client:
    durable asked: bool
    ghost due: bool
    acks: set Replica
    absent: set Replica

    on request Write: broadcast Set to Replica

    on Stored from r:
        acks += r
        if acks includes Writes: written := true

    on request Read when not asked:
        asked := true
        due := written
        broadcast Get to Replica

    on Absent from r:
        absent += r
        if absent includes Reads: output Missed

safety fresh: forall c: Client: output Missed at c implies c.asked and not c.due

fact meet: forall w: Writes, q: Reads: exists r: Replica: r in w and r in q
invariant replies: forall r: Replica: sent Stored from r implies r.stored
invariant acked: forall c: Client, r: Replica: r in c.acks implies r.stored
invariant counted: forall c: Client, r: Replica: r in c.absent implies sent Absent from r to c
invariant asking: forall c: Client: c.due or sent Get from c or sent Absent to c implies c.asked
invariant complete: written implies exists w: Writes: forall r: Replica: r in w implies r.stored
invariant seen:
    forall c: Client:
        c.due implies exists w: Writes:
            forall r: Replica: r in w implies r.stored and not sent Absent from r to c
"""
READ_MAJORITY = edited(
    READ_ONE, ("size >= total", "2 * size > total"), ("size >= 1", "2 * size > total")
)
