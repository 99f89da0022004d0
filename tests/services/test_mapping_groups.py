"""Code that goes over the rows with some value reads and locks only those."""

import asyncio
from random import Random

import accordant
import pytest
import sqlalchemy as sa
from accordant.emit.indexing.scans import scans
from accordant_runtime import CallRefused, Rows, operations
from accordant_runtime.services.mapping import queries

from tests.compiling import compile_text
from tests.features.data.tools import validation
from tests.servers.postgresql import shared
from tests.services import test_mapping
from tests.services.mapped import boards
from tests.services.mapped.support import built, opened, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for

url = test_mapping.url

READS = [*boards.TESTS, *boards.COUNTS]


@pytest.fixture
def engine(url):
    engine = engine_for(url)
    yield engine
    engine.dispose()


@pytest.fixture
def postgresql():
    engine = engine_for(shared().database())
    yield engine
    engine.dispose()


def store_of(tables, connection, *names):
    module = service_in(built(boards.spec(*names))).module
    return operations(module.StoreOperations, tables, connection)


def random_calls(rounds):
    random = Random(0)
    for _ in range(rounds):
        names = [*random.choices(boards.WRITES, k=4), random.choice([*boards.LOOPS]), *READS]
        yield [(name, (random.choice("ab"), random.randrange(5))) for name in names]


@pytest.mark.parametrize(
    "url",
    [
        pytest.param("sqlite", marks=pytest.mark.ci),
        pytest.param("postgresql", marks=pytest.mark.slow),
    ],
    indirect=True,
)
def test_every_spelling_answers_as_memory_does_without_a_scan(engine, monkeypatch):
    service = service_in(built(boards.spec()))
    store = store_of(boards.tables(engine), engine)
    memory = service.code()
    monkeypatch.delattr(queries, "pages")
    results = {name: set() for name in READS}
    for name, arguments in (call for calls in random_calls(12) for call in calls):
        answer = getattr(store, name)(*arguments)
        assert answer == service.run(memory, name, arguments).result, (name, arguments)
        results.get(name, set()).add(answer)
    assert [name for name, seen in results.items() if len(seen) < 2] == []


@pytest.mark.slow
def test_a_node_sees_the_earlier_calls_of_its_transaction(engine, monkeypatch):
    service = service_in(built(boards.spec(public=False)))
    memory = service.code()
    monkeypatch.delattr(queries, "pages")
    log = []

    async def main():
        async with opened(service, boards.tables(engine), log) as connection:
            for calls in random_calls(40):
                answers = await asyncio.gather(*(connection.call(*call) for call in calls))
                assert answers == [service.run(memory, *call).result for call in calls]

    asyncio.run(main())
    assert [one for one in log if one["event"] == "operation reads a whole table"] == []


@pytest.mark.ci
def test_a_loop_follows_a_reference_that_its_call_has_just_changed(engine):
    store = store_of(boards.tables(engine), engine, "after")
    boards.fill(engine, "a", [7])
    store.after("a", 3)
    with engine.connect() as connection:
        assert dict(connection.execute(sa.text("SELECT id, rank FROM card")).all()) == {3: 1, 7: 6}


@pytest.mark.ci
def test_only_a_row_of_its_group_refuses_a_call(url, engine):
    store = store_of(boards.tables(engine), engine, "shift")
    boards.fill(engine, "a", [1])
    boards.fill(engine, "b", [2])
    sql(url, "UPDATE card SET state = 'lost' WHERE lane = 'b'")
    store.shift("a", 0)
    with pytest.raises(CallRefused, match=r"card\.state"):
        store.shift("b", 0)


@pytest.mark.ci
def test_the_statements_of_a_call_do_not_depend_on_its_group(postgresql):
    names = "overlap", "from_marks", "unmapped", "shift", "branch", "clear"
    store = store_of(boards.tables(postgresql), postgresql, *names)
    sent = []
    sa.event.listen(postgresql, "before_cursor_execute", lambda *event: sent.append(event[2]))

    def statements(lane, board, ids):
        boards.fill(postgresql, lane, ids)
        store.place(lane, board)
        for name in names:
            sent.clear()
            getattr(store, name)(lane, {"overlap": 1, "branch": 9, "clear": board}.get(name, 0))
            yield name, len(sent)

    few = dict(statements("a", 0, range(200, 400)))
    many = dict(statements("b", 1, range(400, 700)))
    assert [name for name in names if many[name] > few[name]] == []


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "write"),
    [
        ("shift", ("put", "a", 3)),
        ("overlap", ("mark", "a", 2)),
        ("from_marks", ("mark", "a", 2)),
        ("of_board", ("put", "a", 3)),
        ("of_board", ("place", "c", 1)),
    ],
    ids=["new row", "second table", "same key", "reference", "referred row"],
)
def test_a_call_locks_its_group_and_no_other(postgresql, name, write):
    tables = boards.tables(postgresql)
    names = "shift", "overlap", "from_marks", "of_board"
    store = store_of(tables, postgresql, *names)
    for board, (lane, ids) in enumerate({"a": [1, 2], "b": [8, 9]}.items(), 1):
        boards.fill(postgresql, lane, ids)
        store.place(lane, board)
    with postgresql.connect() as one, postgresql.connect() as other:
        getattr(store_of(tables, one, *names), name)("a", 1)
        other.exec_driver_sql("SET lock_timeout = '100ms'")
        second = store_of(tables, other, *names)
        getattr(second, name)("b", 0)
        second.put("b", 4)
        with pytest.raises(sa.exc.OperationalError, match="lock timeout"):
            getattr(second, write[0])(*write[1:])


@pytest.mark.ci
def test_a_time_of_day_counts_milliseconds(url, engine):
    store = store_of(boards.tables(engine), engine, "late", "earliest")
    boards.fill(engine, "a", [1, 2])
    sql(url, "UPDATE card SET at = '08:20:00' WHERE id = 1")
    assert [store.late("a", n) for n in (-1, 1, 2, 3)] == [True, True, False, False]
    assert [store.earliest("a", n) for n in (29_999_999, 30_000_000)] == [1, 9]


# --- lookups after a scan ---

VOTES = """\
protocol Votes
service Store:
    author: map int to option int
    rank: map int to int
    votes: map int to map int to option int
    likes: map int to set int
    own: map int to map int to option int
    public operation keep(p: int, n: int): own[p][n] := some n
    public operation by_first(n: int): int = size({p in author where n in votes[p]})
    public operation by_second(n: int): int = size({p in author where p in votes[n]})
    public operation twice(n: int): int = size({p in author where n in votes[p] or 1 in votes[p]})
    public operation by_both(n: int): int = size({p in author where author[p] in votes[p]})
    public operation in_set(n: int): int = size({p in author where n in likes[p]})
    public operation chain(n: int): int = size({p in author where n in votes[rank[author[p]]]})
    public operation unmapped(n: int): int = size({p in author where n in own[p] or 1 in own[p]})
"""
LOOKUPS = "by_first", "by_second", "twice", "by_both", "in_set", "chain", "unmapped"


@pytest.mark.ci
def test_the_round_trips_after_a_scan_do_not_grow_with_the_rows():
    url = shared().database()
    found = test_mapping.reflected(
        url,
        "CREATE TABLE post (id int PRIMARY KEY, author int NOT NULL)",
        "CREATE TABLE person (id int PRIMARY KEY, rank int NOT NULL)",
        "CREATE TABLE vote (post int, voter int, votes int NOT NULL, PRIMARY KEY (post, voter))",
        "CREATE TABLE liked (post int, voter int, PRIMARY KEY (post, voter))",
    )
    tables = unchecked(
        author=Rows(found["post"]),
        rank=Rows(found["person"]),
        votes=Rows(found["vote"]),
        likes=Rows(found["liked"]),
    )
    engine = engine_for(url)
    store = operations(service_in(built(VOTES)).module.StoreOperations, tables, engine)
    sent = []
    sa.event.listen(engine, "before_cursor_execute", lambda *event: sent.append(event[2]))
    store.by_first(3)
    sql(url, "INSERT INTO vote VALUES (2, 3, 1), (3, 4, 1), (5, 1005, 1), (2002, 3, 1)")

    def round_trips(first, last):
        rows = f"FROM generate_series({first}, {last}) AS n"
        sql(
            url,
            f"INSERT INTO post SELECT n, 1000 + n {rows}",
            f"INSERT INTO person SELECT 1000 + n, 2000 + n {rows}",
        )
        for name, answer in zip(LOOKUPS, (1, 1, 1, 1, 0, 1, 0), strict=True):
            sent.clear()
            assert getattr(store, name)(3) == answer, name
            yield name, len(sent)

    dict(round_trips(1, 6))  # the first call of an operation plans no locks
    few, many = dict(round_trips(7, 50)), dict(round_trips(51, 100))
    assert [name for name in LOOKUPS if many[name] > few[name]] == []


# --- the compiler ---


def notes(body):
    text = f"{boards.spec('shift')}    public operation go(l: Lane, n: int){body}\n"
    line = len(text.splitlines())
    return [(one.span.line - line, one.message) for one in scans(compile_text(text).protocol)]


def test_build_names_no_operation_that_selects_a_group():
    assert [*scans(compile_text(boards.spec()).protocol)] == []


@pytest.mark.parametrize(
    "body",
    [
        ":\n        for c in cards: cards[c].rank += 1",
        ":\n        for c in {c in cards where cards[c].lane = l or c * c = n}: marks += c",
        ": bool = any(cards[c].lane != l and cards[c].rank * c > n for c in cards)",
        ": bool = any(c % 2 = n for c in cards)",
        ": int = size(cards)",
        ": int = sum(cards[c].rank for c in cards)",
    ],
    ids=["loop", "alternative", "inequality", "remainder", "count", "sum"],
)
def test_build_names_a_whole_table_with_its_line_and_a_better_spelling(body):
    [(line, message)] = notes(body)
    assert line == 0
    assert message.startswith("`Store.go` scans `cards`")
    assert "`{x in cards where cards[x].lane = value}`" in message


@pytest.mark.slow
def test_the_validator_confirms_every_spelling():
    """The solver decides no total over a foreign key, with a query or without."""
    names = {*READS, *boards.LOOPS} - {"of_board", "on_board"}
    assert validation(boards.spec(*sorted(names))) == "validated"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new", "is_right"),
    [
        pytest.param("", "", True, id="unchanged"),
        pytest.param("(-1, [n], ", "(-1, [n + 1], ", False, id="group"),
        pytest.param(', {"variable": "top"}', "", False, id="reads"),
    ],
)
def test_an_edit_that_only_a_query_sees_is_not_validated(old, new, is_right, tmp_path):
    spec, module = tmp_path / "p.accord", tmp_path / "p.py"
    spec.write_text("""\
protocol P
service Store:
    up: map int to option int
    top: map int to int
    public operation put(c: int, n: int):
        up[c] := some n
        top[c] := n
    public operation has(n: int): bool = any(top[up[c]] = n for c in up)
""")
    accordant.build(spec, output=tmp_path, unproved=True)
    assert old in module.read_text()
    module.write_text(module.read_text().replace(old, new))
    assert (accordant.validate(module).status == "validated") == is_right
