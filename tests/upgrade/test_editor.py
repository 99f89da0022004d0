"""What the language server makes of the parts of a spec that concern upgrades."""

import pytest
from accordant.editor.analysis import analyse
from accordant.editor.names import RefusedError, renamed
from accordant.editor.outline import outline
from accordant.editor.text import Text
from lsprotocol import types

from tests.upgrade.versions import MIGRATED

TEXT = Text("v2.accord", MIGRATED + "upgrade invariant mixed: true\non upgrade: pass\n")


def test_the_outline_has_migrations_and_upgrade_invariants() -> None:
    analysis = analyse(TEXT)
    assert analysis.diagnostics == ()
    assert analysis.declarations is not None
    symbols = {one.name: one for one in outline(TEXT, analysis.declarations.protocol)}
    assert [part.name for part in symbols["Voter"].children or ()][1] == "on upgrade"
    assert list(symbols)[-2:] == ["mixed", "on upgrade"]


def test_a_name_that_a_migration_uses_is_not_renamed() -> None:
    line = TEXT.lines.index("    durable choice: option Candidate")
    with pytest.raises(RefusedError, match="an upgrade uses `choice`"):
        renamed(analyse(TEXT), types.Position(line, 13), "pick_")
