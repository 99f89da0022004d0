"""Each question of a step gets its own answer, in the module, its drivers and its checks."""

import warnings
from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.emit import emit
from accordant.testing.campaign import Plan, simulate_seed
from accordant.typecheck.code.questions import answer_keys
from accordant.validation.validator import validate
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.simulation.replay import replay

from tests.command.running import run
from tests.compiling import compile_text
from tests.emit.building import loaded_text

ACCESS = Path(__file__).with_name("access.accord").read_text("utf-8")


def emitted(text=ACCESS):
    return emit(compile_text(text).protocol, spec_path="access.accord", proved=False)


def opened(module, key_of, allowed):
    """Return the rights that a node asks about and those that it grants."""
    node, answers, asked = module.Node("n", module.Cluster(node=("n",))), {}, []
    while (effects := node.request(module.Open(), answers)) and type(effects[0]) is module.Ask:
        asked.append(effects[0].question.right.value)
        answers[key_of(effects[0])] = asked[-1] in allowed
    return asked, [effect.output.right.value for effect in effects or ()]


def test_the_second_handler_asks_its_own_question():
    module = loaded_text(emitted(), "access_keyed")
    assert opened(module, lambda ask: ask.key, {"Read"}) == (["Write", "Read"], ["Read"])
    assert opened(module, lambda ask: ask.key, {"Write"}) == (["Write"], ["Write"])
    assert opened(module, lambda ask: ask.key, set()) == (["Write", "Read"], [])


def test_a_driver_that_knows_only_names_gets_the_old_result_and_a_warning():
    module = loaded_text(emitted(), "access_by_name")
    for allowed, granted in ({"Read"}, []), ({"Write"}, ["Write"]):
        with pytest.warns(UserWarning, match="one answer stands for several questions"):
            assert opened(module, lambda _: "allowed", allowed) == (["Write"], granted)


def two(first, second):
    return f"""protocol Two
ask ok(x: bool): bool
request Go(a: bool, b: bool)
role Node:
    last: option bool
    flag: bool
    state One (initial):
        on request Go{first}: become Other
    state Other
    on request Go{second}: flag := true
"""


@pytest.mark.parametrize(
    ("first", "second", "same"),
    [
        ("(a, _) when ask ok(a)", "(other, _) when not ask ok(other)", True),
        ("(a, _) when ask ok(a)", "(_, a) when ask ok(a)", False),
        ("(_, _) when ask ok(flag)", "(_, _) when ask ok(not flag)", False),
        (
            "(_, _) when last is some x and ask ok(x)",
            "(_, _) when last is some y and ask ok(y)",
            True,
        ),
        ("(_, _) when last is some x and ask ok(x)", "(x, _) when ask ok(x)", False),
    ],
)
def test_questions_share_a_key_only_if_their_arguments_mean_the_same(first, second, same):
    (role,) = compile_text(two(first, second)).protocol.roles
    keys = [own["ok"] for own in answer_keys(role).values()]
    assert keys == (["ok", "ok"] if same else ["ok#1", "ok#2"])


@pytest.mark.parametrize(
    "body", ["let x = {}\n        require ask ok(x)", "pick x in {{{}}}\n        require ask ok(x)"]
)
def test_the_same_name_for_another_value_is_another_question(body):
    text = "protocol P\nask ok(x: bool): bool\nrequest Go\nrole Node:\n    flag: bool\n"
    for value in ("true", "false"):
        text += f"    on request Go:\n        {body.format(value)}\n        flag := {value}\n"
    (role,) = compile_text(text).protocol.roles
    assert [own["ok"] for own in answer_keys(role).values()] == ["ok#1", "ok#2"]


def statuses(module):
    spec = compile_text(ACCESS)
    return {check.status for check in validate(module, spec.protocol, spec.model).checks}


@pytest.mark.regression
@pytest.mark.ci
def test_the_validator_accepts_only_the_right_keys():
    module = emitted()
    assert statuses(module) == {"validated"}
    for right in ('(answers, "allowed#2")', 'READ), "allowed#2")', '"allowed#2" not in'):
        assert module.count(right) == 1
        assert "differs" in statuses(module.replace(right, right.replace("#2", "#1")))


@pytest.mark.parametrize("second", ["ask allowed(Read)", "not ask allowed(Read)"])
def test_a_simulated_run_conforms_and_replays(second):
    text = ACCESS.replace("ask allowed(Read)", second)
    module, model = loaded_text(emitted(text), "access_simulated"), compile_text(text).model
    monitor = Monitor(model)
    result = simulate_seed(Plan("", steps=40, model=model), module, 0, monitor, record=True)
    assert not monitor.violations
    assert result.ignored
    assert {told.output.right.value for told in result.outputs} == {"Read", "Write"}
    saved = loads(module, dumps(module, result.schedule))
    assert steps_of(replay(module, saved).records) == result.schedule.steps


def test_the_report_lists_that_asking_has_no_effect(tmp_path):
    (tmp_path / "access.accord").write_text(ACCESS, "utf-8")
    shown = run("verify", "--jobs", "1", tmp_path / "access.accord").out
    assumed = shown.partition("assumed, not proved\n")[2]
    assert "    line 4: asking `allowed` has no effect, and may be" in assumed


@pytest.mark.regression
@pytest.mark.ci
def test_mixed_versions_keep_the_answers_apart(tmp_path):
    safe = ACCESS[: ACCESS.index("safety")].replace(" single never crashes", "")
    safe = safe.replace("ask allowed(Read)", "not ask allowed(Read)")
    safe += "safety asked: forall r: Right: output Opened(r) implies requested Open\n"
    (tmp_path / "old.accord").write_text(safe, "utf-8")
    (tmp_path / "new.accord").write_text(safe.replace("when ask", "when not ask"), "utf-8")
    with warnings.catch_warnings(action="error", category=UserWarning):
        options = ("--from", tmp_path / "old.accord", "--seeds", "3", "--jobs", "1")
        result = run("simulate", tmp_path / "new.accord", *options)
    assert result.code == 0, result.out + result.err


@pytest.mark.ci
def test_a_counterexample_is_saved_with_the_answers_of_the_earlier_handlers(tmp_path):
    (spec := tmp_path / "door.accord").write_text("""protocol Door
enum Level: Full, Guest
request Knock
output Admitted(level: Level)
ask allowed(level: Level): bool
role Gate single:
    on request Knock when ask allowed(Full): output Admitted(Full)
    on request Knock when ask allowed(Guest): output Admitted(Guest)
safety no_guest: not output Admitted(Guest)
""")
    found = run("explore", spec, "--save-executions", tmp_path / "saved")
    assert (found.code, "ask allowed#2 = true" in found.out) == (1, True)
    (schedule,) = (tmp_path / "saved").iterdir()
    assert run("build", spec, "--unproved", "--output", tmp_path).code == 0
    assert run("simulate", tmp_path / "door.py", "--replay", schedule).code == 1
