"""The interpreter runs services and tasks, and agrees with the verdicts on them."""

from pathlib import Path

import accordant
import pytest
from accordant.interpreter import Machine, Spec, Upgrade, search
from accordant.pipeline.checks.interpreted import interpret
from accordant.syntax import load

from tests.interpreter.test_meaning import source, verified

SPECS = Path(__file__).with_name("specs")

STORE = """opaque Id
request Go
output Done(n: int)
service S:
    n: int
    operation get(): int = n
    operation add(k: int): n += k
    operation reset(): n := 0
role N single:
    v: int
"""
GO = STORE + "    async on request Go:\n"

HOLDS = {
    "every does not replace a handler": "output Began\nrole N single never crashes:\n"
    "    v: bool = true\n    on start:\n        require v\n        output Began\n"
    "    every 10: pass\nsafety s: N.v and (N is new or output Began)",
    "an ignored field is used": "opaque Id\nrequest Tell(id: Id)\nrequest Go\nrole N:\n"
    "    on request Tell(_): pass\n    on request Go:\n        let id = fresh Id\n"
    "        assert not requested Tell(id)\n"
    "invariant told: forall id: Id: requested Tell(id) implies id in Id.used",
    "a name of a try is bound again": GO + "        try:\n            let x = await S.get()\n"
    "        except Unknown: return\n        if any(x > 1 for x in {1, 2}):\n"
    "            let x = 7\n            await S.reset()\n            v := x\n"
    "        output Done(x)\n"
    "safety s: not output Done(7) and not output Done(2)\n"
    "invariant i: S.n = 0 and N.Go.get_answer = 0 and N.Go.x = 0",
    "labels count written sites": GO + "        if v = 0:\n            return\n"
    "            await S.get()\n        await S.get()\n"
    "    on request Bump: v := 1\nrequest Bump\n"
    "safety s: N.Go.awaits = none or N.Go.awaits = S.get_2",
    "locals and answers": GO + "        let x = 3\n        for i in range(2):\n"
    "            await S.get()\n        output Done(x)\n"
    "invariant i: N.Go.x = (0 if N.Go.awaits = none else 3) and N.Go.next <= 2\n"
    "invariant j: S.n = 0 and N.Go.get_answer = 0 and (N.Go.answered implies N.Go.awaits != none)",
    "a sleep takes its time": "clocks drift 0\n" + GO + "        let began = now\n"
    "        await sleep(50, 100)\n        assert now >= began + 50\n"
    "invariant i: N.Go.awaits = sleep implies deadline(N.sleep) = some (N.Go.began + 50)",
}
FAILS = {
    "a late call fails an assertion": "request Go\nservice S:\n    closed: bool\n"
    "    operation close(): closed := true\n    operation read(): assert not closed\n"
    "role N single never crashes:\n    used: bool\n    async on request Go when not used:\n"
    "        used := true\n        try: await S.read()\n"
    "        except Unknown: await S.close()\n",
    "a late effect": GO + "        await S.add(1) until answered\n        await S.reset()\n"
    "        let x = await S.get()\n        output Done(x)\nsafety s: not output Done(1)",
    "a variable changes": GO + "        v := 0\n        await sleep(5)\n        output Done(v)\n"
    "    every 10: v := 1\nsafety s: not output Done(1)",
    "a pick without a candidate": GO + "        let x = await S.get()\n"
    "        pick y in {0, 1} where y < x\n        output Done(y)\n",
    "every is refused": "clocks drift 0\n" + STORE + "    on start: require v = 1\n"
    "    every 10:\n        require now > 15\n        let id = fresh Id\n        output Done(1)\n"
    "safety s: not output Done(1)",
    "states and questions": "ask which(): int\n" + STORE + "    state A (initial):\n"
    "        async on request Go:\n            become B\n            await S.get()\n"
    "            let k = ask which()\n            output Done(k)\n    state B\n"
    "safety s: not output Done(1)",
    "a service's procedure": STORE.replace(
        "operation reset(): n := 0", "procedure p(): n := 2"
    ).replace("add(k: int): n += k", "add(): p()")
    + "    async on request Go: await S.add()\nsafety s: not delayed(S.add())",
}


def machine_of(name):
    return Machine(Spec(load(str(SPECS / f"{name}.accord"))))


@pytest.mark.ci
@pytest.mark.parametrize("name", ["commit", "jobs", "every_form"])
def test_right_specs_are_not_violated(name):
    found = search(machine_of(name))
    assert (found.violation, found.undecided) == (None, {})
    assert found.steps > 100


@pytest.mark.slow
@pytest.mark.parametrize("name", ["commit_cleans_up", "commit_retries"])
def test_flawed_specs_are_violated(name):
    assert "unknown Table.swap" in search(machine_of(name), work=300_000).violation.execution


@pytest.mark.parametrize("name", FAILS)
def test_a_false_claim_is_violated(name):
    assert search(Machine(Spec(source(FAILS[name]))), work=400_000).violation is not None


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", HOLDS)
def test_a_true_claim_is_proved_and_decided(name):
    compiled, report = verified(HOLDS[name])
    result = interpret(compiled, report, work=15_000)
    assert (report.status, result.disagreement) == ("proved", None)
    assert all("in several places" in why for _, why in result.undecided)


@pytest.mark.ci
@pytest.mark.slow(but=["every is refused"])
@pytest.mark.parametrize("name", FAILS)
def test_a_counterexample_is_confirmed(name):
    result = interpret(*verified(FAILS[name]), work=5_000)
    assert (result.disagreement, result.undecided) == (None, ())
    assert result.replayed > 0


OLD = GO + "        await S.add(1)\nsafety other: true"
NEW = GO + "        await S.reset()\n        output Done(0)\n"
NEW += "safety s: output Done(0) implies S.n = 0"


@pytest.mark.ci
@pytest.mark.parametrize("mode", ["stop", "rolling"])
def test_a_call_of_the_old_version_lands_after_the_upgrade(mode):
    found = search(Upgrade(Spec(source(OLD)), Spec(source(NEW)), mode), work=400_000)
    assert "lands add" in found.violation.execution


@pytest.mark.slow
def test_the_counterexample_of_an_upgrade_is_replayed(tmp_path):
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(source(OLD).text)
    new.write_text(source(NEW).text)
    result = accordant.verify(new, previous=old, mode="stop", check=True, jobs=1)
    found = result.data["check"]["interpreter"]
    assert (result.status, found["undecided"], found["replayed"] > 0) == ("refuted", [], True)
