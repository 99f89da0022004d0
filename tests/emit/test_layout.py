"""Generated modules are formatted, typed and linted as they are written, and always the same."""

import os
import re
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest
from accordant.emit import emit
from accordant.emit.interface.proof_header import assumed_text
from accordant.model.assumptions import statements
from accordant.report.text.independent_checks import statement_in

from tests.compiling import ROOT, compile_spec
from tests.emit.building import SPECS, compiled_text, emitted

STRETCHED = (
    *("Server", "Lease", "lease", "voted", "where_from", "site", "enrolled", "heard"),
    *("Worker", "Item", "Pinged", "kept", "place", "nest", "pair", "rank", "last"),
)
TOOLS = Path(sys.executable).parent


def run(*command: str | Path) -> None:
    done = subprocess.run(
        [str(part) for part in command], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_ruff_and_mypy_accept_the_module_of_every_spec(tmp_path: Path) -> None:
    """One test, since compiling the specs takes longer than the three checks."""
    (directory := tmp_path / "generated").mkdir()
    for spec in SPECS:
        (directory / f"{Path(spec).stem}.py").write_text(emitted(spec), encoding="utf-8")
    config, modules = ROOT / "pyproject.toml", sorted(directory.glob("*.py"))
    run(TOOLS / "ruff", "format", "--diff", "--config", config, directory)
    run(TOOLS / "ruff", "check", "--config", config, "--ignore", "RUF,UP040,UP047", directory)
    cache = tmp_path / "cache"
    run(TOOLS / "mypy", "--strict", "--config-file", os.devnull, "--cache-dir", cache, *modules)


@pytest.mark.ci
@pytest.mark.slow(but=["1"])
@pytest.mark.parametrize("seed", [1, 2])
def test_ruff_formats_nothing_anew_where_names_are_long(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    for spec in ("tests/specs/all_constructs.accord", "tests/emit/specs/forms.accord"):
        text = (ROOT / spec).read_text(encoding="utf-8")
        for word in (
            "Server",
            "Lease",
            "lease",
            "voted",
            "where_from",
            "site",
            "enrolled",
            "heard",
        ):
            text = stretch(text, word, random)
        for word in ("Worker", "Item", "Pinged", "kept", "place", "nest", "pair", "rank", "last"):
            text = stretch(text, word, random)
        module = emit(compiled_text(text), spec_path="x.accord", proved=True)
        (tmp_path / f"{Path(spec).stem}.py").write_text(module, encoding="utf-8")
    run(TOOLS / "ruff", "format", "--diff", "--config", ROOT / "pyproject.toml", tmp_path)


def stretch(text: str, word: str, random: Random) -> str:
    """Return a spec with a longer name for `word`, or with the same."""
    longer = word + "_long" * random.choice([0, 1, 3, 6])
    return re.sub(rf"\b{word}\b", longer, text)


@pytest.mark.slow
def test_the_same_bytes_for_every_hash_seed_and_directory(tmp_path: Path) -> None:
    spec = "tests/specs/all_constructs.accord"
    program = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r})\n"
        "from tests.emit.building import emitted\n"
        f"sys.stdout.buffer.write(emitted({spec!r}).encode())\n"
    )
    for seed in ("1", "2"):
        done = subprocess.run(
            [sys.executable, "-c", program],
            cwd=tmp_path,
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            check=True,
        )
        assert done.stdout == emitted(spec).encode()


@pytest.mark.parametrize("name", ["paxos", "two_phase_commit"])
def test_committed_modules_are_what_the_specs_give(name: str) -> None:
    committed = (ROOT / "generated" / f"{name}.py").read_text(encoding="utf-8")
    model = compile_spec(f"specs/{name}.accord").model
    assumed = assumed_text(statements(model, model.eventualities))
    assert assumed in committed
    rest = committed.replace(statement_in(committed), "").replace(assumed, "")
    assert rest == emitted(f"specs/{name}.accord")
