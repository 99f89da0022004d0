"""`service Store by Group` in the compiler: verdicts, reports, code, upgrades and the editor."""

import asyncio
import re
from collections import Counter
from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.diagnostics import Diagnostics, Source, SpecError
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.text import Text
from accordant.emit.identity import spec_hash
from accordant.emit.indexing.scans import scans
from accordant.frontend import compile_source
from accordant.interpreter import Machine, search
from accordant.pipeline.checks.interpreted import spec_of
from accordant.syntax.format import formatted
from accordant.upgrade import compose

from tests.compiling import compile_spec, compile_text
from tests.editor.client import at
from tests.features.data.tools import code_of, error_of, validation, verified
from tests.fuzz.group_specs import GroupSpec, as_import, with_scenario
from tests.fuzz.services import examine, spec_of_seed
from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas
from tests.services.indexed import Scanning
from tests.services.test_databases import of_text, opened

SEEDS = (1, 2, 3)

CLAIMS = """protocol Claims
opaque Group
request Claim(g: Group)
output Won(g: Group)
service Store by Group:
    owner: option Client
    operation take(c: Client): bool:
        if owner is some: return false
        owner := some c
        return true
role Client:
    async on request Claim(g):
        if await Store[g].take(self): output Won(g)
safety one: forall a, b: Client, g: Group: output Won(g) at a and output Won(g) at b implies a = b
"""
ACROSS_GROUPS = CLAIMS.replace("Won(g) at b", "Won(_) at b")
PROOF = """invariant won:
    forall c: Client, g: Group: output Won(g) at c implies Store[g].owner = some c
"""

FLOORS = """protocol Floors
opaque Group
ordered Seq
request Go(g: Group, s: Seq)
service Store by Group:
    floor: Seq
    gone: set Seq
    operation advance(s: Seq): floor := max(floor, s)
    operation read(): Seq = floor
    operation delete(s: Seq): gone += s
role W:
    async on request Go(g, s):
        let seen = await Store[g].read()
        if s < seen: await Store[g].delete(s)
        else: await Store[g].advance(s)
safety below: forall g: Group, s: Seq: s in Store[g].gone implies s < Store[g].floor
"""

CLEARING = """protocol Clearing
enum Group: East, West
request Go(g: Group)
service Store by Group:
    rows: map bool to int
    operation fill(): rows[true] := 1
    operation drop(): clear rows[k] where k
role Client single:
    async on request Go(g):
        await Store[g].fill()
        await Store[East].drop()
safety kept: old(Store[West].rows[true]) = 1 implies Store[West].rows[true] = 1
"""


def every_form():
    return compile_spec("tests/specs/groups.accord")


@pytest.mark.slow
def test_a_claim_about_each_group_is_proved(tmp_path):
    result = verified(CLAIMS + PROOF, tmp_path, details=True)
    assert result.status == "proved"
    assert re.search(r"take_answer.*\s+.*Store\[\w\]\.owner", result.text), result.text


@pytest.mark.slow
def test_groups_share_no_state(tmp_path):
    result = verified(ACROSS_GROUPS, tmp_path)
    assert result.status == "refuted"
    for group in "g0", "g1":
        assert f"await Store[{group}].take(c" in result.text
        assert f"Store[{group}].owner = some c" in result.text


@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "holds"), [(CLAIMS, True), (ACROSS_GROUPS, False)], ids=["within", "across"]
)
def test_the_interpreter_keeps_the_groups_apart(text, holds):
    machine = Machine(spec_of(compile_text(text)))
    found = search(machine, {"one"}, assertions=True, work=20_000, seed=1).violation
    assert (found is None) == holds
    assert holds or "Store[" in found.execution


@pytest.mark.ci
@pytest.mark.slow(but=["g-refuted"])
@pytest.mark.parametrize(("cleared", "status"), [("East", "proved"), ("g", "refuted")])
def test_clear_leaves_the_other_groups(cleared, status, tmp_path):
    text = CLEARING.replace("Store[East]", f"Store[{cleared}]")
    assert verified(text, tmp_path).status == status


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_inferred_lemmas_are_written_with_their_groups(tmp_path):
    spec = tmp_path / "floors.accord"
    spec.write_text(FLOORS)
    assert accordant.infer(spec, write=True, jobs=1, cache=False).status == "proved"
    assert re.search(r"(?m)^ *invariant (?:.|\n +)*Store\[g\]\.floor", spec.read_text())
    assert accordant.verify(spec, infer=False, jobs=1).status == "proved"


@pytest.mark.slow
def test_every_form_is_proved_and_validated(tmp_path):
    text = every_form().source.text
    assert verified(text, tmp_path).status == "proved"
    assert validation(text) == "validated"


@pytest.mark.slow
def test_searches_use_indexes_and_deleted_rows_are_not_stored():
    notes = [note.message for note in scans(every_form().protocol)]
    assert {note.split()[0] for note in notes} == {"`Store.drop`", "`Store.reset`"}
    assert not any("an entry of" in note for note in notes)
    assert 'note(writes, "data", (group, k), None, initial=True)' in code_of(
        every_form().source.text
    )


@pytest.mark.slow
def test_the_validator_checks_the_declaration_and_the_group(tmp_path):
    spec = tmp_path / "clearing.accord"
    spec.write_text(CLEARING)
    module = tmp_path / "clearing.py"
    code = code_of(CLEARING)

    def status(text):
        module.write_text(text)
        return accordant.validate(module, spec=spec).status

    table = 'GROUPS: Final[Mapping[str, str]] = {"Store": "Group"}\n'
    assert status(code) == "validated"
    assert status(code.replace(table, "")) != "validated"
    assert status(code.replace("rows.get(group,", "rows.get(Group.WEST,")) != "validated"


def test_the_group_precedes_named_arguments():
    named = compile_text(CLAIMS.replace("take(self)", "take(c=self)"))
    assert spec_hash(named.protocol) == spec_hash(compile_text(CLAIMS).protocol)


def test_groups_count_in_the_hash():
    by_hand = (
        CLAIMS.replace(" by Group", "")
        .replace("owner ", "owner[group] ")
        .replace("owner: ", "owner: map Group to ")
        .replace("take(c", "take(group: Group, c")
        .replace("[g].take(", ".take(g, ")
    )
    own = spec_hash(compile_text(CLAIMS).protocol)
    assert own != spec_hash(compile_text(by_hand).protocol)
    assert own.startswith("f7c5b2069ee1858d")  # it is stored with the data
    assert "GROUPS" not in code_of(by_hand)


@pytest.mark.parametrize(
    "added",
    [
        "safety late: not delayed(Store.take(_))",
        "scenario s:\n    with c: Client\n    c: Store.take(c) runs\n    expect true",
    ],
    ids=["delayed", "scenario"],
)
def test_a_call_needs_its_group_everywhere(added):
    assert "Store has an instance for each group" in error_of(CLAIMS + added)


@pytest.mark.slow
def test_the_simulator_names_the_instances(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("spec.accord").write_text(CLEARING.replace("Store[East]", "Store[g]"))
    assert "Store[West].rows[true] = 1" in accordant.simulate("spec.accord", jobs=1).text


@pytest.mark.slow
def test_separate_databases_answer_like_the_one_service_of_the_proof(tmp_path):
    text = every_form().source.text.replace("const home: Group", "").replace("= home", "= self")
    whole = Scanning(of_text(text))
    random = Random(1)

    async def main():
        async with (
            opened(of_text(text, "Store.a"), f"sqlite:///{tmp_path}/a.db") as a,
            opened(of_text(text, "Store.b"), f"sqlite:///{tmp_path}/b.db") as b,
        ):
            for _ in range(200):
                group, instance = random.choice([("a", a), ("b", b)])
                key = random.randrange(6)
                slot = random.random() < 0.5
                calls = {
                    "put": (key, slot),
                    "next": (slot, key),
                    "count": (),
                    "drop": (key,),
                    "reset": (),
                }
                (name,) = random.choices(list(calls), (6, 6, 2, 3, 1))
                arguments = (group, *calls[name])
                assert await instance.call(name, arguments) == whole.run(name, arguments)

    asyncio.run(main())


# --- upgrades ---

ONE_INSTANCE = CLAIMS.replace(" by Group", "").replace("Store[g]", "Store")
MIGRATING = CLAIMS.replace(
    "    operation", "    seen: bool\n    on upgrade: seen := true\n    operation"
)
REFUSED = {
    "groups are added": (ONE_INSTANCE, CLAIMS, "into different groups"),
    "groups are removed": (CLAIMS, ONE_INSTANCE, "into different groups"),
    "a migration": (CLAIMS, MIGRATING, "the instances share no transaction"),
    "an initial value": (CLEARING, CLEARING.replace("to int", "to int = 2"), "another name"),
}


@pytest.mark.parametrize("change", REFUSED)
def test_an_upgrade_that_no_proof_covers_is_refused(change):
    old, new, reason = REFUSED[change]
    with pytest.raises(SpecError, match=reason):
        compose([compile_text(old)], compile_text(new), "stop")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("test", "status"), [("owner is some", "safe to roll"), ("taken", "refuted")]
)
def test_an_upgrade_changes_an_operation(test, status, tmp_path):
    """Each version is right by itself, but the old one does not set `taken`."""
    old = CLAIMS.partition("safety")[0] + (
        "safety kept: forall g: Group, c: Client:\n"
        "    old(Store[g].owner) = some c implies Store[g].owner = some c\n"
    )
    new = old.replace("    operation", "    taken: bool\n    operation")
    new = new.replace("owner is some: return false", f"{test}: return false\n        taken := true")
    new += "invariant flag: forall g: Group: Store[g].owner is some implies Store[g].taken\n"
    new += "upgrade invariant late: forall g: Group: delayed(Store[g].take(_)) implies true\n"
    (tmp_path / "old.accord").write_text(old)
    result = verified(new, tmp_path, previous=tmp_path / "old.accord", mode="rolling")
    assert result.status == status


# --- tools ---


@pytest.mark.ci
def test_the_formatter_knows_groups():
    text = every_form().source.text
    spaced = re.sub(r"Store\[(\w)\]\.", r"Store [ \1 ] . ", text).replace(" by ", "  by  ")
    assert formatted(Source("spec.accord", spaced), Diagnostics()) == text


@pytest.mark.parametrize(
    ("line", "written", "offered"),
    [
        ("Store[g].take(self)", "Store[g].¦", "take"),
        ("Store[g].take", "Store[¦].take", "g"),
        ("Store[g].owner", "Store[g].¦", "owner"),
        ("Store by Group", "Store by ¦", "Group"),
    ],
)
def test_completion(line, written, offered):
    analysis = analyse(Text("spec.accord", CLAIMS + PROOF))
    text, position = at((CLAIMS + PROOF).replace(line, written, 1))
    assert offered in {one.label for one in complete(Text("spec.accord", text), analysis, position)}


# --- random specs ---


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_the_engines_agree_on_a_random_spec(seed):
    outcome = examine(seed, ["code"], groups=True)
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    assert "await S[" in outcome.text


@pytest.mark.slow
def test_a_random_service_is_the_same_when_it_is_imported():
    spec = spec_of_seed(SEEDS[0], Counter(), GroupSpec)
    user, library = as_import(spec.source.text)
    imported = compile_source(Source("user.accord", user), [Source("shared.accord", library)])
    assert spec_hash(imported.protocol) == spec_hash(spec.protocol)


@pytest.mark.slow
def test_a_random_execution_is_a_scenario(tmp_path):
    text = with_scenario(compile_text(CLEARING))
    assert re.search(r": Store\[\w+\]\.fill\(\) ", text)
    result = verified(text, tmp_path)
    assert result.status == "proved"
    assert "1 execution of the report replayed" in result.text
