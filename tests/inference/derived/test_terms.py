"""Derived lemmas that the language cannot state: in a proof, in the cache and in a certificate."""

import json
import re

import accordant
import pytest
from accordant.model.term import Join, Sum, subterms
from accordant.model.term_json import FormulaReader, to_json
from accordant.pipeline.proof.stages import selection

from tests.compiling import compile_spec

pytestmark = pytest.mark.ci

HOMES = """protocol Homes
opaque File
opaque Host
record Home(host: Host, pinned: bool)
request Place(file: File, home: Home)
request Seal(file: File, host: Host)
request Drop(file: File)
service Directory:
    home: map File to option Home
    sealed: map Host to set File
    operation place(file: File, at: Home):
        if file not in home: home[file] := some at
    operation seal(file: File, host: Host): sealed[host] += file
    operation is_safe(file: File): bool = home[file] is some h and file in sealed[h.host]
service Cache:
    dropped: set File
    operation drop(file: File): dropped += file
role Worker:
    async on request Place(file, home): await Directory.place(file, home)
    async on request Seal(file, host): await Directory.seal(file, host)
    async on request Drop(file):
        let safe = await Directory.is_safe(file)
        if safe:
            invariant is_sealed(file)
            await Cache.drop(file)
definition is_sealed(f: File): Directory.home[f] is some h and f in Directory.sealed[h.host]
safety only_sealed: forall f in Cache.dropped: is_sealed(f)
"""


@pytest.fixture(scope="module")
def certified(tmp_path_factory):
    folder = tmp_path_factory.mktemp("terms")
    (folder / "homes.accord").write_text(HOMES)
    result = verify(folder, certificate=folder / "proof.json")
    assert result.status == "proved", result.text
    return folder


def verify(folder, **options):
    spec = folder / "homes.accord"
    return accordant.verify(spec, infer=False, search=0.1, jobs=1, cache=folder / "c", **options)


def checked(folder, change):
    data = json.loads((folder / "proof.json").read_text())
    change(data["spec"]["terms"])
    (folder / "changed.json").write_text(json.dumps(data))
    spec = folder / "homes.accord"
    return accordant.check_proof(folder / "changed.json", spec=spec, jobs=1, cache=folder / "c")


@pytest.mark.slow
def test_a_certificate_has_the_lemma_as_a_term(certified):
    data = json.loads((certified / "proof.json").read_text())
    assert data["version"] == 5
    assert all(name.startswith("derived_late_cache_drop") for name in data["spec"]["terms"])
    assert checked(certified, lambda terms: None).ok


def test_the_next_run_takes_it_from_the_cache(certified, monkeypatch):
    monkeypatch.delattr(selection, "select")
    result = verify(certified, details=True)
    assert result.status == "proved"
    assert "derived_late_cache_drop" in result.text


@pytest.mark.parametrize("term", [True, False])
def test_a_changed_term_is_not_taken_on_trust(certified, term):
    assert not checked(certified, lambda terms: terms.update(dict.fromkeys(terms, term))).ok


@pytest.mark.parametrize(
    ("name", "term"),
    [
        ("only_sealed", True),
        ("unique Directory.home", True),
        ("derived_x", ["apply", "Nothing.here"]),
        ("derived_x", ["variable", "free", "Bool"]),
        ("derived_x", ["=", True, 1]),
        ("derived_x", ["forall", [["h", "Nowhere"]], True]),
        ("derived_x", ["sum", [["h", "Host"]], 1]),
        ("derived_x", ["and"]),
        ("derived_x", {"forall": None}),
    ],
)
def test_a_term_that_is_no_lemma_of_the_model_is_refused(certified, name, term):
    with pytest.raises(accordant.UsageError, match=name):
        checked(certified, lambda terms: terms.update({name: term}))


@pytest.mark.slow
def test_a_false_twin_is_not_proved(tmp_path):
    (tmp_path / "homes.accord").write_text(HOMES.replace("if file not in home: ", ""))
    assert not verify(tmp_path).ok


@pytest.mark.parametrize("name", ["paxos", "safra", "chain_replication"])
def test_a_formula_survives_its_json_form(name):
    model = compile_spec(f"specs/{name}.accord").model
    reader = FormulaReader(model)
    for claim in model.properties:
        if any(isinstance(part, Sum | Join) for part in subterms(claim.formula)):
            with pytest.raises(ValueError, match="no JSON form"):
                to_json(claim.formula)
        else:
            assert reader.formula(json.loads(json.dumps(to_json(claim.formula)))) == claim.formula


@pytest.mark.slow
def test_an_upgrade_gets_lemmas_with_texts_whatever_is_cached(certified):
    (certified / "old.accord").write_text(HOMES)
    spec = certified / "homes.accord"
    options = {"mode": "rollback", "search": 0.1, "jobs": 1, "cache": certified / "c"}
    result = accordant.verify(spec, previous=certified / "old.accord", **options)
    assert result.ok, result.text


def test_a_lemma_of_the_last_run_has_the_text_of_the_edited_spec(tmp_path):
    for text in (HOMES, re.sub(r"\bHome\b", "Site", HOMES)):
        (tmp_path / "homes.accord").write_text(text)
        options = {"quick": True, "details": True, "jobs": 1, "cache": tmp_path / "c"}
        result = accordant.verify(tmp_path / "homes.accord", **options)
    assert result.ok
    assert "some Site(" in result.text
    assert "some Home(" not in result.text
