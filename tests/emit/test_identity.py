"""`SPEC_SHA256`: what changes it, what does not, and that it never changes by itself."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import get_args

import pytest
from accordant.emit.identity import IGNORED, UNORDERED, canonical, spec_hash
from accordant.syntax import digest
from accordant.typecheck.tree import checked, types
from msgspec import defstruct
from msgspec.structs import asdict

from tests.compiling import ROOT, compile_spec, compile_text

PINNED = json.loads((Path(__file__).parent / "hashes.json").read_text())
"""By spec, its hash and its legacy hash. Data on disks carries these: they are not goldens."""

SPEC = """protocol Post
opaque Item
enum Kind: Plain, Urgent
quorum Most of Server: 2 * size > total
request Add(item: Item, spare: Item)
request Stop
message Carry(item: Item, kind: Kind)
message Yes
message No
output Done
ask wanted: bool
ghost reply: bool for asked
role Client:
    durable pending: set Item
    agreed: set Server
    timer resend after 10 to 20
    on request Add(one, _):
        pending += one
        arm resend
    on timeout resend:
        for each in pending: broadcast Carry(each, Plain) to Server
    on Yes from server when server not in agreed: agreed += server
    on Yes when agreed includes Most: output Done
    on request Stop: become Off
    on start: agreed := {}
    state On (initial):
        on No: become Off
    state Off:
        on No: become On
role Server stops:
    durable got: bool
    on Carry(_, _):
        if got: reply No
        else: reply Yes
        got := true
        reply := true
safety asked: reply implies sent Carry(_, _)
"""


def hashed(text):
    return spec_hash(compile_text(text).protocol)


def edit(*pairs, text=SPEC):
    for old, new in zip(pairs[::2], pairs[1::2], strict=True):
        assert old in text
        text = text.replace(old, new)
    return text


def swap(first, second, text=SPEC):
    return edit(first, "@", second, first, "@", second, text=text)


def between(start, end, text=SPEC):
    return text[text.index(start) : text.index(end)]


def swap_roles(text):
    client = between("role Client", "role Server", text)
    return swap(client, between("role Server", "safety", text), text)


SAME = {
    "loop variable": edit("each", "another"),
    "parameter": edit("(one, _)", "(first, second)", "+= one", "+= first"),
    "named sender": edit("on Carry(_, _):", "on Carry(_, _) from c:", "reply No", "send No to c"),
    "layout": edit("if got: reply No", "if (got):  # again\n            reply No"),
    "documentation": edit("role Client:", 'role Client:\n    """Asks."""'),
    "unreachable": edit("        pending += one", "        unreachable\n        pending += one"),
    "delay": edit("10 to 20", "30 to 40"),
    "if idle": edit("arm resend", "arm resend if idle"),
    "volatile output": edit("output Done\nask", "output Done volatile\nask"),
    "property": edit("reply implies", "not reply or"),
    "unused quorum": SPEC + "quorum All of Server: size >= total\n",
    "ghost with its type, loop, branch and let": edit(
        "opaque Item",
        "opaque Item\ncounter Count",
        "    agreed: set",
        "    ghost n: Count\n    ghost seen: set Item\n    agreed: set",
        "        arm resend",
        "        arm resend\n        let k = one\n        if k in pending: n := n.next\n"
        "        for p in pending: seen += p\n        assert one in seen",
    ),
    "order of requests": swap("request Add(item: Item, spare: Item)\n", "request Stop\n"),
    "order of variables": swap("durable pending: set Item", "agreed: set Server"),
    "order of handlers": swap("on request Stop: become Off", "on start: agreed := {}"),
    "order of states": swap(
        between("    state On", "    state Off"), between("    state Off", "role Server")
    ),
    "order of roles": swap_roles(SPEC),
}
DIFFERENT = {
    "statements that begin with a ghost's name": swap("reply No", "reply Yes"),
    "which local is used": edit("(one, _)", "(_, one)"),
    "threshold": edit("2 * size > total", "3 * size > 2 * total"),
    "durability": edit("durable got", "got"),
    "initial value": edit("got: bool", "got: bool = true"),
    "initial state": edit(" (initial)", "", "state Off", "state Off (initial)"),
    "variable name": edit("pending", "waiting"),
    "field name": edit("kind: Kind", "sort: Kind"),
    "fault model": edit(" stops", ""),
    "given up": edit(
        "Stop: become", "Stop:\n        assume forall s: Server: s is down\n        become"
    ),
    "timer operation": edit("arm resend", "disarm resend"),
    "question for a ghost": edit("        if got", "        let w = ask wanted\n        if got"),
    "order of messages": swap("message Yes", "message No"),
    "order of members": edit("Plain, Urgent", "Urgent, Plain"),
    "order of rival handlers": swap(
        between("on Yes from", "on Yes when"), between("on Yes when", "on request Stop")
    ),
    "order of statements": swap(
        between("if got", "got := true"), between("got := true", "reply := true")
    ),
}


@pytest.mark.parametrize("name", SAME)
def test_the_same_program_has_the_same_hash(name):
    assert hashed(SAME[name]) == hashed(SPEC)


@pytest.mark.parametrize("name", DIFFERENT)
def test_another_program_has_another_hash(name):
    assert hashed(DIFFERENT[name]) != hashed(SPEC)


@pytest.mark.regression
@pytest.mark.ci
def test_order_counts_where_it_decides_the_stored_name_of_a_timer():
    text = edit("    durable got: bool", "    durable got: bool\n    timer resend")
    assert hashed(swap_roles(text)) != hashed(text)


@pytest.mark.regression
@pytest.mark.ci
def test_if_idle_keeps_the_legacy_hash_and_a_condition_on_idle_does_not():
    def legacy(text):
        return digest(compile_text(text).source)

    assert legacy(SAME["if idle"]) == legacy(SPEC)
    named = edit("got", "idle")
    assert legacy(named) != legacy(edit("if idle", "if not idle", text=named))


def test_a_new_field_counts_unless_it_has_its_default(monkeypatch):
    grown = defstruct("Protocol", [("new", bool, False)], bases=(checked.Protocol,), frozen=True)
    for table in IGNORED, UNORDERED:
        monkeypatch.setitem(table, grown, table[checked.Protocol])
    fields = asdict(compile_text(SPEC).protocol)
    assert spec_hash(grown(**fields)) == hashed(SPEC)
    assert spec_hash(grown(**fields, new=True)) != hashed(SPEC)


@pytest.mark.ci
@pytest.mark.slow(but=["specs/reliable_broadcast.accord", "tests/lower/lowering/tables.accord"])
@pytest.mark.parametrize("path", PINNED)
def test_hashes_are_pinned(path):
    compiled = compile_spec(path)
    assert [spec_hash(compiled.protocol), digest(compiled.source)] == PINNED[path]


@pytest.mark.slow
def test_the_pins_cover_every_kind_of_node():
    text = "".join(canonical(compile_spec(path).protocol) for path in PINNED)
    unions = checked.Expression, checked.Statement, checked.Pattern, checked.Event, types.Type
    kinds = {kind.__name__ for union in unions for kind in get_args(union)}
    never_code = {"Assume", "CallDefinition", "Comprehension", "InPhase", "IsFaulty"}
    never_code |= {"Quantified", "Recalled", "Sent", "Survives"}
    never_code |= {
        "Age",
        "Ahead",
        "Armed",
        "Deadline",
        "Linearize",
        "Operation",
        "Pending",
        "PendingSum",
        "QuorumOf",
    }
    never_code |= {"Call", "Perform", "Control"}  # these count as what they expand to
    assert kinds - set(re.findall(r"(\w+)\(", text)) == never_code


@pytest.mark.slow
def test_the_hash_seed_does_not_matter():
    program = (
        "from accordant.emit.identity import spec_hash; from tests.compiling import compile_spec;"
        "print(spec_hash(compile_spec('specs/paxos.accord').protocol))"
    )
    for seed in "1", "2":
        env = {**os.environ, "PYTHONHASHSEED": seed}
        found = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, env=env)
        assert found.decode().strip() == PINNED["specs/paxos.accord"][0]
