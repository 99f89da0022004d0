"""A spec with many ways to go over a group of rows, its tables, and a comparison with memory."""

import datetime as dt

import sqlalchemy as sa
from accordant_runtime import Converted, Rows

from tests.services.mapped.support import unchecked

_LANE = "cards[c].lane = l"
_BOARD = "cards[c].lane in lanes and lanes[cards[c].lane].board = n"
TESTS = {
    "overlap": f"any(c != n and c in marks and {_LANE} and cards[c].at < n for c in cards)",
    "every": f"all({_LANE} implies cards[c].at * cards[c].rank != n for c in cards)",
    "exists_": f"exists c in cards: {_LANE} and cards[c].rank > n and cards[c].at < n + 3",
    "forall_": "forall c in cards: cards[c].lane != l or cards[c].rank != cards[c].at",
    "pairs": f"exists c, d in cards: {_LANE} and cards[d].lane = l and cards[c].at > cards[d].rank",
    "marked": f"any(c in marks and {_LANE} for c in cards)",
    "from_marks": f"any(c in cards and {_LANE} for c in marks)",
    "unmapped": f"any(c in notes and notes[c].row and {_LANE} for c in cards)",
    "converted": f"any({_LANE} and cards[c].weight > n for c in cards)",
    "weighing": "any(cards[c].weight = n for c in cards)",
    "listed": f"any({_LANE} and cards[c].rank in {{1, 2}} and c != n and c < n for c in cards)",
    "late": f"any({_LANE} and cards[c].at >= n * 30000000 for c in cards)",
    "parent": "any(cards[c].parent is some p and p in cards and cards[p].lane = l for c in cards)",
}
COUNTS = {
    "values": f"size({{cards[c].rank for c in cards where {_LANE}}})",
    "without": f"size({{c in cards where {_LANE} and c != cards[c].rank}} - marks)",
    "of_board": f"size({{c in cards where {_BOARD}}})",
    "on_board": f"sum(cards[c].rank for c in cards where {_BOARD})",
    "sized": f"size({{c in marks where c in cards and {_LANE}}})",
    "either": "size({c in cards where (cards[c].lane = l or cards[c].rank = n) and c * c > n})",
    "open": "size({cards[c].rank for c in cards where cards[c].state != Done})",
    "products": f"sum(c * d for c in cards, d in cards where {_LANE} and cards[d].rank = c)",
    "least": f"c if (first c in cards where {_LANE} and c in marks by (cards[c].at, c)) is some c "
    "else 9",
    "earliest": "c if (first c in cards where cards[c].at > n by (cards[c].at, c)) is some c "
    "else 9",
}
LOOPS = {
    "shift": f"for c in {{c in cards where {_LANE} and cards[c].rank >= n}}: cards[c].rank += 1",
    "branch": """for c in cards:
            let card = cards[c]
            if card.lane = l and card.rank > n: cards[c].rank -= 1
            elif card.lane = l: marks += c""",
    "clear": f"""for c in {{c in cards where {_BOARD}}}:
            cards[c].state := Done
            marks -= c""",
    "after": f"""lanes[l] := some Column(n)
        cards[n] := some Card(l, 0, 0, 0, Open, none)
        for c in {{c in cards where {_BOARD}}}: cards[c].rank += 1""",
}
WRITES = ("put", "put", "put", "place", "drop", "mark", "note")


def spec(*names, public=True):
    """Return the spec with some of those operations, or with all."""
    bodies = {
        **{name: f": bool = {text}" for name, text in TESTS.items()},
        **{name: f": int = {text}" for name, text in COUNTS.items()},
        **{name: f":\n        {text}" for name, text in LOOPS.items()},
    }
    bodies = {name: bodies[name] for name in names or bodies} | {
        "put": """:
        let parent = some (n - 1) if n > 1 else none
        cards[n] := some Card(l, 3 - n, n % 3, n // 2, Open, parent)""",
        "place": ": lanes[l] := some Column(n % 2)",
        "drop": ": cards[n] := none",
        "mark": ": marks += n",
        "note": ": notes[n] := some Note(n > 1)",
    }
    keyword = "public operation" if public else "operation"
    calls = "".join(f"        await Store.{name}(l, n)\n" for name in bodies)
    return f"""\
protocol Boards
opaque Lane
enum State: Open, Doing, Done
record Card(lane: Lane, rank: int, at: int, weight: int, state: State, parent: option int)
record Column(board: int)
record Note(row: bool)
service Store:
    cards: map int to option Card
    lanes: map Lane to option Column
    marks: set int
    notes: map int to option Note
{"".join(f"    {keyword} {name}(l: Lane, n: int){body}{chr(10)}" for name, body in bodies.items())}\
""" + (
        ""
        if public
        else f"request Go(l: Lane, n: int)\nrole Front:\n    async on request Go(l, n):\n{calls}"
    )


METADATA = sa.MetaData()
CARD = sa.Table(
    "card",
    METADATA,
    sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("lane", sa.Text, index=True),
    sa.Column("rank", sa.Integer, nullable=False, index=True),
    sa.Column("at", sa.Time, nullable=False, index=True),
    sa.Column("weight", sa.Text, nullable=False, index=True),
    sa.Column("state", sa.Text, nullable=False, index=True),
    sa.Column("parent", sa.Integer, index=True),
)
LANE = sa.Table(
    "lane",
    METADATA,
    sa.Column("id", sa.Text, primary_key=True),
    sa.Column("board", sa.Integer, nullable=False, index=True),
)
MARK = sa.Table(
    "mark", METADATA, sa.Column("id", sa.Integer, primary_key=True, autoincrement=False)
)


def tables(engine):
    METADATA.create_all(engine)
    states = Converted("state", members={name: name for name in ("Open", "Doing", "Done")})
    value = {"weight": Converted("weight", read=int, write=str), "state": states}
    return unchecked(engine, cards=Rows(CARD, value=value), lanes=Rows(LANE), marks=Rows(MARK))


def fill(engine, lane, ids):
    """Add some cards to a lane, of which every other one is marked."""
    card = {"lane": lane, "rank": 5, "at": dt.time(), "weight": "7", "state": "Done"}
    with engine.begin() as connection:
        connection.execute(CARD.insert(), [{**card, "id": one} for one in ids])
        connection.execute(MARK.insert(), [{"id": one} for one in ids[::2]])
