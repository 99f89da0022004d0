"""What `Next:` says of a failing step, and from which states a provisional step may start."""

from pathlib import Path

import accordant

from benchmarks.without import without

CONJUNCTS = """protocol Conjuncts
opaque Value
request Go(value: option Value)
message Note(value: option Value)
role Node never crashes:
    asked: bool
    heard: bool
    done: bool
    on request Go(value):
        asked := true
        send Note(value) to self
    on Note(_) when heard: done := true
invariant all_of_it:
    forall n: Node, v: option Value: sent Note(v) to n implies n.asked and not n.done
"""

INTERFERENCE = """protocol Interference
request Open
request Close
service Db:
    is_open: bool
    x: bool
    y: bool
    z: bool
    public operation flip(first: bool):
        y := not y
        if first: x := not x
        else: z := not z
    operation open(): is_open := true
    operation look(): bool = is_open
    operation close():
        if x and y and z: is_open := false
role Opener:
    async on request Open:
        await Db.open()
        invariant Db.is_open
        await Db.look()
role Closer:
    async on request Close: await Db.close() until answered
"""

EXCLUDED = """protocol Excluded
request Buy(n: int)
message Restock(n: int)
role Store single never crashes:
    stock: int = 0
    on request Buy(n) when n > 0: send Restock(n) to Store
    on Restock(n): stock += 2 * n
safety in_stock: Store.stock >= 0
"""


def verify(tmp_path: Path, text: str, **options):
    (tmp_path / "spec.accord").write_text(text)
    options = {"search": 0.1, "jobs": 1, "cache": False, "infer": False, **options}
    return accordant.verify(tmp_path / "spec.accord", **options)


def test_the_advice_names_the_false_conjunct_and_a_quick_round(tmp_path):
    with without("derived-lemmas"):
        failure = verify(tmp_path, CONJUNCTS).data["failure"]
    assert "on the conjunct `not n.done`" in failure["advice"]
    assert "--quick" in failure["advice"] + failure["command"]


def test_an_outline_that_another_task_breaks_is_the_one_to_strengthen(tmp_path):
    advice = verify(tmp_path, INTERFERENCE, quick=True).data["failure"]["advice"]
    assert "in the call of Db.close in line 23" in advice
    assert "strengthen the `invariant` in line 20 with what the waiting task knows" in advice


def test_no_step_is_shown_that_a_derived_lemma_excludes(tmp_path):
    shown = []

    def watch(event):
        if event.provisional is not None:
            shown.append(event.provisional())

    assert verify(tmp_path, EXCLUDED, infer=True, progress=watch).ok
    assert not any("does not preserve" in text for text in shown)
