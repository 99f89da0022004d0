"""The validator reads the code that runs at an upgrade."""

import accordant
import pytest
from accordant.emit.code.local_lifetimes import Extents
from accordant.errors import InternalError
from accordant.pipeline.checks.validator_run import upgrade_code
from accordant.pipeline.upgrades.records import previous
from accordant.validation.validator import validate

from tests.upgrade.migrating import BOOKS, GRAPH, SHOP, Pair
from tests.upgrade.versions import ELECTION, MIGRATED, REVERSIBLE, versions

pytestmark = pytest.mark.ci

VOTES = Pair(ELECTION, REVERSIBLE)


def verdicts(pair, text):
    """Return the status of each part, under its title without the version's hash."""
    old, new = versions(*pair)
    upgrades = list(upgrade_code([previous(old, new, proved="stop")]))
    checks = validate(text, new.protocol, new.model, upgrades=upgrades).checks
    return {c.title.replace(f" {upgrades[0].version[:8]}", ""): c.status for c in checks}


def failures(pair, text):
    return {part: status for part, status in verdicts(pair, text).items() if status != "validated"}


def mutated(text, function, old, new):
    """Return a module with one replacement, the first after the start of a function."""
    start = text.index(f"\ndef {function}")
    assert old in text[start:]
    return text[:start] + text[start:].replace(old, new, 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pair", "parts"),
    [
        (BOOKS, {"Books.upgrade (migration from)", "Books.recovery (version)"}),
        (GRAPH, {"Graph.upgrade (migration from)", "Graph.recovery (version)"}),
        (SHOP, {"Orders.upgrade (migration from)", "Front.initial state (version)"}),
    ],
    ids=["service", "role", "replaced record"],
)
def test_the_upgrade_code_is_validated(pair, parts):
    found = verdicts(pair, pair.module())
    assert (set(found.values()), parts - found.keys()) == ({"validated"}, set())


@pytest.mark.regression
def test_locals_that_share_a_variable_in_a_service_differ(monkeypatch):
    monkeypatch.setattr(Extents, "are_disjoint", lambda *_: True)
    assert failures(BOOKS, BOOKS.module()) == {"Books.upgrade (migration from)": "differs"}


MUTANTS = {
    "the upgrade forgets the vote": (
        ("_migration_", "self.choice = self.voted", "self.choice = None"),
        {"Voter.upgrade (migration from)": "differs"},
    ),
    "the rollback copies the wrong way": (
        ("_migration_", "self.voted = self.choice", "self.choice = self.voted"),
        {"Voter.rollback (migration from)": "differs"},
    ),
    "the upgrade runs the rollback": (
        ("_migration_", "return self.upgrade(request)", "return self.rollback(request)"),
        {"Voter.upgrade (migration from)": "differs"},
    ),
    "the old version drops a stored row": (
        ("_version_", "self.voted = cast(", "_ = cast("),
        {"Voter.recovery (version)": "differs"},
    ),
    "the function returns other names": (
        ("_migration_", "return locals()", "return {}"),
        {"module (migration from)": "unsupported"},
    ),
    "the function hides a name from the module's code": (
        ("_migration_", "    return locals()", "    Persist = Upgrade\n    return locals()"),
        {"module (migration from)": "unsupported"},
    ),
    "the table names no migration": (
        ("_migration_", '"migration": _migration_', '"other": _migration_'),
        {"module (migration from)": "unsupported"},
    ),
}


@pytest.mark.regression
@pytest.mark.parametrize("name", MUTANTS)
def test_a_mutant_is_not_validated(name):
    edit, expected = MUTANTS[name]
    assert failures(VOTES, mutated(VOTES.module(), *edit)) == expected


@pytest.mark.regression
def test_the_constructor_of_an_old_message_is_read():
    message = "message Tally(counts: map Voter to int)\nmessage Ask"
    pair = Pair(ELECTION.replace("message Ask", message), MIGRATED)
    assert failures(pair, pair.module()) == {}
    doc = 'so that nothing aliases them."""'
    text = mutated(pair.module(), "_version_", doc, f"{doc}; assert False")
    assert "Voter.dispatch (version)" in failures(pair, text)


@pytest.mark.regression
def test_a_function_that_hides_a_builtin_from_a_migration_is_noticed():
    found = failures(SHOP, SHOP.module().replace("sum_", "sum"))
    assert list(found) == ["Orders.upgrade (migration from)"]


def written(pair, directory):
    paths = directory / "v1.accord", directory / "new.accord"
    for path, text in zip(paths, pair, strict=True):
        path.write_text(text)
    return paths


@pytest.mark.slow
def test_build_does_not_write_a_wrong_migration(tmp_path, monkeypatch):
    old, new = written(GRAPH, tmp_path)
    monkeypatch.setattr(Extents, "are_disjoint", lambda *_: True)
    with pytest.raises(InternalError, match=r"Graph.upgrade \(migration from \w+\): differs"):
        accordant.build(new, previous=old, mode="stop", output=tmp_path, jobs=1)
    assert not (tmp_path / "new.py").exists()


@pytest.mark.regression
def test_validate_reads_the_migration_of_an_existing_module(tmp_path):
    old, _ = written(Pair(ELECTION, MIGRATED), tmp_path)
    text, module = Pair(ELECTION, MIGRATED).module(), tmp_path / "new.py"
    statuses = []
    for value in ("(self.voted,)[0]", "None"):
        module.write_text(mutated(text, "_migration_", "= self.voted\n", f"= {value}\n"))
        statuses.append(accordant.validate(module, previous=old, cache=False).status)
    assert statuses == ["validated", "differs"]
