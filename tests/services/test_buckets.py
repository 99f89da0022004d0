"""A `Bucket` in a directory and on S3."""

# ruff: noqa: F811  (the fixture `s3` is imported)

import asyncio
import json
import os
import shutil
import signal
import socket
import sys
import threading
import traceback
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from hashlib import sha256
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from types import SimpleNamespace
from urllib.parse import quote

import msgspec
import pytest
from accordant.emit import emit
from accordant.pipeline.upgrades.records import previous
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.payloads import pack
from accordant_runtime.services import places
from accordant_runtime.services.buckets import bucket, directory
from accordant_runtime.services.buckets.objects import Format
from accordant_runtime.services.buckets.s3 import S3
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from generated import bucket_log
from tests.compiling import compile_text
from tests.processes import started
from tests.servers.minio import ENVIRONMENT, PASSWORD, REGION, USER, s3  # noqa: F401

ALL = "get put put_if_absent put_if_match delete next_key"
BUCKETS = {
    "Numbers": ("int", "int", ALL),
    "Ballots": ("(Ballot, Seq)", "Entry", ALL),
    "Blobs": ("Key", "Value", ALL.removesuffix(" next_key")),
    "Records": ("Place", "map Colour to bool", ALL.removesuffix(" next_key")),
    "Cells": ("int", "Value", "get put put_if_absent put_if_match next_key"),
}
ARGUMENTS = {"put": "k, v", "put_if_absent": "k, v", "put_if_match": "k, v, v", "next_key": "none"}


def spec(buckets) -> str:
    text = (
        "protocol Buckets\nopaque Key\nopaque Value\ncounter Seq\nordered Ballot owned by Client\n"
        "enum Colour: Red, Green\nrecord Place(colour: Colour, key: option Key, flag: bool)\n"
        "union Entry: Empty, Full(value: Value, seen: set int)\n"
    )
    role = "role Client:\n"
    for name, (key, value, operations) in buckets.items():
        text += f"service {name}: Bucket of {key} to {value}\n"
        text += f"request Use{name}(k: {key}, v: {value})\n"
        role += f"    async on request Use{name}(k, v):\n"
        for one in operations.split():
            role += f"        await {name}.{one}({ARGUMENTS.get(one, 'k')})\n"
    return text + role


@pytest.fixture(scope="module")
def path(tmp_path_factory) -> Path:
    path = tmp_path_factory.mktemp("buckets") / "buckets.py"
    path.write_text(emit(compile_text(spec(BUCKETS)).protocol, spec_path="b.accord", proved=False))
    return path


@pytest.fixture(scope="module")
def module(path):
    return load(path)


@pytest.fixture(params=["directory", "s3"])
def url(request, tmp_path) -> str:
    if request.param == "directory":
        return f"file:{tmp_path}/store"
    return request.getfixturevalue("s3").url()


@cache
def declared(module, name: str) -> Declaration:
    return Declaration(module, name, make_cluster(module))


class Opened:
    """A connection with blocking methods."""

    def __init__(self, module, name: str, url: str, **caller) -> None:
        opening = places.connect(declared(module, name), url, Caller("c1", None, **caller))
        self.connection = asyncio.run(opening)

    def __call__(self, operation: str, *arguments):
        return asyncio.run(self.connection.call(operation, arguments))

    def state(self):
        return asyncio.run(self.connection.state())

    def objects(self) -> dict:
        return {k: v for k, v in self.state().code.objects.items() if v is not None}


def refusal(module, name: str, url: str, **caller) -> str:
    with pytest.raises(ServiceError) as caught:
        Opened(module, name, url, **caller)
    assert PASSWORD not in "".join(traceback.format_exception(caught.value))
    return str(caught.value)


# --- names and contents ---

INTEGERS = [s * (10**e + d) for s in (1, -1) for e in (0, 1, 19, 20, 21, 150) for d in (-1, 0, 1)]
OWNERS = ["c1", "c10", "c2", "C1", "c", "c-1", "c.1", "c_1", "c,", "c~", "cé", "c=", "c 1"]
OPAQUES = [
    *("", ".", "..", "../x", "a/b", "a", "A", "!a", "%41", "@1", "1", "é", "e\u0301", "\0", "a\n"),
    *("xl.meta", "a+b c", "('=)", '[":]', "\ud83d\ude00", "😀", "x" * 199, "x" * 200, "x" * 3000),
    *(b"", b"a", b"\xff\n", b"1\n", b'"a"\n', b'{"bytes":"YQ=="}\n', b"null\n", b"[" * 5000),
    *(0, 1, True, 1.0, -0.0, 1.5, 2**64 - 1, 1e300, (), (1, ("a", b"b")), (True, ("a", b"b"))),
    *(pack({"a": [1]}), pack(2**70)),
]


def samples(module, name: str) -> tuple[list, list]:
    """Return keys and values of a bucket."""
    colours = list(module.Colour)
    if name == "Numbers":
        return INTEGERS, [0, -1, 2**5000]
    if name == "Ballots":
        ballots = [module.Ballot(0, ""), *(module.Ballot(n, o) for n in (9, 10) for o in OWNERS)]
        full = [module.Full(value, frozenset({10, -2})) for value in (1, 1.0, "1", b"1")]
        return [(b, seq) for b in ballots for seq in (0, 10)], [module.Empty(), *full]
    if name == "Records":
        keys = [None, 1, True, "A", "a/" * 200]
        maps = [FrozenMap(dict.fromkeys(some, True)) for some in ((), colours, colours[::-1])]
        return [module.Place(c, k, f) for c in colours for k in keys for f in (False, True)], maps
    return OPAQUES, OPAQUES


@pytest.mark.ci
@pytest.mark.slow(only=["Numbers"])
@pytest.mark.parametrize("name", ["Numbers", "Ballots", "Blobs", "Records"])
def test_names_are_safe_and_equal_for_equal_keys(module, name):
    format_, (keys, values) = Format(declared(module, name)), samples(module, name)
    names = [format_.name(key) for key in keys]
    for key, own in zip(keys, names, strict=True):
        assert 0 < len(own.encode("ascii")) <= 200
        assert "/" not in own
        assert own[0] != "."
        assert [other.lower() == own.lower() for other in names] == [k == key for k in keys]
        for value in values[:: 1 if key == keys[0] else 7]:
            content = format_.content(key, value)
            assert format_.keys(own, content) == (key,)
            assert format_.value(own, content) == value
    if name in ("Numbers", "Ballots"):
        assert [format_.name(key) for key in sorted(keys)] == sorted(names)


@pytest.mark.ci
def test_the_stored_format(module, tmp_path):
    """Users have these files, so they must not change."""
    written = [
        ("Numbers", 7, -1, "00000000000000000007", b"-1\n"),
        ("Numbers", -7, 0, "-99999999999999999992", b"0\n"),
        ("Numbers", 10**20, 0, "x0021100000000000000000000", b"0\n"),
        (
            "Ballots",
            (module.Ballot(2, "c-1"), 3),
            module.Full("é", frozenset({1})),
            "00000000000000000002,c.2d1,00000000000000000003",
            '{"Full":{"seen":[1],"value":"é"}}\n'.encode(),
        ),
        ("Blobs", "docs/Read.me", b"\x89PNG", "docs%2F!read.me", b"\x89PNG"),
        ("Blobs", ("a", 1), b"1\n", "@('a',1)", b'{"bytes":"MQo="}\n'),
        ("Blobs", "", True, "@''", b"true\n"),
        (
            "Blobs",
            "x" * 200,
            1.0,
            "x" * 135 + "@" + sha256(b"x" * 200).hexdigest(),
            b"x" * 200 + b"\n1.0\n",
        ),
    ]
    for service, key, value, name, content in written:
        opened = Opened(module, service, tmp_path.as_uri())
        opened("put", key, value)
        assert (tmp_path / service / "objects" / name).read_bytes() == content
        assert repr(opened("get", key)) == repr(value)


# --- against the generated code ---


def compare(module, name: str, url: str, calls: int, monkeypatch) -> None:
    declaration, random = declared(module, name), Random(name)
    with monkeypatch.context() as patch:
        # MinIO is refused for `delete` with `put_if_match`, but only concurrent calls show why.
        patch.delitem(declaration.operations, "delete")
        opened = Opened(module, name, url)
    code, (keys, values) = declaration.code(), samples(module, name)
    results = set()

    def both(operation: str, *arguments) -> None:
        result = opened(operation, *arguments)
        assert result == declaration.run(code, operation, arguments).result, (operation, arguments)
        results.add((operation, result if type(result) is bool and "put" in operation else None))

    for key in keys[:: 1 if name == "Blobs" else 3]:
        both("put", key, random.choice(values))
    for _ in range(calls):
        operation = random.choice(sorted(declaration.operations))
        key, value = random.choice(keys), random.choice(values)
        tag = code.objects.get(key) if random.random() < 0.6 else None
        arguments = {
            "put": (key, value),
            "put_if_absent": (key, value),
            "put_if_match": (key, random.choice(values) if tag is None else tag, value),
            "next_key": (random.choice([None, key, key, max(keys)]),)
            if "next" in operation
            else (),
        }
        both(operation, *arguments.get(operation, (key,)))
    assert {("put_if_match", True), ("put_if_match", False), ("put_if_absent", False)} <= results
    assert opened.objects() == {k: v for k, v in code.objects.items() if v is not None}
    assert getattr(opened.state().code, "keys", None) == getattr(code, "keys", None)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["Numbers", "Ballots", "Blobs", "Records"])
def test_random_calls_agree_with_the_generated_code(module, name, url, monkeypatch):
    compare(module, name, url, 60 if name == "Numbers" else 100, monkeypatch)


# --- races ---


@pytest.mark.ci
def test_a_race_has_one_winner(module, url):
    async def race() -> None:
        opening = (places.connect(declared(module, "Cells"), url, Caller("c1", None)) for _ in "ab")
        both = await asyncio.gather(*opening)
        assert both[0].instance == both[1].instance
        for key in range(5):
            held = []
            for operation in ("put_if_absent", "put_if_match"):
                values = [f"{operation}{n}" for n in range(6)]
                calls = (both[n % 2].call(operation, (key, *held, values[n])) for n in range(6))
                won = await asyncio.gather(*calls)
                assert won.count(True) == 1
                held = [await both[0].call("get", (key,))]
                assert held == [values[won.index(True)]]

    asyncio.run(race())


CHILD = """
import asyncio, os, sys
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.buckets import directory
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Unknown
from accordant_runtime.services.declaration import Declaration

module = load(sys.argv[1])
declaration = Declaration(module, "Cells", make_cluster(module))
directory.PATIENCE = 0.02

async def count():
    bucket = await places.connect(declaration, sys.argv[2], Caller("c1", None))
    while True:
        try:
            seen = await bucket.call("get", (0,))
            if await bucket.call("put_if_match", (0, seen, seen + 1)):
                os.write(1, b"%d\\n" % (seen + 1))
        except Unknown:
            pass

asyncio.run(count())
"""


@pytest.mark.ci
@pytest.mark.slow(only=["s3"])
def test_processes_count_through_pauses_and_kills(module, path, url):
    opened, random, won = Opened(module, "Cells", url), Random(1), []
    opened("put", 0, 0)
    command = [sys.executable, "-c", CHILD, str(path), url]
    reading, writing = os.pipe()
    with ExitStack() as stack:
        lines = stack.enter_context(open(reading))
        processes = [stack.enter_context(started(command, stdout=writing)) for _ in range(3)]
        os.close(writing)
        for turn in range(12):
            if turn in (8, 11):
                processes.pop().kill()
            # MinIO makes others wait for a client that pauses in a conditional write.
            paused = len(processes) > 1 and url.startswith("file") and random.choice(processes)
            if paused:
                paused.send_signal(signal.SIGSTOP)
            won += [int(lines.readline()) for _ in range(8)]
            if paused:
                paused.send_signal(signal.SIGCONT)
        processes.pop().kill()
        won += map(int, lines)
    assert len(set(won)) == len(won)
    assert list(opened.objects()) == [0]
    assert opened("get", 0) >= max(won)


# --- the directory ---


@pytest.mark.ci
@pytest.mark.parametrize(
    ("call", "pause"),
    [
        (("put_if_match", 1, 1, 2), (os, "rename")),
        (("delete", 1), (os, "rename")),
        (("next_key", None), (os, "listdir")),
    ],
    ids=["put_if_match", "delete", "next_key"],
)
def test_a_paused_holder_loses_the_lock_and_its_call(module, tmp_path, monkeypatch, call, pause):
    slow, other = (Opened(module, "Numbers", f"file:{tmp_path}") for _ in "ab")
    other("put", 1, 1)
    real = getattr(*pause)

    def paused(*paths):
        if "objects" in str(paths[-1]) or "objects" in str(paths[0]):
            monkeypatch.setattr(*pause, real)
            assert other("put_if_match", 1, 1, 3)
        return real(*paths)

    monkeypatch.setattr(directory, "PATIENCE", 0.01)
    monkeypatch.setattr(*pause, paused)
    with pytest.raises(Unknown, match="FileNotFoundError"):
        slow(*call)
    assert slow.objects() == {1: 3}
    assert not [*tmp_path.glob("*/drafts/*"), *tmp_path.glob("*/lock/*")]


@pytest.mark.ci
def test_every_answer_follows_a_sync(module, tmp_path, monkeypatch):
    opened, events = Opened(module, "Numbers", f"file:{tmp_path}"), []
    objects, rename = tmp_path / "Numbers/objects", os.rename

    def renaming(source, target):
        rename(source, target)
        events.extend(["rename"] * (objects in (Path(source).parent, Path(target).parent)))

    monkeypatch.setattr(bucket, "LEASE", float("inf"))
    opened("delete", 0)  # the first write also raises the progress counter
    monkeypatch.setattr(os, "rename", renaming)
    monkeypatch.setattr(directory, "sync", lambda file: events.append(os.fstat(file).st_size))
    monkeypatch.setattr(directory, "sync_directory", events.append)
    for call, expected in [
        (("put", 1, 10), [3, "rename", objects]),
        (("put_if_absent", 1, 10), [3, objects]),
        (("put_if_match", 1, 10, 100), [4, "rename", objects]),
        (("get", 1), [objects]),
        (("next_key", None), [objects]),
        (("delete", 1), ["rename", objects]),
        (("delete", 1), [objects]),
        (("get", 1), [objects]),
    ]:
        opened(*call)
        assert events == expected, call
        events.clear()


def test_what_a_killed_process_leaves_is_no_object(tmp_path, monkeypatch):
    monkeypatch.setattr(directory, "PATIENCE", 0.01)
    Opened(bucket_log, "Log", "file:store", directory=tmp_path)
    log = tmp_path / "store/Log"
    for left in ("lock/a/draft", "drafts/b/b/draft", "objects/.probe-c"):
        (log / left).parent.mkdir(parents=True, exist_ok=True)
        (log / left).write_text('{"Fence":')
    os.utime(log / "drafts/b", (0, 0))
    opened = Opened(bucket_log, "Log", "file:store", directory=tmp_path)
    assert opened.objects() == {}
    assert opened("put_if_absent", 0, bucket_log.Fence("s"))
    assert not [*log.glob("drafts/*"), *log.glob("lock/*")]


@pytest.mark.parametrize("during_a_call", [False, True])
@pytest.mark.parametrize("replaced", [False, True])
def test_nothing_is_answered_once_the_directory_has_moved(
    tmp_path, monkeypatch, replaced, during_a_call
):
    monkeypatch.setattr(bucket, "LEASE", float("inf"))
    opened, fence = Opened(bucket_log, "Log", f"file:{tmp_path}/store"), bucket_log.Fence("s")
    assert opened("put_if_absent", 0, fence)

    def move(*_):
        (tmp_path / "store").rename(tmp_path / "moved")
        if replaced:
            shutil.copytree(tmp_path / "moved", tmp_path / "store")

    if during_a_call:
        monkeypatch.setattr(directory, "sync_directory", move)
    else:
        move()
    for call in [("put_if_absent", 1, fence), ("get", 0), ("get", 1)]:
        with pytest.raises(ServiceError, match="while it was in use"):
            opened(*call)
    assert len([*tmp_path.glob("*/Log/objects/*1")]) == (1 + replaced if during_a_call else 0)


@pytest.mark.parametrize(("prepared", "modes"), [(False, {0o700, 0o600}), (True, {0o770, 0o660})])
def test_a_new_directory_is_private_and_a_prepared_one_shared(tmp_path, request, prepared, modes):
    umask = os.umask(0o002)
    request.addfinalizer(lambda: os.umask(umask))
    if prepared:
        (tmp_path / "store").mkdir(0o770)
        (tmp_path / "store/Log").mkdir(0o770)
    opened = Opened(bucket_log, "Log", f"file:{tmp_path}/store")
    assert opened("put_if_absent", 0, bucket_log.Fence("s"))
    assert {path.stat().st_mode & 0o777 for path in tmp_path.rglob("*")} == modes


# --- S3 ---


@contextmanager
def proxy(s3, rule):
    """Yield the URL of a proxy, and the list of the requests that it has seen.

    `rule(method, headers)` can edit the headers, which are signed again. It can return "drop", to
    hang up once the server has answered, or a status and a code with which to answer instead.
    """
    seen = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            del self.headers["Expect"], self.headers["Authorization"]
            seen.append(self.command)
            outcome = rule(self.command, self.headers)
            if isinstance(outcome, tuple):
                status, data = outcome[0], f"<Error><Code>{outcome[1]}</Code></Error>".encode()
                headers = [("x-amz-bucket-region", "eu-west-1")]
            else:
                address = f"http://{self.headers['Host']}{self.path}"
                signed = AWSRequest(self.command, address, dict(self.headers), body)
                S3SigV4Auth(Credentials(USER, PASSWORD), "s3", REGION).add_auth(signed)
                with closing(HTTPConnection("127.0.0.1", s3.server.port)) as server:
                    server.request(self.command, self.path, body, dict(signed.headers))
                    answer = server.getresponse()
                    status, data, headers = answer.status, answer.read(), answer.getheaders()
            if outcome == "drop":
                self.close_connection = True
                return
            self.send_response_only(status)
            for name, value in (dict(headers) | {"Content-Length": len(data)}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

        do_GET = do_PUT = do_DELETE = do_HEAD = forward  # noqa: N815 - http.server names them

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield s3.url(port=server.server_port), seen
        finally:
            server.shutdown()


@pytest.mark.ci
def test_a_doubtful_call_is_unknown_and_sent_once(module, s3, monkeypatch):
    monkeypatch.setattr(bucket, "LEASE", float("inf"))
    monkeypatch.setenv("AWS_MAX_ATTEMPTS", "5")
    faults = {}
    with proxy(s3, lambda method, _: faults.get(method)) as (url, seen):
        opened = Opened(module, "Cells", url)
        opened("put", 0, "a")
        for key, fault in enumerate(
            [
                "drop",
                (409, "ConditionalRequestConflict"),
                (500, "InternalError"),
                (503, "SlowDown"),
                (301, "PermanentRedirect"),
                (307, "TemporaryRedirect"),
                (403, "AccessDenied"),
                (404, "NoSuchBucket"),
                (412, "FromSomeProxy"),
            ],
            start=1,
        ):
            for call, requests in [
                (("put_if_absent", key, "b"), ["PUT"]),
                (("put_if_match", 0, "a", "a"), ["GET", "PUT"]),
                (("put", 0, "a"), ["PUT"]),
                (("get", 0), ["GET"]),
                (("next_key", None), ["GET"]),
            ]:
                faults = {requests[-1]: fault}
                seen.clear()
                with pytest.raises(Unknown):
                    opened(*call)
                assert seen == requests, (fault, call)
        faults = {}
        assert opened.objects() == {0: "a", 1: "b"}


@pytest.mark.slow
def test_a_tag_is_the_content_whatever_the_etag(module, s3):
    encrypted, between = s3.server.new_bucket(encrypted=True), []

    def rule(method, _):
        return between.pop()() if between and method == "PUT" else None

    def deleted():
        (name,) = (name for name in encrypted.names() if "/objects/" in name)
        s3.server.client.delete_object(Bucket=encrypted.name, Key=name)
        return 404, "NoSuchKey"  # as S3 answers

    with proxy(encrypted, rule) as (url, seen):
        opened, other = Opened(module, "Cells", url), Opened(module, "Cells", encrypted.url())
        other("put", 0, 1)
        between.append(lambda: other("put", 0, 1))
        seen.clear()
        assert opened("put_if_match", 0, 1.0, "b") is True
        assert seen.count("PUT") == 2
        between.extend([lambda: other("put", 0, "b")] * 5)
        with pytest.raises(Unknown, match="rewritten"):
            opened("put_if_match", 0, "b", "c")
        between.append(lambda: other("put", 0, "c"))
        assert opened("put_if_match", 0, "b", "d") is False
        between.append(deleted)
        assert opened("put_if_match", 0, "c", "e") is False
        assert opened.objects() == {}


@pytest.mark.ci
@pytest.mark.parametrize("header", ["If-None-Match", "If-Match"])
def test_a_store_that_ignores_a_condition_is_refused(s3, header):
    with proxy(s3, lambda _, headers: headers.__delitem__(header)) as (url, _):
        assert f"does not honour {header}," in refusal(bucket_log, "Log", url)
    assert s3.names() == []


@pytest.mark.ci
def test_a_store_that_would_undo_a_deletion_is_refused(module, s3):
    last = [None]

    def store(revives: bool):
        def rule(method, headers):
            missing, last[0] = last[0] == "DELETE", method
            if missing and "If-Match" in headers:
                return headers.__delitem__("If-Match") if revives else (404, "NoSuchKey")
            return None

        return proxy(s3, rule)

    with store(revives=True) as (url, _):
        assert "If-Match on a missing object" in refusal(module, "Numbers", url)
    with store(revives=False) as (url, _):
        assert Opened(module, "Numbers", url).objects() == {}
    assert s3.names() == ["data/Numbers/identity.json"]


def listing(monkeypatch, rule):
    """Let `rule(keys, after, count)` choose the page from all keys that MinIO has in the folder."""
    send = S3._send

    def sending(self, method, *refusals, **parameters):
        if method != "list_objects_v2":
            return send(self, method, *refusals, **parameters)
        found = send(self, method, Prefix=parameters["Prefix"]).get("Contents", ())
        after = parameters.get("ContinuationToken") or parameters.get("StartAfter", "")
        page = rule([one["Key"] for one in found], after, parameters["MaxKeys"])
        if isinstance(page, dict):
            return page
        return {"Contents": [{"Key": key} for key in page], "IsTruncated": False}

    monkeypatch.setattr(S3, "_send", sending)


def above(keys, after):
    return [key for key in keys if key > after]


def without_start_after(keys, after, count):
    if after:
        raise bucket.Refused("501 NotImplemented")
    return keys[:count]


DISORDERS = {
    "reversed": lambda keys, after, count: above(keys, after)[::-1][:count],
    "sorts each page": lambda keys, after, count: above(keys, after)[-count:],
    "ignores StartAfter": lambda keys, _, count: keys[:count],
    "refuses StartAfter": without_start_after,
    "includes StartAfter": lambda keys, after, count: [k for k in keys if k >= after][:count],
    "encodes": lambda keys, after, count: [quote(key) for key in above(keys, after)][:count],
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("disorder", DISORDERS)
def test_a_store_that_lists_out_of_order_is_refused(module, s3, monkeypatch, disorder):
    listing(monkeypatch, DISORDERS[disorder])
    assert "general purpose bucket" in refusal(module, "Cells", s3.url())
    assert s3.names() == []
    monkeypatch.delitem(declared(module, "Cells").operations, "next_key")
    assert Opened(module, "Cells", s3.url()).objects() == {}


@pytest.mark.regression
@pytest.mark.ci
def test_a_faulty_listing_gives_no_wrong_answer(module, s3, monkeypatch):
    opened = Opened(module, "Cells", s3.url())
    for key in (1, 2, 3):
        opened("put", key, "v")
    s3.server.client.put_object(Bucket=s3.name, Key="data/Cells/objects/", Body=b"")
    assert [opened("next_key", after) for after in (None, 1, 3)] == [1, 2, None]
    for disorder in ("reversed", "ignores StartAfter", "includes StartAfter"):
        with monkeypatch.context() as patch:
            listing(patch, DISORDERS[disorder])
            with pytest.raises(ServiceError, match="does not list names in order"):
                opened("next_key", 1)

    def empty_at_first(keys, after, _):
        more = {"IsTruncated": True, "NextContinuationToken": "next"}
        return keys[-2:] if after == "next" else more

    with monkeypatch.context() as patch:
        listing(patch, empty_at_first)
        assert opened("next_key", 1) == 2
    for page in ({}, {"IsTruncated": True}, {"IsTruncated": True, "NextContinuationToken": "a"}):
        with monkeypatch.context() as patch:
            listing(patch, lambda *_, page=page: page)
            with pytest.raises(Unknown, match="neither ends"):
                opened("next_key", 1)


@pytest.mark.slow
def test_missing_rights_stop_the_start(s3, monkeypatch):
    Opened(bucket_log, "Log", s3.url())
    for denied in ("GET", "PUT", "DELETE"):
        with proxy(s3, lambda m, _, d=denied: (403, "AccessDenied") if m == d else None) as (
            url,
            _,
        ):
            assert "s3:DeleteObject" in refusal(bucket_log, "Log", url)
    assert "create the bucket" in refusal(bucket_log, "Log", s3.url().replace("test-", "none-"))
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", PASSWORD + "x")
    assert "check the credentials" in refusal(bucket_log, "Log", s3.url())
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    assert "no credentials" in refusal(bucket_log, "Log", s3.url())
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    assert "no credentials" in refusal(bucket_log, "Log", s3.url())


@pytest.mark.slow
def test_a_start_survives_lost_answers(module, s3):
    with proxy(s3, lambda *_: "drop" if len(seen) % 3 == 1 else None) as (url, seen):
        instance = Opened(module, "Cells", url).connection.instance
    assert instance == Opened(module, "Cells", s3.url()).connection.instance
    assert s3.names() == ["data/Cells/identity.json"]


@pytest.mark.slow
def test_calls_resume_after_a_restart_of_the_server(s3):
    opened, fence = Opened(bucket_log, "Log", s3.url()), bucket_log.Fence("s")
    assert opened("put_if_absent", 0, fence)
    s3.server.kill()
    with pytest.raises(Unknown):
        opened("get", 0)
    assert "check the URL's endpoint" in refusal(bucket_log, "Log", s3.url())
    s3.server.start()
    assert opened("get", 0) == fence


@pytest.mark.ci
def test_a_cancelled_call_holds_up_nothing(s3):
    arrived, released, holding = threading.Event(), threading.Event(), []

    def rule(*_):
        if holding:
            arrived.set()
            released.wait()

    async def cancel(connection) -> None:
        call = asyncio.create_task(connection.call("get", (0,)))
        await asyncio.to_thread(arrived.wait)
        call.cancel()
        await connection.close()
        with pytest.raises(asyncio.CancelledError):
            await call

    with proxy(s3, rule) as (url, _):
        opened = Opened(bucket_log, "Log", url)
        holding.append(True)
        asyncio.run(cancel(opened.connection))
        released.set()


# --- identity ---


def test_wrong_urls_are_refused(tmp_path, monkeypatch, request):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    closed = socket.socket()
    request.addfinalizer(closed.close)
    closed.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{closed.getsockname()[1]}"
    (tmp_path / "file").touch()
    endpoint = f"endpoint=http://{address}"
    for url, advice in [
        ("file:", "file:DIRECTORY"),
        ("file://host/x", "file:DIRECTORY"),
        ("file:file", "can write"),
        ("file:missing/store", "can write"),
        (f"s3:bucket?{endpoint}", "s3://BUCKET/PREFIX"),
        (f"s3://bucket/a/../b?{endpoint}", "s3://BUCKET/PREFIX"),
        (f"s3://user:{PASSWORD}@bucket/a?{endpoint}", "takes no credentials"),
        (f"s3://bucket/a?{endpoint}&secret={PASSWORD}", "takes no credentials"),
        (f"s3://bucket/a?endpoint=http://user:{PASSWORD}@{address}", "takes no credentials"),
    ]:
        assert advice in refusal(bucket_log, "Log", url, directory=tmp_path)
    assert "not a `Bucket`" in refusal(bucket_log, "Manifest", "file:store", directory=tmp_path)
    assert os.listdir(tmp_path) == ["file"]


def test_an_endpoint_may_have_a_path(monkeypatch):
    from accordant_runtime.services.buckets import s3

    monkeypatch.setattr(s3, "S3", lambda name, prefix, **options: options)
    endpoint = "https://project.example/storage/v1/s3"
    opener = s3._opener(SimpleNamespace(name="Log"), f"s3://bucket/a?endpoint={endpoint}")
    assert opener() == {"endpoint": endpoint}


@pytest.mark.ci
@pytest.mark.slow(only=["s3"])
def test_a_place_keeps_to_its_service_and_instance(url, tmp_path):
    assert "no state" in refusal(bucket_log, "Log", url, instance="lost")
    assert not (tmp_path / "store").exists()
    log, archive = Opened(bucket_log, "Log", url), Opened(bucket_log, "Archive", url)
    assert log("put_if_absent", 0, bucket_log.Fence("s"))
    assert archive("get", 0) is None
    other = archive.connection.instance
    assert f"has used the instance {other}" in refusal(bucket_log, "Log", url, instance=other)
    again = Opened(bucket_log, "Log", url, instance=log.connection.instance)
    assert again.objects() == {0: bucket_log.Fence("s")}

    store = log.connection._store
    identity = json.loads(store.read("identity.json"))
    for change, advice in [({"protocol": "Other"}, "Other.Log"), ({"layout": 2}, "newer")]:
        store.write("identity.json", json.dumps(identity | change).encode())
        assert advice in refusal(bucket_log, "Log", url)
    store.write("identity.json", None)
    assert "objects but no identity.json" in refusal(bucket_log, "Log", url)


@pytest.mark.ci
def test_updates_of_the_identity_are_atomic(url):
    def adding(name):
        return lambda old: msgspec.structs.replace(old, founding=old.founding | {name: "x"})

    def overtaken(old):
        if "other" not in old.founding:
            asyncio.run(other.update_identity(adding("other")))
        return adding("one")(old)

    def refusing(_):
        raise error

    one, other = (Opened(bucket_log, "Log", url).connection for _ in "ab")
    before, error = json.loads(one._store.read("identity.json")), ServiceError("no")
    asyncio.run(one.update_identity(overtaken))
    with pytest.raises(ServiceError) as caught:
        asyncio.run(one.update_identity(refusing))
    assert caught.value is error
    after = json.loads(one._store.read("identity.json"))
    assert after == before | {"founding": before["founding"] | {"other": "x", "one": "x"}}


@pytest.mark.regression(only=["directory"])
@pytest.mark.slow(only=["s3"])
@pytest.mark.ci
def test_a_restored_store_is_noticed_once(module, url, monkeypatch):
    def stop(reason):
        raise ServiceError(reason)

    monkeypatch.setattr(bucket, "LEASE", 0)
    reasons = []
    one, other = (Opened(module, "Cells", url, went_back=reasons.append) for _ in "ab")
    store = one.connection._store
    one("put", 0, "old")
    backup = {name: store.read(name) for name in ("progress", f"objects/{0:020}")}
    other("put", 0, "new")
    assert one("get", 0) == "new"
    seen = one.connection.seen
    Opened(module, "Cells", url, seen=seen, went_back=stop)
    assert reasons == []
    for name, content in backup.items():
        store.write(name, content)
    assert "this node has seen it at 2" in refusal(module, "Cells", url, seen=seen, went_back=stop)
    assert [one("get", 0), one("put", 0, "again"), one("get", 0)] == ["old", None, "again"]
    assert len(reasons) == 1


def test_concurrent_writers_raise_no_false_alarm(module, tmp_path, monkeypatch):
    async def main():
        calls = (one.connection.call("put", (n, n)) for n in range(10) for one in both)
        await asyncio.gather(*calls)

    monkeypatch.setattr(bucket, "LEASE", 0)
    monkeypatch.setattr(directory, "PATIENCE", 60)
    reasons = []
    both = [Opened(module, "Cells", f"file:{tmp_path}", went_back=reasons.append) for _ in "ab"]
    asyncio.run(main())
    assert reasons == []
    assert int(both[0].connection.seen) > 0


@pytest.mark.ci
def test_foreign_objects_are_reported(module, tmp_path):
    opened, objects = Opened(module, "Numbers", f"file:{tmp_path}"), tmp_path / "Numbers/objects"
    (objects / f"{1:020}").write_text('"7"\n')
    (objects / "2").write_text("7\n")
    for call in [("get", 1), ("put_if_match", 1, 7, 8), ("next_key", 1)]:
        with pytest.raises(ServiceError, match="was not written by Numbers"):
            opened(*call)
    with pytest.raises(ServiceError, match="was not written by Numbers"):
        opened.state()
    with pytest.raises(Unknown, match="too large"):
        opened("put", 10**200, 0)
    assert opened("next_key", -(10**300)) == 1


@pytest.fixture(scope="module")
def versions(tmp_path_factory):
    """An old module, and new ones by what is recorded as proved about the upgrade."""
    folder = tmp_path_factory.mktemp("versions")
    old, new = (
        compile_text(spec({"Cells": ("int", "int", f"get put {more}")}))
        for more in ("delete", "put_if_match")
    )
    modules = {}
    for name in ("old", "unproved", "stop", "rolling"):
        proved = None if name == "unproved" else name
        upgrades = [] if name == "old" else [previous(old, new, proved=proved)]
        protocol = (old if name == "old" else new).protocol
        text = emit(protocol, spec_path="b.accord", proved=False, upgrades=upgrades)
        (folder / f"{name}.py").write_text(text)
        modules[name] = load(folder / f"{name}.py")
    return modules


@pytest.mark.slow
def test_an_upgrade_keeps_the_old_version_out(versions, tmp_path, monkeypatch):
    slept = []  # time passes only while somebody waits
    clock = SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept))
    monkeypatch.setattr(bucket, "time", clock)
    url = f"file:{tmp_path}"
    idle, busy = (Opened(versions["old"], "Cells", url) for _ in "ab")
    idle("put", 0, 1)
    assert "Prove the upgrade" in refusal(versions["unproved"], "Cells", url)
    read, new = busy.connection._store.read, []

    def upgraded_meanwhile(name):
        if name.startswith("objects/"):
            new.append(Opened(versions["stop"], "Cells", url))
            assert new[0]("put_if_match", 0, 1, 2)
        return read(name)

    monkeypatch.setattr(busy.connection._store, "read", upgraded_meanwhile)
    with pytest.raises(ServiceError, match="use the newer module"):
        busy("get", 0)
    with pytest.raises(ServiceError, match="use the newer module"):
        idle("put", 0, 3)
    assert "use the newer module" in refusal(versions["old"], "Cells", url)
    assert new[0].objects() == {0: 2}


@pytest.mark.ci
def test_a_rolling_upgrade_admits_both_versions(versions, tmp_path, monkeypatch):
    monkeypatch.setattr(bucket, "LEASE", 0)
    old = Opened(versions["old"], "Cells", f"file:{tmp_path}")
    new = Opened(versions["rolling"], "Cells", f"file:{tmp_path}")
    old("put", 0, 1)
    assert new("put_if_match", 0, 1, 2)
    assert old("get", 0) == 2
    identity = json.loads((tmp_path / "Cells/identity.json").read_text())
    assert {"delete", "put_if_match"} <= set(identity["operations"])
