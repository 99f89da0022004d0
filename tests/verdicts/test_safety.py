"""Small specs on which a shortcut of the compiler or the cache would give a wrong verdict."""

from pathlib import Path

import accordant
import pytest

HERE = Path(__file__).parent


@pytest.fixture
def verified(tmp_path, monkeypatch):
    """Verify texts, one after the other, with one cache that is empty at first."""
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))

    def run(text):
        path = tmp_path / "spec.accord"
        path.write_text(text, "utf-8")
        return accordant.verify(path, jobs=1)

    return run


def text_of(name):
    return (HERE / f"{name}.accord").read_text("utf-8")


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", sorted(path.stem for path in HERE.glob("*.accord")))
def test_the_verdict_of_the_first_line(name, verified):
    text = text_of(name)
    expected = text.split()[2].rstrip(".")
    for comment in ("", "# The report is not in the cache now, but the proofs are.\n"):
        assert verified(comment + text).status == expected


NESTED = """protocol P
enum Tag: Red, Green{more}
request Add(item: set Tag)
role N single:
    durable items: list set Tag
    on request Add(item): items += item
safety few: forall item in N.items: size(item) <= 2
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("before", "after"),
    [
        (text_of("cache_enum").replace("Green, Blue\n", "Green\n"), text_of("cache_enum")),
        (NESTED.format(more=""), NESTED.format(more=", Blue")),
    ],
    ids=["record", "list"],
)
def test_a_proof_is_not_reused_after_an_enum_has_grown(before, after, verified):
    """The claim holds only because the enum is small, which makes its proof `vacuous`."""
    assert [verified(text).status for text in (before, after, before)] == [
        *("vacuous", "refuted", "vacuous")
    ]


@pytest.mark.ci
@pytest.mark.slow(but=["set int-{7, 100}-sum(N.v) != 107"])
@pytest.mark.parametrize(
    ("type_", "initial", "claim"),
    [
        ("set int", "{7, 100}", "sum(N.v) != 107"),
        ("set int", "range(3, 40)", "size(N.v) != 37"),
        ("set (int, int)", "{(7, 50)}", "(7, 50) not in N.v"),
        ("set list int", "{[7]}", "[7] not in N.v"),
        ("map N to option int", "some 7", "N.v[N] != some 7"),
    ],
)
def test_integers_of_an_initial_value_stay_in_a_counterexample(type_, initial, claim, verified):
    text = f"""protocol P
request Go
role N single:
    durable v: {type_} = {initial}
    durable gone: bool
    on request Go: gone := true
safety s: {claim} or not N.gone
"""
    assert verified(text).status == "refuted"


INDEXED = """protocol P
record Entry(t: int, v: int)
request Put(x: int)
request Look
role N single:
    durable log: list Entry
    durable seen: bool
    on request Put(x): log += Entry(x, x)
    on request Look when {guard}: seen := true
safety seen_entries: N.seen implies N.log != []
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("test", ["log[0] is Entry(_, _)", "(true, log[0]) is (true, _)"])
def test_code_must_keep_the_subject_of_any_pattern_in_range(test, verified):
    result = verified(INDEXED.format(guard=test))
    assert result.claim("index in range at line 9").status == "refuted"
    assert verified(INDEXED.format(guard=f"log != [] and {test}")).status == "proved"


def test_a_role_that_never_crashes_takes_no_idle_step(verified):
    text = text_of("step_crash").replace("N single:", "N single never crashes:")
    assert verified(text).status == "proved"


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", ["_order", "repr"])
def test_a_sort_key_is_not_known_by_its_name(name, tmp_path):
    built = accordant.build(HERE / "sort_key.accord", output=tmp_path)
    text = built.path.read_text("utf-8")
    key = f"    def {name}(self, x: int) -> int:\n        self.frozen = False\n        return x\n\n"
    handler, call = "    def on_request_flush(", "sorted(self.nums, key=_order)"
    assert text.count(handler) == text.count(call) == 1
    edited = text.replace(handler, key + handler).replace(
        call, f"sorted(self.nums, key=self.{name})"
    )
    built.path.write_text(edited, "utf-8")
    assert accordant.validate(built.path, spec=HERE / "sort_key.accord").status == "unknown"
