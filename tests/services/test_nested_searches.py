"""Searches return the same on mapped tables and with our indexes as by scans, however they nest."""

from random import Random

import pytest
import sqlalchemy as sa
from accordant.diagnostics import Diagnostics, Source
from accordant.emit import emit
from accordant.syntax import parse
from accordant.typecheck import check
from accordant_runtime import Converted, Rows, operations

from tests.features.data.tools import validation
from tests.services.mapped import random_searches
from tests.services.mapped.support import service_in, unchecked
from tests.services.test_indexes import machine_of, served

IDS = "abcdef"
LANES = "xyz"
HEATS = ("Hot", "Warm", "Cold")


@pytest.fixture
def engine():
    engine = sa.create_engine("sqlite://")
    yield engine
    engine.dispose()


def service_of(text, folder):
    """Build a service without its model, which for deep searches takes most of the time."""
    source, diagnostics = Source("cards.accord", text), Diagnostics()
    protocol = check(parse(source, diagnostics), source, diagnostics)
    diagnostics.raise_errors()
    path = folder / "cards.py"
    path.write_text(emit(protocol, spec_path=source.path, proved=False), "utf-8")
    return service_in(path)


def mapped(service, engine):
    """Return the public operations of a board, on new tables."""
    metadata = sa.MetaData()

    def table(name, *columns):
        return sa.Table(name, metadata, sa.Column("id", sa.String, primary_key=True), *columns)

    cards = table(
        "cards",
        sa.Column("lane", sa.String, nullable=False),
        sa.Column("pos", sa.Integer, nullable=False),
        sa.Column("due", sa.Integer),
        sa.Column("done", sa.Boolean, nullable=False),
        sa.Column("heat", sa.String, nullable=False),
        sa.Column("parent", sa.String),
    )
    heat = Converted("heat", members={name: name for name in HEATS})
    variables = {
        "cards": Rows(cards, value={"heat": heat}),
        "board": Rows(table("boards", sa.Column("board", sa.String, nullable=False))),
        "limit": Rows(table("limits", sa.Column("limit", sa.Integer, nullable=False))),
        "starred": Rows(table("stars")),
        "pinned": Rows(table("pins", sa.Column("card", sa.String, primary_key=True))),
        "marks": Rows(table("marks", sa.Column("marks", sa.Integer, nullable=False))),
    }
    metadata.create_all(engine)
    return operations(service.module.StoreOperations, unchecked(engine, **variables), engine)


NESTED = {
    "search in a sum": (
        """return sum(cards[c].pos for c in cards where cards[c].lane = l and any(e != c and
            cards[e].lane = l and cards[e].pos < 4 * cards[c].pos and
            cards[c].pos < 4 * cards[e].pos for e in cards))""",
        130,
    ),
    "sum in a sum": (
        """return sum(sum(cards[e].pos for e in cards where cards[e].lane = cards[c].lane and
            e != c) for c in cards where cards[c].lane = l)""",
        2 * 135,
    ),
    "pattern in a loop": (
        """for c in cards:
            if cards[c].due is some due:
                if cards[c].lane = l and cards[c].pos = due: marks[c] += due
        return sum(marks[c] for c in cards)""",
        30,
    ),
    "sum under a key that changes": (
        """marks[k if marks[k] = 0 else j] := sum(cards[c].pos for c in cards where
            cards[c].lane = l)
        return marks[k]""",
        135,
    ),
}


def spec_with(name):
    head = "    public operation f(k: Id, j: Id, l: Lane): int:\n"
    return f"{random_searches.HEAD}{head}        {NESTED[name][0]}\n"


@pytest.mark.ci
@pytest.mark.regression
@pytest.mark.parametrize("name", NESTED)
def test_a_search_keeps_its_own_row(name, engine, tmp_path):
    service = service_of(spec_with(name), tmp_path)
    store = mapped(service, engine)
    for card, lane, pos in (("a", "x", 100), ("b", "x", 30), ("c", "x", 5), ("d", "y", 30)):
        store.put(card, lane, pos, 30, False, service.module.Heat.HOT, None)
    assert store.f("a", "b", "x") == NESTED[name][1]


@pytest.mark.slow
@pytest.mark.parametrize("name", NESTED)
def test_a_nested_search_is_validated(name):
    assert validation(spec_with(name)) == "validated"


def random_calls(random, module, names, rounds):
    """Yield calls of some operations, with new cards between them."""
    choice = random.choice
    flags, options, heats = (False, True), (None, 0, 1, 2), [*module.Heat]
    for name in [*names] * rounds:
        for _ in range(2):
            card = choice(LANES), random.randint(-3, 3), choice(options), choice(flags)
            yield "put", (choice(IDS), *card, choice(heats), choice((None, *IDS)))
        board = choice((None, "p", "q"))
        yield "arrange", (choice(IDS), choice(LANES), board, random.randint(0, 2), choice(flags))
        places = choice(IDS), choice(LANES), choice(LANES), choice("pq")
        yield name, (*places, random.randint(-1, 2), choice(options), choice(flags))


@pytest.mark.ci(only=["0", "1"])
@pytest.mark.slow(but=["0", "1"])
@pytest.mark.parametrize("seed", range(4))
def test_random_searches_agree_with_scans(seed, engine, tmp_path):
    random = Random(seed)
    texts = random_searches.operations(random, 16)
    service = service_of(random_searches.HEAD + "".join(texts.values()), tmp_path)
    store, memory = mapped(service, engine), service.code()
    indexed, scanning = machine_of(service), machine_of(service)
    scanning._indexes._searcher.failed = True
    for call in random_calls(random, service.module, texts, rounds=8):
        name, arguments = call
        expected = service.run(memory, *call).result
        assert getattr(store, name)(*arguments) == expected, texts.get(name)
        assert served(indexed, service, *call) == served(scanning, service, *call), texts.get(name)


@pytest.mark.soak("test_random_searches_agree_with_scans")
@pytest.mark.parametrize("seed", range(4, 64))
def test_more_random_searches_agree_with_scans(seed, engine, tmp_path):
    test_random_searches_agree_with_scans(seed, engine, tmp_path)
