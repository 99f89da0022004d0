"""`pytest --accordant`: specs as tests, in a pytest of their own."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.command.running import FORGETFUL, ONCE, ROOT
from tests.command.test_leave_open import FINISHES, NEVER_DONE, PROOF, SAFE

pytestmark = pytest.mark.ci

pytest_plugins = ["pytester"]


@pytest.fixture
def specs(pytester: pytest.Pytester) -> pytest.Pytester:
    """Return a project with some specs."""
    broken = ONCE.replace("some value", "some valeu")
    texts = {"once": ONCE, "forgetful": FORGETFUL, "broken": broken}
    for name, text in texts.items():
        pytester.makefile(".accord", **{name: text})
    return pytester


def run(pytester: pytest.Pytester, *arguments: str) -> tuple[int, str]:
    # A run in this process would unload the modules that it imports, which lazy imports keep.
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider", *arguments)
    return result.ret, result.stdout.str() + result.stderr.str()


def test_each_claim_is_a_test(specs: pytest.Pytester) -> None:
    code, out = run(specs, "--accordant", "-rA", "--continue-on-collection-errors")
    assert code == 1
    assert "PASSED once.accord::one_value" in out
    assert "PASSED once.accord::as a whole" in out
    assert "FAILED forgetful.accord::one_value" in out
    assert "PASSED forgetful.accord::as a whole" in out, "the claims have told all"
    assert "2. s1: crash" in out
    assert "error[E101]" in out
    assert ".py" not in out.split("ERRORS")[1], "what is wrong is shown, not our code"


def test_no_verdict_is_no_pass(specs: pytest.Pytester) -> None:
    specs.makeini("[pytest]\naccordant_options = --only what_is_told_is_kept\n")
    code, out = run(specs, "--accordant", "once.accord")
    assert (code, "one_value: no verdict was reported" in out) == (1, True), out


def test_a_size_applies_to_the_specs_that_have_it(specs: pytest.Pytester) -> None:
    text = (ROOT / "tests/modelcheck/liveness/parameter_least_only.accord").read_text("utf-8")
    specs.makefile(".accord", sized=text)
    assert run(specs, "--accordant", "sized.accord")[0] == 1
    specs.makeini("[pytest]\naccordant_options = --size n=1\n")
    code, out = run(specs, "--accordant", "sized.accord", "once.accord")
    assert code == 0, out


@pytest.mark.slow
def test_only_an_undecided_liveness_claim_can_be_left_open(specs: pytest.Pytester) -> None:
    failing = PROOF.replace("        never armed(n.tick)\n", "")
    specs.makefile(".accord", unfinished=SAFE + failing, stuck=NEVER_DONE + FINISHES)
    assert run(specs, "--accordant", "unfinished.accord")[0] == 1
    specs.makeini("[pytest]\naccordant_leave_open = finishes one_value\n")
    code, out = run(specs, "--accordant", "unfinished.accord")
    assert (code, "1 skipped" in out) == (0, True), out
    assert run(specs, "--accordant", "stuck.accord")[0] == 1
    assert run(specs, "--accordant", "forgetful.accord")[0] == 1


def test_who_does_not_ask_loads_nothing(work: Path) -> None:
    (work / "test_loaded.py").write_text(
        "import sys\n"
        "def test_loaded():\n"
        "    loaded = {name for name in sys.modules if name.startswith('accordant')}\n"
        "    assert len(loaded) <= 8, loaded\n"
        "    assert not {'z3', 'lark', 'rich', 'msgspec'} & set(sys.modules)\n"
    )
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "test_loaded.py"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout
