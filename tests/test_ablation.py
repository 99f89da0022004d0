"""Each part of the ablation benchmark can be switched off, and names a spec that needs it."""

import accordant
import pytest
from accordant.prove import attempts, prover

from benchmarks.ablation.__main__ import main
from benchmarks.ablation.parts import PARTS, ROOT, part_named, spec_needing, specs_named_in


@pytest.mark.parametrize("name", PARTS)
def test_a_part_names_a_spec(name):
    assert spec_needing(PARTS[name]) is not None


def test_every_spec_that_the_source_names_exists(tmp_path):
    texts = (path.read_text("utf-8") for path in (ROOT / "compiler").rglob("*.py"))
    specs = {spec for text in texts for spec in specs_named_in(text)}
    assert specs >= {spec_needing(part) for part in PARTS.values()}
    for spec in specs:
        assert "protocol " in spec.file(tmp_path).read_text("utf-8"), spec


def test_a_verdict_is_lost_only_while_its_search_is_off(tmp_path):
    part = PARTS["livelocks"]
    path = spec_needing(part).file(tmp_path)
    with part.off():
        assert accordant.verify(path, cache=False, jobs=1).status == "unknown"
    assert accordant.verify(path, cache=False, jobs=1).status == "refuted"


def test_a_row_is_switched_off_in_its_own_table_only():
    with part_named("integers: alone, alone, z3, 30000").off():
        assert prover.TABLES["integers"] == attempts.TABLES["integers"][1:]
        assert prover.TABLES["first-order"] == attempts.TABLES["first-order"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["walk"], "unknown part `walk`"),
        (["walks", "--spec", "missing.accord"], "missing.accord"),
        (["integers: alone, alone, z3, 30000"], "give one with --spec"),
    ],
)
def test_bad_arguments_are_refused(arguments, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(arguments)
    assert message in capsys.readouterr().err
