"""The JavaScript participant passes, and each seeded bug in it is found, shrunk and replayed."""

import shlex
import shutil
from pathlib import Path

import accordant
import pytest
from accordant.command.main import main
from accordant_runtime.step import Crash

from tests.manual import blocks, shell_in

pytestmark = pytest.mark.slow

SOURCE = Path(__file__).parents[2] / "examples" / "two_phase_commit" / "participant.js"

BUGS = {
    "the vote is not logged": (
        'this.log.append(id, "prepared");',
        'this.log.states.set(id, "prepared");',
        "missing `send Inquire",
    ),
    "an abort before its prepare is forgotten": (
        'if (state === undefined || state === "prepared") this.finish(id, "aborted");',
        'if (state === undefined || state === "prepared") this.finish(id, "aborted");\n'
        "if (state === undefined) this.log.states.delete(id);",
        "`output Finished",
    ),
    "a duplicate commit is applied again": (
        'if (this.log.states.get(id) === "prepared") this.finish(id, "committed");',
        'if (this.log.states.get(id) !== "aborted") this.finish(id, "committed");',
        "repeated `output Finished",
    ),
    "a prepared transaction is aborted on a timeout": (
        "timeout: () => participant.poll(),",
        "timeout() { participant.log.undecided().forEach((id) => participant.abort(id));\n"
        "participant.poll(); },",
        "unexpected `output Finished",
    ),
    "a duplicate prepare gets yes after a vote of no": (
        'if (state === "prepared") {',
        "if (state !== undefined) {",
        "unexpected `send Yes",
    ),
}


@pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js")
@pytest.mark.usefixtures("no_scenarios")
def test_one_participant_passes():
    play = {"p1": ["node", SOURCE]}
    result = accordant.simulate("two_phase_commit", play=play, seeds=2, steps=60, faults="none")
    assert result.status == "no violation", result.text


def test_the_participant_passes():
    result = accordant.simulate("two_phase_commit", play={"Participant": ["node", SOURCE]}, seeds=8)
    assert result.status == "no violation", result.text
    assert result.data["executions"] == ["scenario all_commit", "scenario one_vote_aborts"]
    # Its one timer is not the spec's, so it never fires for a transaction that is decided.
    assert [t["handler"] for t in result.data["unreached"]] == ["Participant.on_timeout_inquire"]


@pytest.mark.parametrize("bug", BUGS)
def test_a_seeded_bug_is_found_and_shrunk(bug, tmp_path, capsys):
    right, wrong, complaint = BUGS[bug]
    text, program = SOURCE.read_text(), tmp_path / "my participant.js"
    assert text.count(right) == 1
    program.write_text(text.replace(right, wrong))
    play = {"Participant": ["node", program]}
    result = accordant.simulate("two_phase_commit", play=play, save=tmp_path / "failure.json")
    assert result.status == "violation"
    assert complaint in result.violation.detail
    # A commit needs the start, prepare and vote of all three participants.
    assert len(result.schedule.steps) <= (12 if "commit" in bug else 7)
    assert any(isinstance(s, Crash) for s in result.schedule.steps) == ("not logged" in bug)

    command = shlex.split(result.data["replay"])[1:]
    assert main(command) == 1
    assert str(result.violation) in capsys.readouterr().out
    program.write_text(text)
    assert main(command) == 0


def test_the_command_of_the_manual_runs(tmp_path):
    (command,) = blocks("docs/protocols/existing-code.md#model-based-testing", "sh")
    (tmp_path / "examples").symlink_to(SOURCE.parents[1])
    with shell_in(tmp_path) as shell:
        assert "no violation" in shell.run(f"{command.strip()} --seeds 2 --steps 60")
