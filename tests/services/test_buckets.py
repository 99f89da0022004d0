"""A `Bucket` in a directory and on S3."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import subprocess
import sys
import threading
import traceback
from contextlib import contextmanager
from functools import cache
from hashlib import sha256
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random

import pytest
from accordant.emit import emit
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.payloads import pack
from accordant_runtime.services import bucket, directory, places
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.objects import Format
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from generated import bucket_log
from tests.compiling import compile_text
from tests.processes import started
from tests.servers.minio import PASSWORD, REGION, USER, s3  # noqa: F401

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


@pytest.fixture(params=["directory", pytest.param("s3", marks=pytest.mark.ci)])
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


@pytest.mark.parametrize("name", ["Numbers", "Ballots", "Blobs", "Records"])
def test_random_calls_agree_with_the_generated_code(module, name, url, monkeypatch):
    compare(module, name, url, 80, monkeypatch)
