"""`build` names what it has renamed, and calling the wrong class points to the right one."""

from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant_runtime.load import load

SPEC = """protocol Names
enum Side: Left, left
record Send(lambda: bool)
request Write(side: Side, class: Send)
request Read
output Effect
role Store single:
    start: bool
    on request Write(side, what): start := what.lambda
    on request Read: output Effect
"""


def test_build_names_what_it_renamed(tmp_path: Path) -> None:
    (spec := tmp_path / "names.accord").write_text(SPEC)
    result = accordant.build(spec, output=tmp_path, unproved=True)
    assert "note: the request `Write` is called `Write_` in the module" in str(result)
    assert {tuple(entry.values()) for entry in result.data["renamed"]} == {
        ("type", "Send", "Send_"),
        ("request", "Write", "Write_"),
        ("output", "Effect", "Effect_"),
        ("field", "Send.lambda", "lambda_"),
        ("field", "Write.class", "class_"),
        ("member", "Side.left", "LEFT_"),
        ("variable", "Store.start", "start_"),
    }
    module: Any = load(result.path)
    with pytest.raises(TypeError, match="the spec's `Write` is called `Write_` in this module"):
        module.Write("x")
