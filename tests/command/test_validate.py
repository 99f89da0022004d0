"""`accordant validate`, and the validation that `build` does."""

import ast
import codecs
import json
import re
import time
from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.pipeline import build as building
from accordant.pipeline.checks import unread_parts
from accordant.pipeline.files.module_source import read_module
from accordant.validation import validator
from accordant.validation.result import Check, Validation

from tests.command.running import ONCE, ROOT, run

MODULE = Path("generated/once.py")
GUARD = "        if self.kept is not None:\n            return None\n"
HANDLER = "Store.on_request_put"


@pytest.fixture
def once():
    assert run("build", "--unproved", "once.accord").code == 0
    return MODULE


def edit(path, old, new):
    """Replace the first occurrence of a text, and return its line."""
    text = path.read_text("utf-8")
    path.write_text(text.replace(old, new, 1), "utf-8")
    return text[: text.index(old)].count("\n") + 1


def header(path=MODULE):
    return " ".join(ast.get_docstring(ast.parse(path.read_text("utf-8"))).split())


def findings(path, spec, *previous):
    module, one = read_module(path), compile_file(spec)
    checks = unread_parts.compare(module, one, unread_parts.upgrades_of(module, one, previous, 60))
    return [(check.line, check.reason) for check in checks if check.status != "validated"]


# --- the command ---------------------------------------------------------------------------------


@pytest.mark.ci
def test_a_built_module_is_validated(once):
    result = run("validate", once)
    assert (result.code, result.err) == (0, "")
    assert result.out.startswith("generated/once.py: validated (")
    assert "trusted: the spec's translation to the model;" in result.out


@pytest.mark.slow
def test_a_harmless_edit_passes(once):
    edit(once, GUARD, f"        # checked first\n{GUARD.replace('is not None', 'is not NOTHING')}")
    edit(once, "is not NOTHING", "is not None or False")
    edit(
        once,
        'ROLES: Final[Mapping[str, type]] = {"Store"',
        "ROLES: Final[Mapping[str, type]] = {\n'Store'",
    )
    edit(once, '"""The request Put."""', '"""Another docstring."""')
    edit(once, "class Store:", "LIMIT = 3\n\n\ndef unused():\n    return LIMIT\n\n\nclass Store:")
    assert run("validate", once).code == 0


@pytest.mark.ci
def test_a_difference_is_shown_with_its_input_and_both_results(once):
    edit(once, GUARD, "")
    result = run("validate", once, "--junit", "junit.xml", "--sarif", "log.sarif")
    assert result.code == 1
    assert re.search(rf"generated/once.py:\d+: {HANDLER}: differs", result.out)
    assert re.findall(r"(?m)^    (\w+):", result.out) == [
        "setting",
        "state",
        "event",
        "code",
        "model",
    ]
    assert "<failure" in Path("junit.xml").read_text()
    (found,) = json.loads(Path("log.sarif").read_text())["runs"][0]["results"]
    assert found["ruleId"] == "validation"


@pytest.mark.ci
def test_json_has_the_documented_keys(once):
    edit(once, GUARD, "")
    (report,) = json.loads(run("validate", "--json", once).out)
    (check,) = (check for check in report["checks"] if check["status"] == "differs")
    assert (report["status"], f"{check['role']}.{check['name']}") == ("differs", HANDLER)
    assert {"file", "spec", "protocol", "out_of_time", "checks", "trusted"} < set(report)
    assert set(check) == {"role", "name", "status", "reason", "line", "difference"}
    assert set(check["difference"]) == {"setting", "state", "event", "code", "model"}


@pytest.mark.ci
@pytest.mark.slow(
    only=[
        "    def step(-*",
        "*frozenset*",
        "*return None*",
        'class Store:-open("imported", "w").close()\\n\\n\\nclass Store:',
    ]
)
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("class Store:", 'open("imported", "w").close()\n\n\nclass Store:'),
        ("class Store:", 'FILE = open("imported", "w")\n\n\nclass Store:'),
        (GUARD, f'        open("imported", "w").close()\n{GUARD}'),
        ("class Store:", "SINGLE = frozenset({'Store'})\n\n\nclass Store:"),
        ("class Store:", "EARLY = Store\n\n\nclass Store:"),
        ("    def step(", "    def __getattr__(self, name):\n        return 0\n\n    def step("),
        ("from __future__ import annotations", ""),
        ("class Store:", "class Store[isinstance]:"),
        ("    def step(", "    def step[isinstance]("),
    ],
)
def test_code_outside_the_subset_is_unknown_and_never_run(once, old, new):
    edit(once, old, new)
    result = run("validate", once)
    assert (result.code, ": unsupported: " in result.out) == (3, True)
    assert not Path("imported").exists()


@pytest.mark.ci
def test_the_worst_of_several_modules_decides(once):
    run("build", "--unproved", "weak.accord")
    Path("generated/__init__.py").write_text('"""Modules."""\n')
    edit(once, GUARD, "")
    result = run("validate", "--json", *sorted(Path("generated").glob("*.py")))
    assert result.code == 1
    assert [report["status"] for report in json.loads(result.out)] == ["differs", "validated"]
    assert run("validate", "generated/__init__.py").code == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    "encode",
    [
        lambda text: codecs.BOM_UTF8 + text.replace("\n", "\r\n").encode(),
        lambda text: f"# coding: cp1252\n{text}".encode(),
    ],
)
def test_other_encodings(once, encode):
    content = encode(once.read_text())
    once.write_bytes(content)
    result = run("validate", once)
    assert result.code == 0


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is not a generated module"),
        (b"SPEC = 3\nSPEC_SHA256 = ''", "it has no string `SPEC`"),
        (b"x = 1\ndef f(:\n", "m.py:2:7: invalid Python"),
        (b"return 1\n", "m.py:1:1: invalid Python"),
        (b"x = 1\0", "not UTF-8 text (line 1, column 6)"),
        (b"x = " + b"-" * 100_000 + b"1", "invalid Python"),
        ("x = 1\n\n# café\n".encode("cp1252"), "not UTF-8 text (line 3, column 6)"),
        (b"# coding: none\n", "unknown encoding"),
        (b"# coding: hex\n", "cannot read m.py"),
        (b"SPEC = 'a\\0b'\nSPEC_SHA256 = ''", "name it with --spec"),
        (b"#" * (17 << 20), "larger than 16 MB"),
    ],
    ids=range(11),
)
def test_a_file_that_is_no_module(content, message):
    Path("m.py").write_bytes(content)
    result = run("validate", "m.py")
    assert (result.code, result.out) == (2, "")
    assert message in result.err


@pytest.mark.parametrize(
    ("path", "message"),
    [("none.py", "cannot read"), (".", "cannot read"), ("once.accord", "is a spec")],
)
def test_a_path_that_is_no_module(path, message):
    result = run("validate", path)
    assert (result.code, message in result.err) == (2, True)


@pytest.mark.ci
def test_a_spec_that_has_moved_or_changed(once):
    Path("once.accord").rename("moved.accord")
    result = run("validate", once)
    assert (result.code, "name it with --spec" in result.err) == (2, True)
    assert run("validate", once, "--spec", "moved.accord").code == 0
    result = run("validate", once, "--spec", "forgetful.accord")
    assert (result.code, "has changed since" in result.err) == (2, True)
    Path("once.accord").write_text(f"# only the proof has changed\n{ONCE}safety more: true\n")
    assert run("validate", once).code == 0


@pytest.mark.ci
def test_the_api(once):
    events = []
    result = accordant.validate(once, cache=False, progress=events.append)
    assert (bool(result), result.status, result.spec.name) == (True, "validated", "once.accord")
    assert HANDLER in [check.title for check in result.checks]
    assert f"validating {HANDLER}" in [event.message for event in events]
    assert events[-1].result is result
    assert "<failure" not in result.junit()
    assert "validated" in result.html()
    with pytest.raises(accordant.UsageError, match="timeout"):
        accordant.validate(once, timeout=0)


@pytest.mark.slow
def test_a_bundled_module_by_its_name():
    assert accordant.validate("pn_counter").status == "validated"


# --- the parts that the validator does not read --------------------------------------------------


@pytest.mark.ci
@pytest.mark.slow(but=["*-`SENDS` is edited"])
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("PROVED: Final = False", "PROVED: Final = True", "`PROVED` is edited"),
        ('"Store": frozenset()', '"Store": frozenset({("Put", "Store")})', "`SENDS` is edited"),
        ("if not self.store:", "if self.store is None:", "`Cluster` is edited"),
        ("if_idle: bool = False", "if_idle: bool = True", "`Arm` is edited"),
        ('ROLE: ClassVar[str] = "Store"', 'ROLE: ClassVar[str] = "Shop"', "`Store` is edited"),
        ("class Store:", "def len(x): return 0\nclass Store:", "`len` is added"),
        ("class Store:", "STOPS = ('Store',)\nclass Store:", "`STOPS` is added"),
        ("class Store:", "TYPES_ = {}\nclass Store:", "`TYPES_` is added"),
        ("class Store:", "X = NO_ANSWERS.update(a=1)\nclass Store:", "`X` is added"),
    ],
)
def test_an_edit_of_an_unread_part_is_not_validated(once, old, new, reason):
    line = edit(once, old, new)
    result = run("validate", once)
    assert result.code == 3
    assert f":{line}: {unread_parts.NAME}: unsupported: {reason}, and not covered" in result.out


@pytest.mark.ci
def test_a_missing_table(once):
    edit(once, "NEVER_CRASHES: Final[frozenset[str]] = frozenset()", "")
    assert findings(once, Path("once.accord")) == [
        (None, "`NEVER_CRASHES` is missing, and not covered by validation")
    ]


@pytest.mark.ci
def test_a_function_that_the_cluster_uses_is_compared(work):
    text = ONCE.replace("role Store:", "const keepers: set Store\n\nrole Store:")
    Path("once.accord").write_text(text)
    assert run("build", "--unproved", "once.accord").code == 0
    line = edit(MODULE, "def _set(items", "def _set(other")
    assert findings(MODULE, Path("once.accord")) == [
        (line, "`_set` is edited, and not covered by validation")
    ]


def test_all_optional_tables_are_known():
    tables = [
        set(
            re.findall(r"(?m)^([A-Z_]+): Final\[", path.read_text("utf-8").partition("\nROLES:")[2])
        )
        for path in (ROOT / "generated").glob("[a-z]*.py")
    ]
    optional = set.union(*tables) - set.intersection(*tables)
    assert "LINKS" in optional
    assert optional <= set(unread_parts.OPTIONAL)


@pytest.mark.ci
def test_upgrade_code_is_compared_if_the_earlier_spec_is_known():
    old, new, module = Path("once.accord"), Path("new.accord"), Path("generated/new.py")
    new.write_text(
        ONCE.replace("    durable kept", "    durable seen: bool = false\n    durable kept")
    )
    assert run("build", "--unproved", old).code == 0
    assert run("build", "--unproved", new, "--from", old).code == 0
    result = run("validate", module)
    assert (result.code, "the upgrade code was not compared" in result.out) == (3, True)
    assert run("validate", module, "--from", old).code == 0
    assert findings(module, new, MODULE) == []
    line = edit(module, '"proved": None', '"proved": "rolling"')
    assert findings(module, new, old) == [
        (line, "`UPGRADES` is edited, and not covered by validation")
    ]


# --- build ---------------------------------------------------------------------------------------


def answering(monkeypatch, answer):
    """Replace the validator, and return the list of the texts that it is given."""
    sources = []

    def validate(source, protocol, model, *, upgrades=(), seconds=None, progress=None):
        sources.append(source)
        return Validation(answer(source, seconds))

    monkeypatch.setattr(validator, "validate", validate)
    return sources


@pytest.mark.slow
def test_the_header_and_the_report_state_the_result():
    result = accordant.build("once.accord")
    assert result.validated
    assert re.search(
        r"Proved: yes.\nClaims: `one_value`.\nProof checked: yes.*\nValidated: yes.", result.source
    )
    assert "Trusted: these checks rely on the spec's translation to the model;" in header()
    assert re.match(
        r"generated/once.py: written\n.*\n.*\n  validated \(\d+ parts\)\n  trusted: ", result.text
    )
    assert result.data["validation"]["status"] == "validated"
    assert run("validate", MODULE).code == 0


def test_an_unproved_module_is_not_validated(monkeypatch):
    sources = answering(monkeypatch, lambda *_: ())
    result = accordant.build("once.accord", unproved=True)
    assert (sources, result.validated, result.data["validation"]) == ([], False, None)
    assert header().endswith("Validated: NO (built with --unproved).")


@pytest.mark.slow
def test_an_undecided_handler_is_named_and_the_module_is_built(monkeypatch, work):
    def answer(source, _):
        line = source[: source.index("def on_request_put")].count("\n") + 1
        others = [Check("Store", f"a_long_name_{n}", "unsupported") for n in range(5)]
        undecided = Check("Store", "on_request_put", "undecided", "the solver gave up", line)
        return (Check("Store", "recovery", "validated"), undecided, *others)

    answering(monkeypatch, answer)
    result = run("build", "once.accord", "--cache", work / "cache", "--junit", "junit.xml")
    assert result.code == 0
    assert f"Validated: in part. Not validated: {HANDLER} (undecided), Store." in header()
    line = re.search(rf"once.py:(\d+): {HANDLER}: undecided: the solver gave up", result.out)[1]
    assert "def on_request_put" in MODULE.read_text().splitlines()[int(line) - 1]
    assert not re.search("<failure|<error", Path("junit.xml").read_text())
    assert run("build", "--dry-run", "once.accord").code == 0
    assert run("validate", MODULE).code == 3


@pytest.mark.ci
def test_a_miscompiled_module_is_not_written(monkeypatch):
    emit = building.emit

    def wrong(protocol, **options):
        return emit(protocol, **options).replace(GUARD * ("once" in options["spec_path"]), "")

    monkeypatch.setattr(building, "emit", wrong)
    Path("twin.accord").write_text(ONCE)
    Path("false.accord").write_text(ONCE + "safety never: false\n")
    result = run("build", "once.accord", "twin.accord", "false.accord")
    assert (result.code, MODULE.exists(), Path("generated/twin.py").exists()) == (70, False, False)
    assert "compiler bug" in result.err
    assert "`never` is refuted" in result.err
    assert "--unproved" not in result.out + result.err
    assert run("build", "--unproved", "once.accord").code == 0
    place = re.search(rf"generated/once.py:\d+: {HANDLER}: differs", result.err)[0]
    assert place in run("validate", MODULE).out


@pytest.mark.ci
def test_a_bug_in_the_validator_does_not_withhold_the_module(monkeypatch):
    monkeypatch.delenv("ACCORDANT_DEBUG", raising=False)
    answering(monkeypatch, lambda *_: 1 / 0)
    result = run("build", "once.accord", "--no-cache")
    assert (result.code, "internal error in the validator" in result.out) == (0, True)
    assert "Validated: NO" in header()
    assert result.out.endswith("generated/once.py: warning: not validated: all parts\n")
    Path("twin.accord").write_text(ONCE)
    last = run("build", "once.accord", "twin.accord", "--no-cache").out.splitlines()[-1]
    assert last.endswith("not validated: generated/once.py, generated/twin.py")


@pytest.mark.slow
def test_a_time_limit_is_stated_and_never_cached(monkeypatch, work):
    def late(*_):
        now = time.monotonic
        monkeypatch.setattr(
            "accordant.deadline.time", type("Clock", (), {"monotonic": lambda: now() + 299.99})
        )
        return (Check("Store", "on_request_put", "undecided", "out of time"),)

    def building_late(*options):
        result = run("build", "once.accord", "--cache", work / "cache", *options)
        monkeypatch.setattr("accordant.deadline.time", time)
        return result

    real = validator.validate
    answering(monkeypatch, late)
    result = building_late()
    assert (result.code, MODULE.exists()) == (3, False)
    assert result.out.endswith("reached before the code was validated; raise it with --timeout\n")
    monkeypatch.setattr(validator, "validate", real)
    assert building_late().code == 0
    assert "Validated: yes." in header()
    answering(monkeypatch, late)
    assert building_late("--dry-run", "--no-cache").code == 3
    edit(MODULE, GUARD, "")
    assert building_late("--dry-run", "--no-cache").code == 1
    old = MODULE.read_text()
    assert (building_late("--no-cache").code, MODULE.read_text()) == (3, old)


def test_no_time_is_unknown(once):
    result = run("validate", once, "--no-cache", "--timeout", "0.0001")
    assert (result.code, "raise it with --timeout" in result.out) == (3, True)


@pytest.mark.slow
def test_results_are_cached_for_the_same_code_and_spec(monkeypatch, work):
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))
    sources = answering(monkeypatch, lambda *_: (Check("Store", "recovery", "validated"),))
    first = run("build", "once.accord")
    assert sources == [MODULE.read_text()]
    assert (run("build", "once.accord").out, run("validate", MODULE).code) == (first.out, 0)
    assert len(sources) == 1
    run("validate", MODULE, "--no-cache")
    assert len(sources) == 2
    edit(MODULE, GUARD, "")
    run("validate", MODULE)
    assert len(sources) == 3
    Path("once.accord").write_text(f"{ONCE}safety more: true\n")
    run("validate", MODULE)
    assert len(sources) == 4
    monkeypatch.setattr("accordant.cache.program_key", lambda: "another version")
    run("validate", MODULE)
    assert len(sources) == 5


@pytest.mark.slow
def test_a_cached_difference_is_reported_like_a_new_one(once, work):
    edit(once, GUARD, "")
    first = run("validate", once, "--cache", work / "cache")
    assert (first.code, run("validate", once, "--cache", work / "cache")) == (1, first)
