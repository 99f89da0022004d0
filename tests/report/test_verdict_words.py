"""The manual's table of verdicts has exactly the words that `verify` and `build` print."""

import inspect
import re
from typing import get_args

from accordant.api.results import BuildResult
from accordant.document.status import EXIT_CODES
from accordant.pipeline.upgrades.verdicts import UpgradeStatus
from accordant.report.text import build, verify
from accordant.verdict import Status

from tests.manual import read

ROWS = re.findall(r"(?m)^\| (`.*?`) \| (\d) \|", read("docs/reference/specs/verifying.md#verdicts"))
TABLE = {word: int(code) for words, code in ROWS for word in re.findall("`(.*?)`", words)}


def first_words(text):
    return re.split("[,:;]", text)[0]


def test_the_table_has_the_words_of_the_source():
    statuses = (*get_args(Status), *get_args(UpgradeStatus))
    of_verify = {first_words(verify._VERDICTS.get(s, s)): EXIT_CODES[s] for s in statuses}
    compared = {first_words(text): EXIT_CODES[s] for s, text in build._COMPARED.items()}
    after_the_path = re.findall(r"module\}: ([a-z ]+)", inspect.getsource(build))
    assert set(TABLE) == {*of_verify, *compared, *after_the_path}
    assert (of_verify | compared).items() <= TABLE.items()


def test_each_status_of_build_has_its_exit_code():
    words = {"current": "up to date", "stale": "out of date"}
    statuses = re.findall("'(.*?)'", BuildResult.__annotations__["status"])
    assert "written" in statuses
    for status in statuses:
        assert TABLE[words.get(status, status)] == EXIT_CODES[status]
