"""What a reviewer and a type checker see of a module."""

import re
import subprocess
import sys

import pytest
from accordant.emit import emit

from tests.command.running import run
from tests.compiling import ROOT, compile_text

pytestmark = pytest.mark.ci

SPEC = '''\
protocol Documented
opaque Key
request Add(key: Key)
output Added(key: Key)
service Store:
    """About the service."""
    keys: set Key
    operation add(key: Key): keys += key
role Writer:
    async procedure store(key: Key):
        """About the procedure."""
        await Store.add(key)
    async on request Add(key) by key:
        try:
            await store(key)
        except Unknown:
            await sleep(1)
            await store(key)
        output Added(key)
safety stored:
    """About the claim."""
    forall k: Key: output Added(k) implies k in Store.keys
'''


@pytest.fixture
def built(tmp_path):
    (tmp_path / "documented.accord").write_text(SPEC)
    module = tmp_path / "documented.py"
    module.write_text(
        emit(compile_text(SPEC).protocol, spec_path="documented.accord", proved=False)
    )
    return module


def test_exports_docstrings_and_tables(built):
    text = built.read_text()
    names = {"__name__": __name__}
    exec(text, names)
    assert names["__all__"][:4] == ["Key", "Add", "Added", "StoreAdapter"]
    assert {"Writer", "Cluster", "Send", "ROLES"} <= set(names["__all__"]) <= names.keys()
    assert set(re.findall(r"^class ([^_]\w*)", text, re.MULTILINE)) <= set(names["__all__"])
    assert not [name for name in names["__all__"] if name.startswith("_")]
    assert "About the service." in names["StoreAdapter"].__doc__
    assert "About the procedure." in text
    assert "safety stored:\n# About the claim.\n" in text
    assert names["CAUGHT_CALLS"] == {"Writer.Store.add"}
    assert names["AWAIT_LINES"] == {
        "Writer.Store.add": "line 12 of the spec",
        "Writer.Store.add_2": "line 12 of the spec",
        "Writer.sleep": "line 17 of the spec",
    }


@pytest.mark.slow
def test_an_edited_table_does_not_validate(built):
    text = built.read_text()
    built.write_text(text.replace('frozenset({"Writer.Store.add"})', '{"Writer.Store.add_2"}'))
    assert "`CAUGHT_CALLS` is edited" in run("validate", built).out


PROGRAM = """\
from typing import assert_type
import documented
from accordant_runtime import start

class Blocking:
    def add(self, key: documented.Key) -> None: ...
class Awaiting:
    async def add(self, key: documented.Key) -> None: ...
class Wrong:
    def add(self, key: documented.Key) -> int: return 1

blocking: documented.StoreAdapter = Blocking()
awaiting: documented.StoreAdapter = Awaiting()
wrong: documented.StoreAdapter = Wrong()  # type: ignore[assignment]
with start(documented, services={"Store": blocking}) as node:
    assert_type(node.call(documented.Add("k"), documented.Added, queue=True), documented.Added)
"""


@pytest.mark.slow
def test_a_synchronous_program_passes_mypy(built):
    program = built.with_name("program.py")
    program.write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent"]
    done = subprocess.run([*command, program, built], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
