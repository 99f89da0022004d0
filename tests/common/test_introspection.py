"""Users' code may defer its imports, and annotate with names that only a type checker imports."""

import sys
from importlib import import_module
from types import SimpleNamespace

import pytest
from accordant_runtime import replicated
from accordant_runtime.mapreduce.job import load_job
from accordant_runtime.replicated.classes import Class
from accordant_runtime.services.adapter import _accepts, _copy_used_by

from generated import job_queue

CLASSES = """
from typing import TYPE_CHECKING
lazy import time
lazy import deferred.clock
lazy from deferred.items import Item
lazy from fractions import Fraction
lazy from secrets import token_hex
lazy from not_installed import anything
if TYPE_CHECKING:
    from decimal import Decimal

class Account:
    limit: Decimal
    def __init__(self): self.total = 0
    def add(self, amount: Decimal) -> Decimal:
        self.total += int(Fraction(amount))
        return self.total

class Careless:
    def stamp(self): return time.time(), token_hex(), anything, deferred.clock.now()
"""


@pytest.fixture
def module(tmp_path, monkeypatch):
    """Import a text as a module of the user's."""
    (tmp_path / "deferred").mkdir()
    (tmp_path / "deferred/clock.py").write_text("import time\ndef now(): return time.time_ns()")
    (tmp_path / "deferred/items.py").write_text("class Item: pass")
    monkeypatch.syspath_prepend(tmp_path)

    def imported(text):
        (tmp_path / "deferring.py").write_text(text)
        return import_module("deferring")

    yield imported
    for name in ("deferring", "deferred", "deferred.clock", "deferred.items"):
        sys.modules.pop(name, None)


@pytest.mark.regression
def test_a_lazy_import_hides_no_clock_or_randomness(module):
    hazards = Class(module(CLASSES).Careless).hazards()
    assert {name for _, name, _ in hazards} == {"time.time", "secrets.token_hex", "time.time_ns"}


@pytest.mark.ci
def test_a_replicated_class_may_defer(module):
    account = module(CLASSES).Account
    assert "limit" in Class(account).declared
    assert "deferred.items" in sys.modules  # or an `Item` of another node could not be decoded
    replicated.check(account, [("add", 1), ("add", 2)])


def test_a_job_may_defer(tmp_path):
    path = tmp_path / "job.py"
    path.write_text("lazy from operator import add as reduce\ndef map(name: Name, text): pass\n")
    assert load_job(path).reduce(1, 2) == 3


@pytest.mark.regression
def test_an_adapter_gets_the_enums_of_the_module_that_it_imports_lazily(module):
    text = "lazy from generated import job_queue\nclass Adapter:\n def charge(self, job: Job): ..."
    adapter, other = module(text).Adapter(), SimpleNamespace(SPEC_SHA256=job_queue.SPEC_SHA256)
    assert _copy_used_by(adapter, other) is job_queue
    assert _accepts(adapter.charge, 1)
