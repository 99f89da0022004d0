"""Which variables `build` notes as only growing, and the manual's example of bounding them."""

from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.typecheck.warnings.growth import growing

SPEC = """\
protocol Growing
opaque Key
counter Index
enum Status: New, Open, Done
parameter limit
quorum TooMany of Key: size > limit
request Put(key: Key, number: int, index: Index, node: Node, maybe: option Key)
request Other(key: Key)
role Node:
    const allowed: set Key
    count: int
    {variable}
    procedure keep(item: Key, times: int): {procedure}
    on request Put(key, number, index, node, maybe){guard}:
        {put}
    on request Other(key):
        {other}
"""


def write(folder: Path, variable: str, put: str, **more: str) -> Path:
    parts = {"guard": "", "other": "pass", "procedure": "pass"} | more
    path = folder / "growing.accord"
    path.write_text(SPEC.format(variable=variable, put=put.replace("; ", "\n        "), **parts))
    return path


def noted(path: Path) -> list[str]:
    return [one.variable.name for one in growing(compile_file(path).protocol)]


@pytest.mark.parametrize(
    ("variable", "put", "more"),
    [
        ("durable x: set Key", "x += key", {}),
        ("x: set Key", "x := x + key", {}),
        ("x: set Key", "let more = x + key; x := more", {}),
        ("x: set Key", "keep(key, 1)", {"procedure": "x += item"}),
        ("x: set (Node, Key)", "x += (node, key)", {}),
        ("x: set int", "x += number", {"guard": " when number > 0"}),
        ("x: list bool", "x.append(true)", {}),
        ("x: list Key", "x += key", {"guard": " when number = len(x)"}),
        ("x: map Key to Status = New", "x[key] := Open", {"other": "x[key] := Done"}),
        ("x: map Index to option Key", "x[index] := some key", {}),
        ("x: map Key to bool", "x[key] := true", {}),
        ("x: map Key to int", "x[key] += 1", {}),
        ("x: map Key to set Node", "x[key] += node", {}),
        ("x: map Key to set Node", "x[key] := {node}", {}),
        ("x: map Node to set Key", "x[node] += key", {}),
        ("x: map Node to map Key to Index", "x[node][key] := index", {}),
    ],
)
def test_growing_state_is_noted(tmp_path: Path, variable: str, put: str, more: dict) -> None:
    assert noted(write(tmp_path, variable, put, **more)) == ["x"]


@pytest.mark.parametrize(
    ("variable", "put", "more"),
    [
        ("ghost x: set Key", "x += key", {}),
        ("x: set Node", "x += node", {}),
        ("x: int", "x += 1", {}),
        ("x: map Node to Index", "x[node] := index", {}),
        ("x: map Node to set Key", "x[node] := {key}", {}),
        ("x: set Key", "x += key", {"other": "x -= key"}),
        ("x: set Key", "x += key", {"other": "x := {}"}),
        ("x: set Key", "x += key", {"other": "x := {k in x where k != key}"}),
        ("x: set Key", "x += key", {"guard": " when size(x) < limit"}),
        ("x: set Key", "x += key", {"guard": " when not (x + key includes TooMany)"}),
        ("x: set Key", "x += key", {"guard": " when key in allowed"}),
        ("x: set Key", "for k in allowed: x += k", {}),
        ("x: set Key", "require count < 100; count += 1; x += key", {}),
        ("x: set int", "x += number % 8", {}),
        ("x: set int", "x += number", {"guard": " when 0 <= number < 10"}),
        ("x: list Key", "x := (x + [key])[-10:]", {}),
        ("x: list Key", "x += key", {"other": "x := x[1:]"}),
        ("x: list Key", "if len(x) < 10: x += key", {}),
        ("x: map Key to Status = New", "x[key] := Open", {"other": "x[key] := New"}),
        ("x: map Key to option Key", "x[key] := maybe", {}),
        ("x: map Key to bool", "x[key] := true", {"other": "x[key] := false"}),
        ("x: map Key to int", "x[key] += 1", {"other": "x[key] -= 1"}),
        ("x: map Key to Index", "x[key] := index", {"other": "x[key] := zero"}),
        ("x: map Key to set Node", "x[key] += node", {"other": "x[key] := {}"}),
        ("x: map Index to bool", "x[index] := true; clear x[i] where i < index", {}),
    ],
)
def test_bounded_state_is_not(tmp_path: Path, variable: str, put: str, more: dict) -> None:
    assert noted(write(tmp_path, variable, put, **more)) == []


def test_build_reports_a_note_and_succeeds(tmp_path: Path) -> None:
    spec = write(tmp_path, "durable x: set Key", "x += key")
    result = accordant.build(spec, output=tmp_path, unproved=True)
    message = (
        "`Node.x` only grows, in memory and on disk: "
        "line 15 adds to it, and no handler removes anything"
    )
    assert result.ok
    assert "only grows" not in result.warnings
    assert f"{spec}:12: note: {message}" in result.text.splitlines()
    assert result.data["notes"] == [
        {"kind": "growth", "role": "Node", "variable": "x", "line": 12, "message": message}
    ]
    checked = accordant.build(spec, output=tmp_path, unproved=True, check=True)
    assert (checked.text, checked.data["notes"]) == ("", result.data["notes"])


@pytest.mark.slow
def test_the_manuals_examples_are_proved_and_only_the_first_grows(tmp_path: Path) -> None:
    notes = []
    for name in ("growing", "bounded"):
        spec = Path(__file__).with_name(f"{name}_orders.accord")
        result = accordant.build(spec, output=tmp_path, jobs=1)
        assert result.proved
        assert not result.warnings
        notes.append([note["message"] for note in result.data["notes"]])
    (note,), bounded = notes
    assert note.startswith("`Shop.shipped` only grows, in memory and on disk")
    assert bounded == []
