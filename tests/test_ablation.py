"""Each part of the ablation benchmark can be switched off, and names a spec that needs it."""

import ast
import inspect

import accordant
import pytest
from accordant.prove.solvers import attempts, prover

from benchmarks.ablation import rows
from benchmarks.ablation.__main__ import main
from benchmarks.ablation.parts import PARTS, ROWS, part_named, spec_needing
from benchmarks.ablation.runs import Run
from benchmarks.ablation.specs import ROOT, Spec, specs_named_in

WITH_OWNERS = (
    "integers: high, all, both ways, 2000000, total, owners, opened, seed=1, laws=EXTENSIONAL"
)


@pytest.mark.parametrize("name", PARTS)
def test_a_part_names_a_spec(name):
    assert spec_needing(PARTS[name]) is not None


def test_each_row_of_the_prover_names_a_spec():
    source = inspect.getsource(attempts).replace(inspect.getsource(attempts._with_retries), "")
    lines = source.splitlines()
    starts = [node.lineno for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Yield)]
    assert len(starts) > len(ROWS) / 2
    assert [lines[n - 1] for n in starts if not any(specs_named_in(lines[n - 2]))] == []


@pytest.mark.slow
def test_every_spec_that_the_source_names_exists(tmp_path):
    texts = (path.read_text("utf-8") for path in (ROOT / "compiler").rglob("*.py"))
    specs = {spec for text in texts for spec in specs_named_in(text)}
    assert specs >= {spec_needing(part) for part in PARTS.values()}
    for spec in specs:
        assert "protocol " in spec._replace(written=False).file(tmp_path).read_text("utf-8"), spec


@pytest.mark.slow
def test_a_verdict_is_lost_only_while_its_search_is_off(tmp_path):
    part = PARTS["livelocks"]
    path = spec_needing(part).file(tmp_path)
    options = {"cache": False, "jobs": 1, "size": {"Peer": 2}}
    with part.off():
        assert accordant.verify(path, **options).claim("agrees").status == "holds"
    assert accordant.verify(path, **options).claim("agrees").status == "refuted"


def test_a_row_is_switched_off_with_its_repetitions_and_in_its_own_table_only():
    others = tuple(row for row in attempts.TABLES["integers"] if not row.owners)
    with part_named(WITH_OWNERS).off():
        assert prover.TABLES["integers"] == others != attempts.TABLES["integers"]
        assert prover.TABLES["lists"] == attempts.TABLES["lists"]


@pytest.mark.slow
def test_the_benchmark_finds_the_obligation_that_needs_a_row(capsys):
    spec = Spec("tests/prove/test_attempts.py", "OWNED_BALLOTS")
    assert [*rows.needed_by(spec, [next(iter(ROWS)), WITH_OWNERS])] == [WITH_OWNERS]
    assert "pos after Bank.on_request_book: proved" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("on", "off", "is_needed"),
    [
        (Run("proved", 1), Run("proved", 1.9), False),
        (Run("proved", 1), Run("proved", 2.1), True),
        (Run("refuted", 1), Run("not inductive", 0.5), True),
        (Run("not inductive", 1), Run("refuted", 1), False),
        (Run("unknown", 1), Run("stopped", 2.5), False),
    ],
)
def test_only_a_lost_or_late_verdict_makes_a_part_needed(on, off, is_needed):
    assert off.is_worse_than(on) is is_needed


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["walk"], "unknown part `walk`"),
        (["novelty", "--spec", "missing.accord"], "missing.accord"),
        ([WITH_OWNERS], "give one with --spec"),
    ],
)
def test_bad_arguments_are_refused(arguments, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(arguments)
    assert message in capsys.readouterr().err
