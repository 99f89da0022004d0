"""Ballots as pairs `(round, id)` get advice, and the editor's rewrite leads to a proof."""

from pathlib import Path

import accordant
import pytest
from accordant.describe.spellings.advice import obstacles, spelling_advice
from accordant.editor.analysis import analyse
from accordant.editor.text import Text

from tests.command.running import run
from tests.compiling import compile_text
from tests.editor.test_fixes import actions, request
from tests.inference.messages.test_spelling_advice import line_of
from tests.upgrade.verified import edited

PAIRS = (Path(__file__).parent / "paxos_with_pairs.accord").read_text()
COUNTED = edited(
    PAIRS,
    ("ordered Round", "counter Round"),
    ("        pick next in Round where next > round\n        round := next\n", ""),
    ("        promises := {}\n", "        promises := {}\n        round += 1\n"),
    ("(next, id)", "(round, id)"),
)
INTEGERS = COUNTED.replace("counter Round\n", "").replace("Round", "int")
SPELLINGS = {"picked": PAIRS, "a counter": COUNTED, "integers": INTEGERS}


def fixes(text):
    line = line_of(text, "broadcast Prepare") - 1
    return actions(text, request("file:///paxos.accord", line, line))


def respelled(text):
    (action,) = fixes(text)
    (edits,) = action.edit.changes.values()
    for edit in reversed(edits):
        lines = text.splitlines(keepends=True)
        start, end = (
            len("".join(lines[: place.line])) + place.character
            for place in (edit.range.start, edit.range.end)
        )
        text = text[:start] + edit.new_text + text[end:]
    return text


@pytest.mark.ci
def test_check_the_editor_and_a_failed_proof_show_the_declarations(tmp_path):
    line = line_of(PAIRS, "broadcast Prepare")
    (advice,) = spelling_advice(compile_text(PAIRS).protocol)
    assert advice.startswith(f"In line {line}, ")
    assert "`ordered Ballot owned by Proposer`" in advice
    assert "`pick next in Ballot where next > round and next.owner = self`" in advice
    (note,) = analyse(Text("/paxos.accord", PAIRS)).notes
    path = tmp_path / "paxos.accord"
    path.write_text(PAIRS)
    result = run("check", path)
    assert (result.code, result.err) == (0, f"{path}:{line}: note: {note.message}\n")


@pytest.mark.slow
@pytest.mark.parametrize("name", SPELLINGS)
def test_the_editor_rewrites_the_spec(name):
    text = respelled(SPELLINGS[name])
    spec = compile_text(text)
    assert "ordered Ballot owned by Proposer\n" in text
    assert "pick next in Ballot where next > round and next.owner = self\n" in text
    assert not spec.protocol.integers
    assert not spec.warnings
    assert not spelling_advice(spec.protocol)


def test_an_identifier_with_another_use_stays_and_a_taken_name_is_avoided():
    text = respelled(PAIRS + "safety Ballot: forall p: Proposer: p.id = p.id\n")
    assert "ordered Ballot2 owned by Proposer" in text
    assert "assume unique_ids" in text


@pytest.mark.ci
@pytest.mark.parametrize(
    "edit",
    [
        ("highest := some p", "highest := some p\n                round := p.number[0]"),
        ("number > promised", "number > promised and number[1] > 0"),
    ],
    ids=["a round of another node", "a part of a ballot"],
)
def test_there_is_advice_but_no_rewrite_if_a_pair_is_taken_apart(edit):
    text = edited(PAIRS, edit)
    assert obstacles(compile_text(text).protocol)
    assert not fixes(text)


OWN_ROUNDS = "safety own: forall a, b: Proposer: a.round = b.round implies a = b\n"
INCREMENT = "        round += 1\n"
PREPARE = "        broadcast Prepare((round, id)) to Acceptor\n"
CHANGED_MEANINGS = {
    "a false claim about rounds": PAIRS + OWN_ROUNDS,
    "the first round is sent": edited(COUNTED, (INCREMENT, ""), (PREPARE, PREPARE + INCREMENT)),
    "two increments": edited(COUNTED, (INCREMENT, 2 * INCREMENT)),
    "a pair that is no ballot": edited(
        INTEGERS,
        ("output Chosen(value", "request Move(place: (int, int))\noutput Chosen(value"),
        ("role Learner:\n", "role Learner:\n    on request Move(_): pass\n"),
    ),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", CHANGED_MEANINGS)
def test_there_is_no_rewrite_that_would_compile_but_mean_something_else(name):
    text = CHANGED_MEANINGS[name]
    assert obstacles(compile_text(text).protocol)
    assert not fixes(text)


def test_an_assumption_that_says_more_is_kept():
    more = "assume unique_ids: (exists a, b: Acceptor: a != b) and forall"
    assert more in respelled(edited(PAIRS, ("assume unique_ids: forall", more)))


def test_a_spec_with_a_written_proof_gets_no_note():
    assert not obstacles(compile_text(PAIRS + "invariant known: true\n").protocol)


@pytest.mark.ci
@pytest.mark.slow(only=["picked"])
@pytest.mark.parametrize("name", ["picked", "integers"])
def test_the_rewritten_spec_needs_no_written_line(name, tmp_path):
    path = tmp_path / "paxos.accord"
    path.write_text(respelled(SPELLINGS[name]))
    assert accordant.verify(path, jobs=1, timeout=1500).status == "proved"
