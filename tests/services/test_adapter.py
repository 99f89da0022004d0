"""A service behind the user's adapter, and its generated interface."""

import ast
import asyncio
import inspect
import io
import os
import sys
import threading
import traceback
from contextlib import asynccontextmanager
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from accordant.diagnostics import Source
from accordant.emit import emit
from accordant.frontend import compile_source
from accordant.pipeline.files.modules import module_of
from accordant.validation.python import source
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect

from generated import job_queue
from tests.job_queue.versions import first_queue

SECRET = "hunter2"
SPEC = '''protocol Owners

opaque Key
opaque OwnersAdapter
request Take(key: Key, note: OwnersAdapter)

service Owners:
    owner: map Key to option Client

    operation take(key: Key, self_: Client): option Client:
        """Make a client the owner, and return the previous one."""
        let before = owner[key]
        owner[key] := some self_
        return before
    operation lambda(key: Key, class: bool): owner[key] := none
    operation unused(): bool = true

role Client:
    async on request Take(key, _):
        await Owners.take(key, self)
        await Owners.lambda(key, true)
'''


@cache
def owners():
    return module_of(compile_source(Source("owners.accord", SPEC)).protocol)


def called(place, operation="charge", *arguments, module=job_queue, service="Payments", log=None):
    async def main():
        declaration = Declaration(module, service, make_cluster(module))
        caller = Caller("w7", node_logger("w7", stream=log or io.StringIO()))
        connection = await connect(declaration, place, caller)
        try:
            return await connection.call(operation, arguments or ("j",))
        finally:
            await connection.close()

    return asyncio.run(main())


class Paying:
    def __init__(self, node=None):
        self.node = node

    def charge(self, job):
        seen.append((self.node, job, threading.current_thread() is threading.main_thread()))
        return job_queue.Outcome.PAID


seen = []


@asynccontextmanager
async def managed(node):
    yield Paying(node)
    seen.append("closed")


def leaking(node):
    raise ConnectionError(f"postgresql://me:{SECRET}@host/db")


def test_a_factory_gets_the_name_and_a_plain_method_gets_payloads_in_a_thread() -> None:
    seen.clear()
    assert called(f"python:{__name__}:managed", "charge", pack({"a": 1})) is job_queue.Outcome.PAID
    assert seen == [("w7", {"a": 1}, False), "closed"]


@pytest.mark.ci
def test_a_result_is_packed_and_may_name_any_node() -> None:
    async def claim():
        return {"order": 1}, 2

    database = SimpleNamespace(claim=claim, enqueue=print, record=print, lookup=print)
    queue = load(first_queue())

    async def main():
        declaration = Declaration(queue, "Database", make_cluster(queue))
        return await (await connect(declaration, database, Caller("w", None))).call("claim", ())

    assert asyncio.run(main()) == (pack({"order": 1}), 2)
    place = SimpleNamespace(take=lambda key, who: who, lambda_=lambda key, flag: None)
    on = {"module": owners(), "service": "Owners"}
    assert called(place, "take", "k", "stranger", **on) == "stranger"
    assert called(place, "lambda", "k", True, **on) is None
    with pytest.raises(Unknown, match=r"returned an `int`, which is not of the declared type `.+`"):
        called(place, "take", "k", 5, **on)
    place.lambda_ = lambda key, flag: False
    with pytest.raises(Unknown, match="returned a `bool`"):
        called(place, "lambda", "k", True, **on)


@pytest.mark.ci
def test_an_adapter_sees_the_classes_of_its_own_copy_of_the_module() -> None:
    class Database:
        enqueue = any_due = claim = lookup = dead_letters = retry = purge_one = print
        claim_alone = report_failure = page_one = dead_page = print

        def record(self, job, outcome):
            assert outcome is job_queue.Outcome.PAID

    copy = load(Path(job_queue.__file__))
    assert copy is not job_queue
    assert called(Paying(), module=copy) is copy.Outcome.PAID
    arguments = "j", copy.Outcome.PAID
    assert called(Database(), "record", *arguments, module=copy, service="Database") is None


async def cancelled(job):
    raise asyncio.CancelledError(SECRET)


@pytest.mark.parametrize(
    ("charge", "reason"),
    [
        pytest.param(leaking, f"raised ConnectionError at {__file__}:", id="leaking"),
        (cancelled, "raised CancelledError"),
        (lambda job: next(iter(())), "raised StopIteration"),
        (lambda job: sys.exit(SECRET), "raised SystemExit"),
        (lambda job: SECRET, "returned a `str`"),
        (lambda job: "Paid", "returned a `str`"),
        (lambda job: None, "returned a `NoneType`"),
    ],
)
def test_a_failure_is_unknown_and_shows_no_password(charge, reason) -> None:
    log = io.StringIO()
    with pytest.raises(Unknown) as raised:
        called(SimpleNamespace(charge=charge), log=log)
    assert reason in str(raised.value)
    assert raised.value.__context__ is None
    assert SECRET not in log.getvalue() + "".join(traceback.format_exception(raised.value))


def unconfigured(node):
    return os.environ[f"NO_SUCH_KEY_FOR_{node}"]


def test_a_call_that_hangs_can_be_cancelled() -> None:
    release = threading.Event()

    async def main():
        declaration = Declaration(job_queue, "Payments", make_cluster(job_queue))
        place = SimpleNamespace(charge=lambda job: release.wait())
        connection = await connect(declaration, place, Caller("w", None))
        await asyncio.wait_for(connection.call("charge", ("j",)), 0.01)

    with pytest.raises(TimeoutError):
        asyncio.run(main())
    release.set()


@pytest.mark.parametrize(
    ("place", "message"),
    [
        (object(), r"needs a method `charge\(self, job\)`"),
        (SimpleNamespace(charge=lambda job, key: None), "needs a method"),
        (lambda: Paying(), "must take one argument"),
        (f"python://me:{SECRET}@host", "python:package.module:factory"),
        ("python:no_such_module:make", "no module `no_such_module`"),
        (f"python:{__name__}:nothing", "has no callable `nothing`"),
        (f"python:{__name__}:leaking", "raised ConnectionError at"),
        (f"python:{__name__}:unconfigured", "raised KeyError at .*test_adapter.py:"),
        (partial(unconfigured), "raised KeyError at .*test_adapter.py:"),
    ],
)
def test_a_wrong_adapter_stops_the_start(place, message) -> None:
    with pytest.raises(ServiceError, match=message) as raised:
        called(place)
    assert SECRET not in "".join(traceback.format_exception(raised.value))


@pytest.mark.ci
def test_the_generated_interface_has_typed_methods_and_yields_to_the_specs_names() -> None:
    interface = owners().OwnersAdapter_
    assert interface._is_protocol
    assert interface.take.__doc__ == "Make a client the owner, and return the previous one."
    assert str(inspect.signature(interface.lambda_)) == (
        "(self, key: 'Key', class_: 'bool', /) -> '_Awaitable[None] | None'"
    )
    assert (
        interface.take.__annotations__["return"] == "_Awaitable[ClientId | None] | ClientId | None"
    )
    assert not hasattr(interface, "unused")


@pytest.mark.slow
@pytest.mark.parametrize(
    "member",
    ["x = print()", "async def f(self, x=print()): pass", "def __init_subclass__(cls): pass"],
)
def test_the_validator_accepts_only_an_interface_that_does_nothing(member) -> None:
    text = emit(compile_source(Source("owners.accord", SPEC)).protocol, spec_path="x", proved=False)
    assert "OwnersAdapter_" in source.Source(ast.parse(text)).names
    method = text.index("    def take(", text.index("class OwnersAdapter_"))
    edited = f"{text[:method]}    {member}\n{text[method:]}"
    with pytest.raises(source.Unsupported):
        source.Source(ast.parse(edited))
