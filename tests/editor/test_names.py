"""What names refer to, as the checker noted it: in a sample of specs, each name can be changed."""

import re
from pathlib import Path

import pytest
from accordant.editor.analysis import Analysis, analyse
from accordant.editor.documents import View
from accordant.editor.entities import Kind
from accordant.editor.names import RefusedError, hover, mentions, renamed
from accordant.editor.text import Text
from lsprotocol import types

from tests.editor.client import at

ROOT = Path(__file__).parents[2]
SPECS = (
    "specs/previous/job_queue_2",
    "specs/raft",
    "specs/raft_election",
    "specs/reliable_broadcast",
    "specs/sharded_documents",
    "tests/emit/specs/routines",
    "tests/inference/derived/refunds",
    "tests/lower/temporal/leaders",
    "tests/modelcheck/abstractions/without_timer",
    "tests/modelcheck/liveness/reads_need_four",
    "tests/modelcheck/shallow/seats",
    "tests/modelcheck/times/only_question",
    "tests/modelcheck/times/stable_drift",
    "tests/native/lists/raft",
    "tests/released/0c24f5da/specs/books",
    "tests/services/checked/seats",
    "tests/specs/all_constructs",
    "tests/specs/all_data",
    "tests/specs/all_systems",
    "tests/specs/seats",
    "tests/upgrade/specs/upgrade_resets_counter",
)
"""Together they have the nodes of the syntax tree, with their optional parts."""

SPEC = """\
protocol Locks
    "\""One holder at a time."\""

opaque Client
ordered Turn
enum Mode: Free, Held
record Entry(holder: Client, turn: Turn)

request Take(client: Client, turn: Turn)
output Given(client: Client)

role Keeper:
    durable mode: Mode = Free
    last: option Entry  # who had it
    durable latest: Turn = zero

    on request Take(client, turn) when mode = Free and turn > latest:
        mode := Held
        latest := turn
        last := some Entry(client, turn)
        output Given(client)

invariant positive: forall k: Keeper: k.mode = Free or k.latest > zero
"""


def known(text: str) -> Analysis:
    return analyse(Text("spec.accord", text))


def changed(analysis: Analysis, edits: list[types.TextEdit]) -> str:
    text = analysis.text
    result = text.source.text
    for edit in reversed(edits):
        start = text.offset(text.place(edit.range.start))
        end = text.offset(text.place(edit.range.end))
        result = result[:start] + edit.new_text + result[end:]
    return result


@pytest.mark.ci
@pytest.mark.slow(but=["*/all_systems", "*/seats"])
@pytest.mark.parametrize("spec", SPECS)
def test_a_spec_means_the_same_with_all_its_names_changed(spec: str) -> None:
    """So no use of a name is missed, and none is taken for another's."""
    analysis = known((ROOT / f"{spec}.accord").read_text("utf-8"))
    assert analysis.protocol is not None
    source = analysis.text.source.text
    identifiers = re.findall(r"(?m)^linearizable .* by (\w+)", source)  # see the next test
    places = [(place, e) for e, ps in analysis.mentions.items() for place in ps]
    for number, (place, declared) in enumerate(sorted(places, reverse=True)):
        offset = analysis.text.offset(place)
        name = analysis.entities[declared].name
        assert source[offset : offset + len(name)] == name, number
        if analysis.entities[declared].kind is Kind.FIELD and name in identifiers:
            continue
        source = f"{source[: offset + len(name)]}_x{source[offset + len(name) :]}"
    again = known(source)
    assert again.protocol is not None, again.diagnostics[0]
    assert len(again.entities) == len(analysis.entities)


def test_the_field_that_identifies_operations_is_not_renamed_in_one_place() -> None:
    spec = (ROOT / "tests/features/linearizability/specs/key_value.accord").read_text("utf-8")
    text, position = at(re.sub(r"(?m)^(request Put.*\bi)d:", r"\1¦d:", spec))
    with pytest.raises(RefusedError, match="has no field `id`"):
        renamed(known(text), position, "identifier")


@pytest.mark.parametrize(
    ("marked", "told"),
    [
        ("mode := He¦ld", "Held: Mode"),
        ("latest := tu¦rn", "turn: Turn"),
        ("some Ent¦ry(", "record Entry(holder: Client, turn: Turn)"),
        ("k.lat¦est", "durable latest: Turn = zero"),
        ("latest > zero¦", "zero: Turn"),
        ("¦last := some", "who had it"),
        ("role Keep¦er:", "role Keeper"),
    ],
)
def test_hovering_tells_the_declaration(marked: str, told: str) -> None:
    part = marked.replace("¦", "")
    text, position = at(SPEC.replace(part, marked))
    analysis = known(text)
    found = hover(View(analysis.text, analysis), position)
    assert found is not None
    assert isinstance(found.contents, types.MarkupContent)
    assert told in found.contents.value


def test_two_things_of_one_name_are_told_apart() -> None:
    text, position = at(SPEC.replace("Take(client: Client, turn", "Take(client: Client, tu¦rn"))
    analysis = known(text)
    assert len(mentions(View(analysis.text, analysis), position)) == 1
    text, position = at(SPEC.replace("latest := turn", "latest := tu¦rn"))
    analysis = known(text)
    assert len(mentions(View(analysis.text, analysis), position)) == 4


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("mode", "has an error"),
        ("client", "has an error"),
        ("zero", "has an error"),
        ("forall", "not a name"),
        ("a b", "not a name"),
        ("", "not a name"),
        ("größe", "not a name"),
    ],
)
def test_a_name_that_would_break_the_spec_is_refused(name: str, why: str) -> None:
    text, position = at(SPEC.replace("durable latest", "durable la¦test"))
    with pytest.raises(RefusedError, match=why):
        renamed(known(text), position, name)


def test_a_name_is_changed_everywhere() -> None:
    text, position = at(SPEC.replace("durable latest", "durable la¦test"))
    analysis = known(text)
    assert changed(analysis, renamed(analysis, position, "newest")) == text.replace(
        "latest", "newest"
    )


def test_while_a_text_changes_its_places_are_found_where_they_went() -> None:
    analysis = known(SPEC)
    text, position = at(SPEC.replace("        mode := Held", "        \n        mode := He¦ld"))
    view = View(Text("spec.accord", text), analysis)
    (declared, used) = mentions(view, position)
    assert declared.start.line == 5
    assert used.start == types.Position(position.line, position.character - 2)
