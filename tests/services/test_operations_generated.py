"""Random operations over two tables, from eight callers: no deadlock, no failure, no broken claim.

Each step of an operation keeps the claims, and uses the keys that earlier steps have found. A
direct call draws a ticket while it has its locks, so the order of the tickets must explain it.
"""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from random import Random

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, operations
from accordant_runtime.services.mapping.locking import advisory

from tests.services.mapped.crowd import CALLERS, engine_with, rows, together
from tests.services.mapped.support import built, opened, service_in, unchecked

pytestmark = pytest.mark.ci

ITEMS, BOXES, OPERATIONS = 8, 3, 6
HEAD = """\
protocol Boxes
record Item(box: int, amount: int)
record Box(total: int, link: int)

service Store:
    items: map int to option Item
    boxes: map int to option Box
    visits: map int to int

    function filling(b: int): int = size({x in items where items[x].box = b})

    public operation open(b: int):
        if b not in boxes: boxes[b] := some Box(0, b)
"""
FINDING = {
    "let {new} = items[{i}].box if {i} in items else {b}": "boxes",
    "let {new} = boxes[{b}].link if {b} in boxes else {b}": "boxes",
    "let {new}_ = first x in items where items[x].box = {b} by x\n"
    "let {new} = {new}_x if {new}_ is some {new}_x else {i}": "items",
    "let {new} = sum(items[x].amount for x in items where items[x].box = {b})": "results",
    "let {new} = filling({b})": "results",
    "let {new} = size(items)": "results",
    "let {new} = size({{x in items where items[x].box = {b} and x in boxes}})": "results",
    "visits[{b}] += 1\nlet {new} = visits[{c}]": "results",
}
WRITING = [
    "if {i} not in items and {b} in boxes and filling({b}) < 3:\n"
    "    boxes[{b}].total += 1\n"
    "    items[{i}] := some Item({b}, 1)",
    "if items[{i}] is some {new} and {new}.box in boxes:\n"
    "    boxes[{new}.box].total -= {new}.amount\n"
    "    items[{i}] := none",
    "if items[{i}] is some {new} and {new}.box in boxes and filling({b}) < 3:\n"
    "    boxes[{new}.box].total -= {new}.amount\n"
    "    items[{i}] := some Item({b}, {new}.amount)\n"
    "    if {b} in boxes: boxes[{b}].total += {new}.amount",
    "if {b} in boxes:\n"
    "    boxes[{b}].total += filling({b})\n"
    "    for x in {{x in items where items[x].box = {b}}}: items[x].amount += 1",
    "if {b} in boxes: boxes[{b}].link := {c}",
]
BROKEN = """SELECT box.id FROM box LEFT JOIN item ON item.box = box.id GROUP BY box.id
    HAVING total <> coalesce(sum(amount), 0) OR count(item.id) > 3"""

METADATA = sa.MetaData()
KEY = partial(sa.Column, "id", sa.Integer, primary_key=True, autoincrement=False)
BOX = sa.Table("box", METADATA, KEY(), *(sa.Column(n, sa.Integer) for n in ("total", "link")))
ITEM = sa.Table(
    "item",
    METADATA,
    KEY(),
    sa.Column("box", sa.ForeignKey("box.id")),
    sa.Column("amount", sa.Integer),
)


def operation(number, random):
    known = {"items": ["i", "j"], "boxes": ["b", "c"], "results": ["0"]}
    steps = [*random.sample([*FINDING], 3), random.choice(WRITING)]
    random.shuffle(steps)
    lines = []
    for at, step in enumerate([*steps, WRITING[number % len(WRITING)]]):
        b, c = random.sample(known["boxes"], 2)
        lines += step.format(new=f"v{at}", i=random.choice(known["items"]), b=b, c=c).splitlines()
        if step in FINDING:
            known[FINDING[step]].append(f"v{at}")
    lines.append(f"return {' + '.join(name for names in known.values() for name in names)}")
    head = f"\n    public operation op{number}(i: int, j: int, b: int, c: int): int:\n"
    return head + "".join(f"        {line}\n" for line in lines)


def generated(seed, number):
    """Return a service, and so many calls of it."""
    random = Random(seed)
    service = service_in(built(HEAD + "".join(operation(n, random) for n in range(OPERATIONS))))
    sizes = ITEMS, ITEMS, BOXES, BOXES
    names = (f"op{random.randrange(OPERATIONS)}" for _ in range(number))
    return service, [(name, (*map(random.randrange, sizes),)) for name in names]


def seeds(quick):
    slow = (pytest.param(seed, marks=pytest.mark.slow) for seed in range(quick, 24))
    return pytest.mark.parametrize("seed", [*range(quick), *slow])


def mapping(seed, monkeypatch, *database):
    """Odd seeds name a guard, and every third one leaves room for only two advisory locks."""
    if seed % 3 == 1:
        monkeypatch.setattr(advisory, "LIMIT", 2)
    items = Rows(ITEM, guarded_by="box" if seed % 2 else None)
    return unchecked(*database, items=items, boxes=Rows(BOX))


@pytest.mark.slow(but=["0"])
@seeds(2)
def test_direct_calls_have_the_outcome_of_one_order(seed, monkeypatch):
    service, calls = generated(seed, 64)
    tables = mapping(seed, monkeypatch)
    tickets = count()

    def call(connection, given):
        name, arguments = given
        store = operations(service.module.StoreOperations, tables, connection)
        result = getattr(store, name)(*arguments)
        return next(tickets), name, arguments, result

    with engine_with(METADATA) as engine:
        history = together(engine, call, [("open", (b,)) for b in range(BOXES)])
        history += together(engine, call, calls)
        assert rows(engine, BROKEN) == []
        stored = rows(engine, "SELECT * FROM item ORDER BY id")
    code = service.code()
    for _, name, arguments, result in sorted(history):
        assert service.run(code, name, arguments, now=0).result == result
    items = getattr(code, code.VARIABLES["items"]).items()
    assert stored == sorted((key, item.box, item.amount) for key, item in items if item)


@pytest.mark.slow
@seeds(1)
def test_nodes_run_beside_direct_calls(seed, monkeypatch):
    # On a busy machine, the direct calls can keep a node waiting for longer than it usually does.
    monkeypatch.setattr("accordant_runtime.services.mapping.connection.LOCK_PATIENCE", 60)
    service, calls = generated(seed, 64)
    with engine_with(METADATA) as engine, ThreadPoolExecutor(CALLERS // 2) as pool:
        tables = mapping(seed, monkeypatch, engine)
        store = operations(service.module.StoreOperations, tables, engine)
        for b in range(BOXES):
            store.open(b)

        async def direct(name, arguments):
            await asyncio.wrap_future(pool.submit(getattr(store, name), *arguments))

        async def caller(call, own):
            for one in own:
                await call(*one)

        async def callers():
            async with opened(service, tables) as one, opened(service, tables) as other:
                ways = enumerate([one.call, other.call, direct, direct] * 2)
                await asyncio.gather(*(caller(way, calls[at::CALLERS]) for at, way in ways))

        asyncio.run(callers())
        assert rows(engine, BROKEN) == []
