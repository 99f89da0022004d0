"""Users' code may defer its imports, and annotate with names that only a type checker imports."""

import sys
from importlib import import_module
from types import SimpleNamespace

import pytest
from accordant_runtime import payloads, replicated
from accordant_runtime.mapreduce.job import load_job
from accordant_runtime.replicated.classes import Class
from accordant_runtime.services.adapter import _accepts, _copy_used_by

from generated import job_queue

CLASSES = """
from typing import TYPE_CHECKING
lazy import time
lazy import deferred.clock
lazy from deferred.items import DeferredItem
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
    (tmp_path / "deferred/items.py").write_text(
        "import msgspec\nclass DeferredItem(msgspec.Struct): pass"
    )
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
    assert "deferred.items" in sys.modules  # or another node's item could not be decoded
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


def test_a_payload_gets_the_class_that_is_imported_lazily(module):
    data = payloads.encode(payloads.Record("DeferredItem", {}))
    module("lazy from deferred.items import DeferredItem")
    assert type(payloads.decode(data)).__module__ == "deferred.items"


WRONG_READ = """
from typing import Annotated, NewType
from accordant_runtime import replicated
type Name = str
type Noted = Annotated[str, "a name"]
Id = NewType("Id", str)

class Flags:
    def __init__(self): self.on = {{}}
    def set[T: str](self, name: {0}, more: frozendict[str, int]) -> Undefined: self.on[name] = 1
    @replicated.read
    def get[T: str](self, name: {0}):
        if name in self.on and len(str(name)) == 1: self.on[name] += 1
"""


@pytest.mark.regression(only=["Name"])
@pytest.mark.ci
@pytest.mark.slow(but=["Name"])
@pytest.mark.parametrize("annotation", ["Name", "Noted", "Id", "T", "str | None"])
def test_the_spelling_of_a_type_hides_no_fault_from_the_check(module, annotation):
    with pytest.raises(replicated.CheckFailed):
        replicated.check(module(WRONG_READ.format(annotation)).Flags, examples=500)


@pytest.mark.ci
def test_the_check_names_an_argument_that_it_cannot_draw(module):
    with pytest.raises(replicated.ClassError, match="`Decimal` is not defined"):
        replicated.check(module(CLASSES).Account)
