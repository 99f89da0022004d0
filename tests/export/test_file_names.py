"""A spec's file name stays inside the comments of its TLA+ module."""

import pytest

from tests.command.running import run


@pytest.mark.parametrize("name", ["a\nExtra == 1 ", "a\rExtra (* "])
def test_a_name_cannot_leave_its_comment(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    spec = tmp_path / f"{name}.accord"
    spec.write_text("protocol P\nrequest Go\nrole N:\n    x: bool\n    on request Go: x := true\n")
    assert run("export", spec, "--tla").code == 0
    lines = [line for line in (tmp_path / "P.tla").read_text().splitlines() if "Extra" in line]
    assert lines
    assert all(line.startswith("\\* ") and "(*" not in line for line in lines)
