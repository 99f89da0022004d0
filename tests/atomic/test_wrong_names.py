"""A mistyped, swapped or missing name hides no branch, and no command records one."""

import re

import pytest
from accordant_runtime.atomic import Databases, UsageError, command

from tests.atomic.bank import abandon, sql

pytestmark = pytest.mark.ci


@pytest.fixture
def call(bank, capsys):
    def call(verb, **urls):
        given = [f"{name}={url}" for name, url in urls.items()]
        code = command.main([verb, *given, "--decisions", bank.decisions])
        return code, "".join(capsys.readouterr())

    return call


def recorded(bank):
    return {name for (name,) in sql(bank.decisions, "SELECT name FROM prepared_commit__sites")}


@pytest.mark.slow(only=["sweep"])
@pytest.mark.parametrize("verb", ["in-doubt", "sweep"])
def test_wrong_names_are_reported_and_not_recorded(bank, databases, call, verb):
    abandon(bank, databases, 4)
    for urls, expected, message in (
        ({"east": bank.east, "WEST": bank.west}, 2, "`WEST` is recorded as `west`"),
        ({"east": bank.west, "west": bank.east}, 2, "which is recorded as `west`"),
        ({"east": bank.east}, 0, "`west` is not given; add west=URL"),
        ({"billing": bank.decisions}, 0, "no application has used the name `billing`"),
    ):
        code, printed = call(verb, **urls)
        assert code == expected
        assert message in printed
        assert "nothing is in doubt" not in printed
    assert recorded(bank) == {"east", "west"}


def test_a_name_that_an_earlier_version_has_recorded_hides_nothing(bank, databases, call):
    id = abandon(bank, databases, 4)
    copy = "SELECT 'WEST', identity, 0 FROM prepared_commit__sites WHERE name = 'west'"
    sql(bank.decisions, f"INSERT INTO prepared_commit__sites {copy}")
    assert f"west: {id} is in doubt" in call("in-doubt", east=bank.east, WEST=bank.west)[1]
    code, printed = call("sweep", east=bank.east, WEST=bank.west)
    assert code == 2
    assert "under the name `west`" in printed
    with bank.databases() as restarted:
        restarted.sweep()
        bank.transfer(restarted)
    assert bank.moved() == (2, 2)
    assert "nothing is in doubt" in call("in-doubt", east=bank.east, west=bank.west)[1]


@pytest.mark.slow
def test_a_second_name_can_be_deliberate(bank, databases):
    abandon(bank, databases, 4)
    urls = {"other": bank.west, "west": bank.west}
    with Databases(urls, decisions=bank.decisions, grace=0, sweep=False) as both:
        assert len(both.in_doubt()) == 1
        both.sweep()
    with Databases({"east": bank.east, "other": bank.west}, decisions=bank.decisions) as renamed:
        with pytest.raises(UsageError, match="recorded as `west`") as refused:
            bank.transfer(renamed)
        sql(bank.decisions, re.search("INSERT .*", str(refused.value))[0])
        bank.transfer(renamed)
    assert bank.moved() == (2, 2)


@pytest.mark.slow
def test_a_sweeper_from_before_the_first_block_notices_its_wrong_url(bank, databases):
    urls = {"east": bank.east, "west": bank.decisions}
    with Databases(urls, decisions=bank.decisions, retention=0, sweep=False) as early:
        early.sweep()
        abandon(bank, databases, 4)
        with pytest.raises(UsageError, match="another database"):
            early.sweep()
    assert bank.kept() == 1
