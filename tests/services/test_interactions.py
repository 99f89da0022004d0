"""Services and tasks beside the rest of the language."""

from pathlib import Path

import pytest
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant.typecheck.code.questions import answer_keys
from accordant.validation.validator import validate

from tests.command.running import run
from tests.compiling import compile_text

GHOST_BRANCH = """
protocol P
request Go(b: bool)
ghost g: bool
service S:
    x: bool
    operation put(b: bool): bool:
        if b: return false
        elif g: g := false
        x := true
        return true
role R:
    y: bool
    async on request Go(b):
        if b: await S.put(false)
        elif g: g := false
        else: g := true
        y := true
"""

LOCK = """
protocol P
request Go
service S:
    lock: bool
    operation lock(): lock := true
role R:
    async on request Go: await S.lock()
safety unlocked: not S.lock
"""

COPIED_QUESTION = """
protocol P
ask q(b: bool): bool
request Go(a: bool, b: bool)
role R:
    y: bool
    async on request Go(a, b):
        if a:
            if b: return
        let c = ask q(a)
        y := c
"""

OTHER_ARGUMENTS = """
protocol P
ask q(b: bool): bool
request Go(a: bool, b: bool)
role R:
    y: bool
    async procedure either(a: bool, b: bool): bool:
        if a: return b
        return not b
    async on request Go(a, b):
        let c = await either(a, b)
        require ask q(c)
        y := true
    async on request Go(a, b):
        let c = await either(not a, b)
        require ask q(c)
        y := false
"""

HASHED = """
protocol P
request Go(b: bool)
ghost g: bool
service S:
    x: bool
    operation get(): bool:
        return x
role R:
    y: bool
    async on request Go(b):
        let unread = b
        let kept = b
        await S.get()
        y := kept
"""


def status(text: str) -> str:
    spec = compile_text(text)
    module = emit(spec.protocol, spec_path="p.accord", proved=False)
    return validate(module, spec.protocol, spec.model).status


@pytest.mark.regression
@pytest.mark.ci
def test_no_code_is_copied_into_a_branch_that_tests_a_ghost() -> None:
    assert status(GHOST_BRANCH) == "validated"


@pytest.mark.ci
def test_a_variable_with_the_name_of_an_operation_is_shown(tmp_path: Path) -> None:
    (path := tmp_path / "lock.accord").write_text(LOCK)
    result = run("verify", path, "--no-infer", "--no-cache", "--jobs", "1")
    assert result.code == 1
    assert "S.lock = true" in result.out


@pytest.mark.ci
def test_a_question_without_a_key_is_validated_where_others_can_have_one() -> None:
    assert status(COPIED_QUESTION) == "validated"


@pytest.mark.regression
@pytest.mark.ci
def test_copies_of_a_question_with_other_arguments_share_no_answer() -> None:
    (role,) = compile_text(OTHER_ARGUMENTS).protocol.roles
    assert [keys["q"] for keys in answer_keys(role).values()] == ["q#1", "q#2"]
    assert status(OTHER_ARGUMENTS) == "validated"


@pytest.mark.parametrize(
    ("old", "new", "same"),
    [
        ("unread", "other", True),
        ("kept", "other", False),
        ("y := kept", "y := kept\n        g := kept", True),
        ("y := kept", "y := kept\n        g := unread", False),
        ("return x", "g := x\n        return x", False),
    ],
)
def test_which_locals_and_ghosts_count_in_the_hash(old: str, new: str, same: bool) -> None:
    before, after = (compile_text(text).protocol for text in (HASHED, HASHED.replace(old, new)))
    assert (spec_hash(before) == spec_hash(after)) == same
