"""Python objects as nodes: what passes, what is found, and the model's nondeterminism."""

import shlex
from functools import partial
from itertools import count
from pathlib import Path

import accordant
import pytest
from accordant.command.main import main
from accordant.emit import emit
from accordant.testing.model_based import directed, monitor
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.step import Crash

from examples.two_phase_commit.participant import Participant
from tests.command.test_json import assert_valid
from tests.compiling import runs_on_nodes
from tests.testing.wrapped import Wrapped

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "examples" / "two_phase_commit" / "participant.py"


def commit(code, **options):
    options = {"seeds": 2, "steps": 80, **options}
    return accordant.simulate("two_phase_commit", play={"Participant": code}, **options)


@pytest.mark.slow
def test_a_correct_participant_reaches_every_branch():
    result = commit(f"{EXAMPLE}:Participant")
    assert result.status == "no violation", result.text
    assert result.data["executions"] == ["scenario all_commit", "scenario one_vote_aborts"]
    assert (result.data["branches"], result.data["unreached"]) == (11, [])


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
def test_branches_that_were_not_reached_are_named():
    result = commit(Participant, faults="none", steps=30)
    assert "never     Participant.on_recover, line 120: the handler runs" in result.text
    assert commit(Participant, faults="none", steps=1).status == "nothing checked"


class VotesBeforeSaving(Participant):
    def vote(self, transaction, coordinator):
        if self.node.ask("can_commit", transaction=transaction):
            self.node.send(coordinator, "Yes", transaction=transaction)
            self.node.set_timer("inquire", 400, transaction=transaction)
            self.save(transaction, "Prepared")
        else:
            self.finish(transaction, "Aborted")
            self.node.send(coordinator, "No", transaction=transaction)


class NeverAsks(Participant):
    def __init__(self, node):
        node.ask = lambda name, **fields: True
        super().__init__(node)


class NoTimers(Participant):
    def __init__(self, node):
        node.set_timer = lambda *_, **__: None
        super().__init__(node)


class IgnoresEarlyAborts(Participant):
    def handle(self, src, body):
        if body["type"] != "DoAbort" or body["transaction"] in self.status:
            super().handle(src, body)


class Raises(Participant):
    def finish(self, transaction, status):
        del self.status[transaction]
        super().finish(transaction, status)


class Hangs(Participant):
    def finish(self, transaction, status):
        while True:
            pass


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
@pytest.mark.parametrize(
    ("code", "complaint", "length"),
    [
        (VotesBeforeSaving, "missing `send Inquire", 6),
        (NeverAsks, "missing `ask can_commit`", 3),
        (NoTimers, "missing `arm inquire", 3),
        (IgnoresEarlyAborts, "missing `output Finished", 6),
        (Raises, "in finish: del self.status[transaction]", 6),
    ],
)
def test_a_bug_is_found_shrunk_and_replayed(code, complaint, length, tmp_path, capsys):
    result = commit(code, save=tmp_path / "failure.json")
    assert complaint in result.violation.detail
    assert len(result.schedule.steps) <= length
    crashes = any(isinstance(step, Crash) for step in result.schedule.steps)
    assert crashes or code is not VotesBeforeSaving
    assert_valid(result.data)
    assert main(shlex.split(result.data["replay"])[1:]) == 1
    assert result.violation.detail.splitlines()[0] in capsys.readouterr().out
    assert commit(Participant, replay=tmp_path / "failure.json").ok
    assert "<failure" in result.junit()
    assert "violation" in result.html()


@pytest.mark.ci
@pytest.mark.usefixtures("no_scenarios")
def test_an_object_that_hangs_is_interrupted():
    result = commit(Hangs, play_timeout=0.3, replay=commit(Raises).schedule)
    assert "did not return within 0.3 s" in result.violation.detail
    assert "in finish" in result.violation.detail


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
def test_omissions_can_be_allowed_and_still_hide_no_wrong_step():
    assert commit(IgnoresEarlyAborts, allow_omissions=True).ok
    assert commit(NoTimers, allow_omissions=True, safety_only=True).ok
    assert commit(NoTimers, allow_omissions=True).violation.kind == "liveness"
    assert commit(VotesBeforeSaving, allow_omissions=True).status == "violation"


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
def test_a_failure_that_does_not_recur_still_fails():
    calls = count()

    class Flaky(Participant):
        def finish(self, transaction, status):
            assert next(calls)
            super().finish(transaction, status)

    result = commit(Flaky)
    assert (result.status, result.data["flaky"]) == ("violation", True)


# --- hidden choices ------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def tickets(tmp_path_factory):
    directory = tmp_path_factory.mktemp("tickets")
    assert accordant.build(Path(__file__).with_name("tickets.accord"), output=directory).ok
    return directory / "tickets.py"


class Clerk:
    """It picks neither the least ticket nor the first colour, as generated code does."""

    def __init__(self, node):
        self.node = node
        self.state = {"ticket": 0, "colour": None, **node.stored}

    def handle(self, src, body):
        if body["type"] == "Draw":
            self.save("ticket", self.state["ticket"] + 1000)
        elif body["type"] == "Show":
            self.node.output("Shown", **self.state)
        elif self.state["colour"] is None:
            self.save("colour", "Red" if body["type"] == "Hello" else "Green")
            for clerk in self.node.roles["Clerk"] if body["type"] == "Choose" else ():
                self.node.send(clerk, "Hello")

    def save(self, key, value):
        self.state[key] = value
        self.node.store(key, value)


class ForgetsTickets(Clerk):
    def __init__(self, node):
        node.stored.pop("ticket", None)
        super().__init__(node)


@pytest.mark.ci
@pytest.mark.slow(but=["c2"])
@pytest.mark.parametrize("name", ["Clerk", "c2"])
def test_any_valid_pick_passes(tickets, name):
    result = accordant.simulate(tickets, play={name: Clerk}, seeds=3, steps=50)
    assert result.status == "no violation", result.text


@pytest.mark.ci
def test_no_hidden_pick_explains_a_lost_write(tickets):
    result = accordant.simulate(tickets, play={"Clerk": ForgetsTickets}, seeds=5, steps=50)
    assert result.status == "violation"
    assert len(result.schedule.steps) == 6, result.text


@pytest.mark.ci
def test_a_search_that_runs_out_is_unknown(tickets, monkeypatch):
    monkeypatch.setattr(monitor, "SEARCH", 0)
    monkeypatch.setattr("accordant.testing.model_based.campaign.SEARCH", 0)
    result = accordant.simulate(tickets, play={"Clerk": Clerk}, seeds=1, steps=30)
    assert (result.status, result.exit_code, result.violation) == ("unknown", 3, None)


# --- other specs ---------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_counterexample_of_a_flawed_spec_is_run(tmp_path):
    spec = tmp_path / "hasty.accord"
    text = (ROOT / "specs" / "two_phase_commit.accord").read_text()
    text = text.replace("if yes[transaction] includes Everyone:", "if yes[transaction] != {}:")
    spec.write_text(text[: text.index("eventually ended")])
    module = spec.with_suffix(".py")
    module.write_text(
        emit(accordant.compile_file(spec).protocol, spec_path=spec.name, proved=False)
    )
    result = accordant.simulate(module, play={"Participant": Participant}, nodes="Participant=2")
    assert result.violation.kind == "property"
    assert result.data["violation"]["origin"].startswith("the counterexample to "), result.text


SIZES = {"flexible_paxos": 2}


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
@pytest.mark.parametrize(
    "name", sorted(filter(runs_on_nodes, (p.stem for p in (ROOT / "generated").glob("[a-z]*.py"))))
)
def test_generated_code_behind_the_interface_passes(name, monkeypatch):
    monkeypatch.setattr(directed, "_CANDIDATES", 2)
    module = accordant.load(name)
    sizes = {key: SIZES.get(name, 1) for key in module.CLUSTER_FIELDS if key not in module.ROLES}
    if name == "reliable_broadcast":
        sizes |= dict.fromkeys(module.ROLES.keys() - module.SINGLE, 4)
    play = dict.fromkeys(module.ROLES, partial(Wrapped, module))
    result = accordant.simulate(name, play=play, nodes=sizes, seeds=4, steps=120)
    # Four seeds need not reach the premise of every `eventually`.
    idle = {
        c["name"] for c in result.data.get("liveness", ()) if not c["recovered"] + c["undecided"]
    }
    assert result.data["unchecked"].keys() == idle, result.text
    assert result.status == ("unknown" if idle else "no violation"), result.text
    assert result.data["violation"] is None


# --- fixtures ------------------------------------------------------------------------------------


async def crash_in_doubt(cluster):
    await cluster.request("c1", cluster.module.Begin("order"))
    await cluster.until(lambda: cluster.outputs)
    await cluster.restart("p1")
    await cluster.until(lambda: any(told.node == "p1" for told in cluster.outputs))
    with pytest.raises(ClusterFailure, match="played"):
        await cluster.variables("p1")


@pytest.mark.ci
def test_a_driven_cluster_has_played_nodes(accordant_simulator):
    run = partial(accordant_simulator, "two_phase_commit", answers={"can_commit": True})
    run(crash_in_doubt, play={"p1": Participant})
    with pytest.raises(pytest.fail.Exception, match="missing `send Inquire"):
        run(crash_in_doubt, play={"p1": VotesBeforeSaving})


def test_a_cluster_of_processes_has_none(accordant_cluster):
    with pytest.raises(pytest.fail.Exception, match="accordant_simulator"):
        accordant_cluster("two_phase_commit", crash_in_doubt, play={"p1": Participant})


@pytest.mark.ci
@pytest.mark.usefixtures("no_scenarios")
def test_the_fixture_fails_with_the_report(accordant_play):
    with pytest.raises(pytest.fail.Exception, match="to replay: accordant simulate"):
        accordant_play("two_phase_commit", {"p2": NoTimers}, seeds=1, steps=40)


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
def test_the_participant_conforms(accordant_play):
    accordant_play("two_phase_commit", {"Participant": Participant}, seeds=5)


@pytest.mark.slow
@pytest.mark.usefixtures("no_scenarios")
def test_it_commits_after_a_restart(accordant_simulator):
    async def body(cluster):
        await cluster.request("c1", cluster.module.Begin("order"))
        await cluster.until(lambda: cluster.outputs)
        await cluster.restart("p1")
        await cluster.until(lambda: any(told.node == "p1" for told in cluster.outputs))

    play, answers = {"p1": Participant}, {"can_commit": True}
    accordant_simulator("two_phase_commit", body, play=play, answers=answers)


ACCESS = """protocol Access
enum Right: Read, Write
ask allowed(right: Right): bool
request Open
output Opened(right: Right)
role Node single never crashes:
    on request Open when ask allowed(Write): output Opened(Write)
    on request Open when ask allowed(Read): output Opened(Read)
eventually reads with fair Open, allowed: true leads to output Opened(Read)
"""


class Opener:
    def __init__(self, node, rights):
        self.node, self.rights = node, rights

    def handle(self, src, body):
        if body["type"] == "Open":
            for right in self.rights:
                if self.node.ask("allowed", right=right):
                    self.node.output("Opened", right=right)
                    break


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.usefixtures("no_scenarios")
@pytest.mark.parametrize("rights", [("Write", "Read"), ("Read", "Write")])
def test_questions_with_different_arguments_get_their_own_answers(tmp_path, rights):
    spec, module = tmp_path / "access.accord", tmp_path / "access.py"
    spec.write_text(ACCESS, "utf-8")
    module.write_text(
        emit(accordant.compile_file(spec).protocol, spec_path=spec.name, proved=False), "utf-8"
    )
    play = {"Node": partial(Opener, rights=rights)}
    result = accordant.simulate(module, play=play, seeds=1, steps=40)
    assert result.violation is None, result.text
    assert result.data["unreached"] == []
