"""Services from other files, and the bundled `lib.locks`."""

import re
from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import SpecError
from accordant.editor.analysis import analyse
from accordant.editor.documents import View
from accordant.editor.names import definition
from accordant.editor.outline import outline
from accordant.editor.text import Text
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant.frontend import compile_file
from accordant.interpreter import Machine, search
from accordant.pipeline.checks.interpreted import spec_of

from tests.compiling import ROOT
from tests.editor.client import at
from tests.features.data.tools import verified

LIBRARY = """protocol Lib
opaque Name
opaque Holder
record Lock(holder: Holder, shared: bool)
service Locks:
    held: map Name to option Lock
    names: set Name
    operation take(n: Name, h: Holder): bool:
        if held[n] is some: return false
        held[n] := some Lock(h, false)
        names += n
        return true
role Tester:
    tried: bool
definition is_held(n: Name): Locks.held[n] is some
invariant listed: forall n: Name: is_held(n) implies n in Locks.names
invariant of_callers: forall t: Tester: t.tried or Locks.names = {}
"""
DIRECT = """protocol User
from lib import Locks, Name, Holder
request Go(n: Name, h: Holder)
role W:
    async on request Go(n, h): await Locks.take(n, h)
"""
INSTANCES = """protocol User
from lib import Locks
opaque Name
opaque Zone
request Go(n: Name, z: Zone)
service Files: Locks of Name, W
service Rows by Zone: Locks of bool to Name
role W:
    async on request Go(n, z):
        await Files.take(n, self)
        await Rows[z].take(true, n)
"""
PAYOUT = (ROOT / "tests/specs/payout.accord").read_text("utf-8")


@pytest.fixture(autouse=True)
def beside_the_library(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("lib.accord").write_text(LIBRARY)


def compiled(text):
    Path("user.accord").write_text(text)
    return compile_file(Path("user.accord"))


def variables(text):
    services = (role for role in compiled(text).protocol.roles if role.service)
    return {f"{role.type}.{v.name}": str(v.type) for role in services for v in role.variables}


@pytest.mark.parametrize("line", ["from lib import Locks, Name, Holder", "import lib"])
def test_a_service_is_used_under_its_own_name(line):
    spec = compiled(re.sub("from lib.*", line, DIRECT))
    assert [claim.name for claim in spec.protocol.properties] == ["Locks_listed"]
    assert not spec.warnings
    copied = LIBRARY.partition("role")[0].replace("Lib", "User") + DIRECT.split("\n", 2)[2]
    assert spec_hash(spec.protocol) == spec_hash(compiled(copied).protocol)


def test_each_instance_has_its_own_types():
    assert variables(INSTANCES) == {
        "Files.held": "map Name to option Files_Lock",
        "Files.names": "set Name",
        "Rows.held": "map Zone to map bool to option Rows_Lock",
        "Rows.names": "map Zone to set bool",
    }


def test_a_specs_own_service_hides_an_imported_one():
    own = "import lib\nservice Locks:\n    up: bool\n    operation take(n: Name, h: Holder): pass"
    assert variables(re.sub("from lib.*", own, DIRECT)) == {"Locks.up": "bool"}


@pytest.mark.slow
def test_the_invariants_are_proved_for_each_instance(tmp_path):
    result = verified(INSTANCES, tmp_path)
    assert result.status == "proved"
    assert re.findall(r"(\w+)_listed +proved", result.text) == ["Files", "Rows"]


@pytest.mark.slow
def test_a_wrong_invariant_of_a_library_is_not_believed(tmp_path):
    Path("lib.accord").write_text(LIBRARY.replace("names += n", "pass"))
    result = verified(INSTANCES.replace("await Files.take(n, self)", "pass"), tmp_path)
    assert result.status == "refuted"
    assert re.search(r"Rows_listed +refuted", result.text)
    assert "lib.accord:16" in result.text


ERRORS = {
    "too many types": (LIBRARY, INSTANCES.replace("Name, W", "Name, W, int")),
    "no imported service `Lock`": (LIBRARY, INSTANCES.replace("Files: Locks", "Files: Lock")),
    "a bucket needs two types": (LIBRARY, INSTANCES.replace("Locks of Name, W", "Bucket of Name")),
    "or service `Tester`": (LIBRARY, DIRECT.replace("Locks, ", "Locks, Tester, ")),
    "already has groups": (LIBRARY.replace("Locks:", "Locks by Name:"), INSTANCES),
    "has a migration": (LIBRARY.replace("role T", "    on upgrade: names := {}\nrole T"), DIRECT),
    "would replace the built-in": (
        LIBRARY.replace("return true", "return size(names) > 0"),
        DIRECT + "function size(names: set Name): int = 0\n",
    ),
    "its `is_free` hides": (
        LIBRARY.replace("role T", "    function is_free(n: Name): bool = true\nrole T")
        + "function is_free(n: Name): bool = false\n",
        INSTANCES,
    ),
    "several imported files": (LIBRARY, DIRECT + "from lib.locks import Locks\n"),
}


@pytest.mark.parametrize("message", ERRORS)
def test_errors(message):
    library, user = ERRORS[message]
    Path("lib.accord").write_text(library)
    with pytest.raises(SpecError, match=rf"user.accord:\d+:\d+: error.*{message}"):
        compiled(user)


def test_a_specs_constant_cannot_replace_one_that_the_library_imports():
    Path("common.accord").write_text("protocol Common\nconst eager: bool\n")
    library = LIBRARY.replace("return true", "return eager\n    operation tune(eager: bool): pass")
    Path("lib.accord").write_text(library + "import common\n")
    with pytest.raises(SpecError, match="its `eager` hides"):
        compiled(INSTANCES + "const eager: bool\n")


@pytest.mark.parametrize(
    ("theirs", "use", "ours"),
    [
        ("parameter cap", "return cap > 0", "parameter cap"),
        ("parameter cap", "return cap > 0", "const cap = 3"),
        ("parameter cap\nfunction fits(): bool = cap > 0", "return fits()", "parameter cap"),
        ("setting cap: 1 to 9 default 2", "return cap > 0", "const cap: int"),
        ("ghost cap: int", "cap += 1\n        return true", "ghost cap: int"),
    ],
    ids=["parameter", "constant", "function", "setting", "ghost"],
)
def test_a_spec_cannot_replace_a_value_that_the_library_declares(theirs, use, ours):
    library = LIBRARY.replace("return true", use)
    Path("lib.accord").write_text(f"{library}{theirs}\n")
    with pytest.raises(SpecError, match=r"user.accord:12:\d+: error.*`cap` would replace a "):
        compiled(f"{INSTANCES}{ours}\n")


def test_a_library_may_have_a_parameter_that_the_imported_code_does_not_use():
    library = LIBRARY.replace("shared: bool", "cap: int").replace("(h, false)", "(h, cap=1)")
    Path("lib.accord").write_text(library + "parameter cap\n")
    compiled(INSTANCES + "parameter cap\n")


@pytest.mark.ci
def test_each_comment_quotes_the_line_that_it_names():
    user = INSTANCES + "        await Blobs.put(n, n)\nservice Blobs: Bucket of Name to Name\n"
    code = emit(compiled(user).protocol, spec_path="user.accord", proved=False)
    texts = {
        "user.accord": user,
        "lib.accord": LIBRARY,
        "bucket.accord": (ROOT / "compiler/accordant/syntax/bucket.accord").read_text("utf-8"),
    }
    for file, line, quoted in re.findall(r"# (\S+\.accord):(\d+) *(.*)", code):
        assert quoted == " ".join(texts[file].splitlines()[int(line) - 1].split())
    assert re.search(r"# lib.accord:8  operation take.*\n    def take_lands", code)
    assert re.search(r"# bucket.accord:\d+  operation put.*\n    def put_lands", code)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "code",
    [
        "if last is some other: seen := true",
        "seen := last is some other and other = n",
        "match last:\n            case some other: seen := true\n            case none: pass",
    ],
    ids=["if", "is", "match"],
)
def test_a_member_of_a_specs_enum_does_not_capture_a_librarys_local(code):
    library = f"""protocol Lib
opaque Name
service Notes:
    last: option Name
    seen: bool
    operation note(n: Name):
        last := some n
        {code}
safety noticed: Notes.last is some implies Notes.seen
"""
    user = """protocol User
from lib import Notes
enum Kind: card, other
service Db: Notes of Kind
role W:
    async on start: await Db.note(card)
"""
    Path("lib.accord").write_text(library.replace("other", "found"))
    expected = spec_hash(compiled(user).protocol)
    Path("lib.accord").write_text(library)
    spec = compiled(user)
    assert spec_hash(spec.protocol) == expected
    found = search(Machine(spec_of(spec)), {"Db_noticed"}, assertions=True, work=5000, seed=1)
    assert found.violation is None


@pytest.mark.parametrize("text", [DIRECT, INSTANCES], ids=["direct", "instances"])
def test_the_editor_leads_to_the_library(text):
    analysis = analyse(Text("user.accord", text))
    position = at(text.replace(".take", ".t¦ake", 1))[1]
    found = definition(View(analysis.text, analysis), "file:///user.accord", position)
    assert found.uri.endswith("/lib.accord")
    assert found.range.start.line == 7
    assert "Locks" not in [
        one.name for one in outline(analysis.text, analysis.declarations.protocol)
    ]


# --- the bundled locks ---


@pytest.mark.slow
def test_the_bundled_locks_keep_their_hash():
    """A change to their code would be a new version of each spec that imports them."""
    assert spec_hash(compiled(PAYOUT).protocol).startswith("b1736765163fd1fd")


def test_a_users_file_wins_over_the_bundled_one():
    text = "protocol User\nfrom lib.locks import Locks\nopaque Name\nservice Db: Locks of Name\n"
    assert variables(text)["Db.holder"] == "map Name to option Tx"
    Path("lib").mkdir()
    Path("lib/locks.accord").write_text(LIBRARY)
    assert variables(text).keys() == {"Db.held", "Db.names"}


@pytest.mark.slow
def test_a_payment_under_a_row_lock_is_refuted(tmp_path):
    result = verified(PAYOUT, tmp_path)
    assert result.status == "refuted"
    assert "await Db.abort(" in result.text


@pytest.mark.slow
def test_a_payment_after_the_commit_is_proved():
    assert (
        accordant.verify(ROOT / "tests/specs/payout_after_commit.accord", jobs=1).status == "proved"
    )
