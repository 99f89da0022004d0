"""The cache never changes a verdict, survives damage, and stays within its limit."""

import json
import os
import shutil
from pathlib import Path

import pytest
from accordant.cache import Cache, key_of, keys
from accordant.cache.store import Store
from accordant.native import build
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import force_setattr, replace

from tests.command.running import ONCE, ROOT, run
from tests.compiling import model_of
from tests.thorough import examples

RETRY = (ROOT / "tests" / "modelcheck" / "liveness" / "retry_good.accord").read_text("utf-8")
RETRY += "\npossible can_arrive:\n    Server.got\n"
SWAPS = [
    ("arm ", "disarm "),
    ("true", "false"),
    ("durable ", ""),
    ("not ", ""),
    ("when ", "when not "),
    (" single", " single stops"),
    ("implies", "and"),
    (" = ", " != "),
    ("arrives:", "arrives without retry:"),
    ("can_arrive:", "can_arrive without Client:"),
]


def edits(text):
    lines = text.splitlines(keepends=True)
    for number, line in enumerate(lines):
        swapped = [line.replace(old, new, 1) for old, new in SWAPS if old in line]
        for changed in swapped + [""] * line.startswith(" " * 8):
            yield text, "".join([*lines[:number], changed, *lines[number + 1 :]])


def verdicts(text, *options):
    Path("spec.accord").write_text(text)
    result = run("verify", "--json", "--jobs=1", "--infer-time=0.01", *options, "spec.accord")
    if result.code == 2:
        return result.code, []
    (report,) = json.loads(result.out)
    claims = (*report["properties"], *report["possibilities"], *report["eventualities"])
    return result.code, [(claim["name"], claim["status"]) for claim in claims]


OPTIONS = [(), ("--only=arrives",), ("--only=asked",), ("--liveness-states=3",), ("--seed=1",)]
HURRIED = [("--search=0.001",), ("--timeout=0.001",)]


@pytest.mark.slow
@settings(max_examples=examples(25), deadline=None, suppress_health_check=list(HealthCheck))
@given(
    st.sampled_from([*edits(RETRY), *edits(ONCE)]),
    st.sampled_from(OPTIONS + HURRIED),
    st.sampled_from(OPTIONS),
)
def test_a_warm_cache_changes_no_verdict(edit, earlier, options):
    compare_warm_with_cold(*edit, earlier, options)


@pytest.mark.regression
@pytest.mark.ci
def test_a_warm_cache_hides_neither_a_lost_timer_nor_a_lower_limit():
    without_timer = RETRY.replace("to Server\n        arm retry", "to Server")
    compare_warm_with_cold(RETRY, without_timer, (), ())
    compare_warm_with_cold(RETRY, RETRY, (), ("--liveness-states=3",))


def compare_warm_with_cold(original, edited, earlier, options):
    assert verdicts(original)[0] == 0
    verdicts(edited, "--search=2", *earlier)
    code, claims = verdicts(edited, "--search=2", *options)
    if code == 0:
        assert verdicts(edited, "--no-cache", *options) == (code, claims)


@pytest.mark.regression
@pytest.mark.ci
def test_a_key_has_every_field_but_no_location():
    model = model_of(RETRY)
    assert key_of(model) == key_of(model_of(f"# A comment.\n{RETRY}"))
    for part in (model, model.actions[0], model.timers[0], model.eventualities[0]):
        for field in part.__struct_fields__:
            other = replace(part)
            force_setattr(other, field, "other")  # which a constructor may refuse
            assert key_of(other) != key_of(part)
    with pytest.raises(TypeError):
        key_of(object())


def test_the_program_includes_c_sources_and_the_platform(work, monkeypatch):
    monkeypatch.setattr(keys, "_folders", lambda package: [work])
    seen = {keys.program_key.__wrapped__()}
    for text in ("int a;", "int b;"):
        (work / "engine.h").write_text(text)
        seen.add(keys.program_key.__wrapped__())
    monkeypatch.setattr(keys.platform, "machine", lambda: "another")
    assert len({*seen, keys.program_key.__wrapped__()}) == 4


def test_proofs_of_another_version_are_only_hints(work):
    Cache(work, "old").store("d", {"a"})
    new = Cache(work, "new")
    assert (new.find("d", {"a"}), new.near("d")) == (None, (frozenset("a"),))
    new.store("d", {"b"})
    assert new.find("d", {"a"}) is None


@pytest.mark.slow
def test_damaged_entries_are_rebuilt(work):
    first = verdicts(RETRY, "--cache=own")
    for entry in Store(work / "own").entries():
        entry.path.write_bytes(entry.path.read_bytes().replace(b"0", b"1")[:-1])
    assert verdicts(RETRY, "--cache=own") == first


@pytest.mark.skipif(build.compiler() is None, reason="there is no C compiler")
def test_a_library_that_does_not_load_is_compiled_again(monkeypatch):
    monkeypatch.setattr(Store, "read", lambda *_: b"built for another system")
    assert build.load(["int seven(void){return 7;}"]).seven() == 7


@pytest.mark.ci
def test_the_least_recently_used_entries_go_first(work, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE_MB", "1")
    store = Store(work)
    for number in range(60):
        store.write("states", str(number), bytes(50_000))
        os.utime(store.path("states", str(number)), (number, number))
        assert store.read("states", "0") is not None
        assert sum(entry.size for entry in store.entries()) <= 1 << 20
    assert [store.read("states", key) is None for key in ("1", "59")] == [True, False]


def test_only_the_newest_checkpoint_may_exceed_the_limit(work, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE_MB", "1")
    store = Store(work)
    store.write("proofs", "small", b"core")
    for key in ("first", "second"):
        store.write("states", key, bytes(2 << 20))
        os.utime(store.path("states", key), (1, 1))
    kept = {store.path("proofs", "small"), store.path("states", "second")}
    assert {entry.path for entry in store.entries()} == kept


@pytest.mark.ci
def test_clear_deletes_entries_and_nothing_else(work):
    assert run("verify", "--cache=.", "once.accord").code == 0
    own = [work / "ab" / "mine.json", work / "native" / "ab.so"]
    for path in own:
        path.parent.mkdir(exist_ok=True)
        shutil.copy("once.accord", path)
    shown = json.loads(run("cache", "--json", "--cache=.").out)
    assert (shown["status"], shown["kinds"]["reports"]["files"]) == ("ok", 1)
    assert run("cache", "clear", "--cache=.").out.splitlines()[-1].startswith("0.0 of 512 MB")
    assert all(path.exists() for path in own)


def test_a_bad_limit_is_refused(monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE_MB", "lots")
    result = run("verify", "once.accord")
    assert result.code == 2
    assert "ACCORDANT_CACHE_MB is `lots`" in result.err
