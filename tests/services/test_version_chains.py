"""Three and more versions of a service, deployed in turn over the same data."""

import json

import pytest
from accordant_runtime.services.connection import ServiceError

from tests.command.running import run
from tests.features.live_upgrades.versions import build
from tests.fuzz import service_chains
from tests.fuzz.chain_specs import FORMS
from tests.services.test_change_deployments import PLACES, modules, on_place
from tests.services.test_databases import sql
from tests.upgrade.test_chains import BUCKET, ORDINARY
from tests.upgrade.versions import edited

pytestmark = pytest.mark.ci

SEATS = """\
protocol Seats
record Seat(row: int, number: int)
request Book(seat: Seat)
service Shop:
    taken: set Seat
    operation book(seat: Seat): bool:
        let is_free = seat not in taken
        taken += seat
        return is_free
role Web:
    async on request Book(seat): await Shop.book(seat)
"""
SWAPPED = edited(SEATS, "row: int, number: int", "number: int, row: int")
SQL = PLACES[:2]


def with_spare(text, name="spare"):
    return edited(text, "    taken:", f"    {name}: bool\n    taken:")


def seat(row, number):
    return {"row": row, "number": number}


@pytest.fixture(scope="module")
def restored(tmp_path_factory):
    """The third version restores the first one's order, and the fourth changes nothing of it."""
    third = with_spare(SEATS)
    return modules(
        tmp_path_factory.mktemp("seats"), SEATS, SWAPPED, third, with_spare(third, "more")
    )


def forget_orders(url):
    """Leave the identity as Accordant 0.2.0 does once the first order is restored."""
    [(text,)] = sql(url, "SELECT value FROM seats__shop WHERE id = 'identity'")
    text = json.dumps(json.loads(text) | {"records": {}})
    sql(url, f"UPDATE seats__shop SET value = '{text}' WHERE id = 'identity'")


@pytest.mark.regression(only=["postgresql", "sqlite"])
@pytest.mark.parametrize("kind", PLACES)
def test_the_version_between_finds_its_keys_after_their_order_is_restored(kind, restored, tmp_path):
    async def test(place):
        for number, module in enumerate(restored[:3]):
            assert await (await place.open(module))("book", seat(number, 7))
        second, third = await place.open(restored[1]), await place.open(restored[2])
        assert [await second("book", seat(row, 7)) for row in range(4)] == [False] * 3 + [True]
        assert (await third("book", seat(3, 7)), await third("book", seat(7, 3))) == (False, True)

    on_place(kind, tmp_path, restored, test)


@pytest.mark.regression
@pytest.mark.parametrize("kind", SQL)
def test_an_order_that_was_not_recorded_is_taken_from_the_newest_version(kind, restored, tmp_path):
    async def test(place):
        for module in restored[:3]:
            await (await place.open(module))("book", seat(1, 7))
        forget_orders(place.url)
        with pytest.raises(ServiceError, match="Start a node of version"):
            await place.open(restored[1])
        for module in restored[2], restored[1]:
            assert not await (await place.open(module))("book", seat(1, 7))

    on_place(kind, tmp_path, restored, test)


@pytest.mark.regression(only=["*-sqlite"])
@pytest.mark.slow(but=["*-sqlite"])
@pytest.mark.parametrize("kind", SQL)
@pytest.mark.parametrize("next_", [2, 3], ids=["third", "fourth"])
def test_a_row_with_a_wrong_id_is_refused_with_advice_that_works(kind, next_, restored, tmp_path):
    async def test(place):
        for module in restored[:3]:
            await (await place.open(module))("book", seat(1, 7))
        forget_orders(place.url)
        row = f"'[8,2] ', '{json.dumps(seat(2, 8))}', 'true'"
        sql(place.url, f"INSERT INTO seats__shop__taken VALUES ({row})")
        with pytest.raises(ServiceError, match=r"id '\[8,2\] '.* change that id to '\[2,8\] '"):
            await place.open(restored[next_])
        sql(place.url, "UPDATE seats__shop__taken SET id = '[2,8] ' WHERE id = '[8,2] '")
        assert not await (await place.open(restored[next_]))("book", seat(2, 8))

    on_place(kind, tmp_path, restored, test)


def test_the_second_version_needs_no_order_that_it_has_not_changed(tmp_path):
    first = edited(
        SEATS, "record", "enum Kind: A\nrecord", "    taken:", "    kind: Kind = A\n    taken:"
    )
    second = edited(first, "Kind: A", "Kind: A, B")
    versions = modules(tmp_path, first, second, with_spare(second))

    async def test(place):
        for module in versions:
            await (await place.open(module))("book", seat(1, 7))
        forget_orders(place.url)
        assert not await (await place.open(versions[1]))("book", seat(1, 7))

    on_place("sqlite", tmp_path, versions, test)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES)
def test_a_version_that_goes_back_to_earlier_code_can_be_upgraded(kind, tmp_path):
    versions = modules(tmp_path, SEATS, SWAPPED, SEATS, with_spare(SEATS))
    assert versions[0].SPEC_SHA256 == versions[2].SPEC_SHA256

    async def test(place):
        for number, index in enumerate((0, 1, 0, 2, 1, 2, 3, 2)):
            call = await place.open(versions[index])
            assert [await call("book", seat(row, 7)) for row in (number, 0)] == [True, False]

    on_place(kind, tmp_path, versions[1:], test)


@pytest.mark.regression
def test_a_stop_that_goes_back_to_earlier_code_ends_the_version_between(tmp_path):
    first, second = modules(tmp_path, SEATS, SWAPPED)
    third = build(tmp_path, "v2", SEATS, "v1", proved="stop", covers=(first.SPEC_SHA256,))

    async def test(place):
        for module in first, second, third:
            await place.open(module)
        with pytest.raises(ServiceError, match="its state belongs to version"):
            await place.open(second)

    on_place("sqlite", tmp_path, (), test)


@pytest.mark.regression
def test_a_variable_does_not_come_back_with_earlier_code(tmp_path):
    """The proof gives it its initial value, but its table still has the first version's."""
    versions = modules(tmp_path, with_spare(SEATS), SEATS, with_spare(SEATS))

    async def test(place):
        for module in versions[:2]:
            await place.open(module)
        with pytest.raises(ServiceError, match="An earlier version had a variable `spare`"):
            await place.open(versions[2])

    on_place("sqlite", tmp_path, versions, test)


@pytest.mark.regression
def test_a_module_that_expects_the_keys_of_a_bucket_is_refused(tmp_path):
    texts = (text.replace("Store", "Shop") for text in (BUCKET, ORDINARY))
    bucket, ordinary = modules(tmp_path, *texts)

    async def test(place):
        await (await place.open(bucket))("put", 1, True)
        with pytest.raises(ServiceError, match="`keys` keeps its value, but that was never stored"):
            await place.open(ordinary)

    on_place("sqlite", tmp_path, (), test)


GROUPED = """\
protocol Grouped
opaque Group
request Go(g: Group)
service Db by Group:
    n: int
    operation put(): n := 1
role Web:
    durable first: int
    async on request Go(g): await Db[g].put()
safety natural: forall g: Group: Db[g].n >= 0
"""


def command(directory, texts, *words):
    """Run a command whose `words` end before the last of some versions, from all the others."""
    paths = [directory / f"v{number}.accord" for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    earlier = (word for path in paths[:-1] for word in ("--from", path))
    return run(*words, paths[-1], *earlier, "--no-cache", "--jobs", "1")


@pytest.mark.slow
def test_a_service_with_groups_gets_a_third_version(tmp_path):
    texts = [GROUPED.replace(":= 1", f":= {number}") for number in (1, 2, 3)]
    texts[-1] += "upgrade invariant one_flag: forall g: Group: Db[g].upgraded = Db.upgraded\n"
    assert command(tmp_path, texts, "verify").code == 0


@pytest.mark.slow
def test_a_call_of_an_earlier_version_refutes_the_third(tmp_path):
    first = edited(GROUPED, "n := 1", "n := 7")
    third = GROUPED + "safety kept: forall g: Group: old(Db[g].n) = 1 implies Db[g].n = 1\n"
    result = command(tmp_path, [first, edited(GROUPED, ":= 1", ":= 2"), third], "verify")
    assert result.code == 1
    assert "kept is violated" in result.out


@pytest.mark.slow
def test_four_versions_with_groups_are_built_and_rechecked(tmp_path):
    second = edited(GROUPED, "    n: int\n", "    n: int\n    seen: set int\n", ":= 1", ":= 2")
    third = edited(second, "first: int", "second: int\n    on upgrade: second := old(first)")
    (tmp_path / "shared.accord").write_text(
        "protocol Shared\nservice Store:\n    n: int\n    operation put(): n := 4\n"
    )
    fourth = edited(
        GROUPED,
        *("service Db by Group:", "from shared import Store\nservice Db by Group: Store"),
        *("    n: int\n    operation put(): n := 1\n", "", "first", "second"),
    )
    texts = GROUPED, second, third, fourth
    assert command(tmp_path, texts, "build", "--output", tmp_path).code == 0
    assert command(tmp_path, texts, "verify", "--certificate", tmp_path / "proof").code == 0
    assert command(tmp_path, texts, "check-proof", tmp_path / "proof", "--spec").code == 0


@pytest.mark.slow
def test_random_chains_keep_their_state(tmp_path):
    counts = service_chains.examine(18, tmp_path)  # it swaps fields, and swaps them back
    assert min(counts["calls of the previous"], counts["restarts"]) > 0


@pytest.mark.slow
def test_a_random_chain_of_an_imported_service_keeps_the_state_of_each_group(tmp_path):
    counts = service_chains.examine(3, tmp_path, form="grouped and imported")
    assert min(counts["calls of the previous"], counts["restarts"]) > 0


@pytest.mark.soak("test_a_random_chain_of_an_imported_service_keeps_the_state_of_each_group")
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("seed", range(200, 205))
def test_random_chains_of_each_form_are_proved(seed, form, tmp_path):
    counts = service_chains.examine(seed, tmp_path, form=form, proves=True)
    assert counts["calls of the newest"] > 0


@pytest.mark.soak("test_random_chains_keep_their_state")
@pytest.mark.parametrize("kind", ["sqlite", "postgresql", "raft"])
@pytest.mark.parametrize("seed", range(100, 120))
def test_more_random_chains_keep_their_state(seed, kind, tmp_path):
    assert service_chains.examine(seed, tmp_path, kind)["calls of the newest"] > 0
