"""Liveness where requests, answers or `fresh` bring in ever new values."""

from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.graphs import labelled
from accordant.modelcheck.liveness.new_values import lasso_search as search
from accordant.modelcheck.sizes.scope import REQUESTS
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of

pytestmark = pytest.mark.ci

SPECS = Path(__file__).parent / "new_values"

POOL = """
protocol Pool
opaque Job
request Enqueue(job: Job)
role Worker single never crashes:
    open: set Job
    done: set Job
    on request Enqueue(job) when job not in done: open += job
    every 100:
        pick job in open
        open -= job
        done += job
eventually ends: forall j: Job: j in Worker.open leads to j in Worker.done
"""

ONE = "        pick job in open\n        open -= job\n        done += job\n"
ALL = "        for job in open: done += job\n        open := {}\n"
GIVEN = "    on request Enqueue(job) when job not in done: open += job\n"


def with_integers(text):
    return text.replace("opaque Job\n", "").replace("Job", "int")


def ordered(text, kind="ordered"):
    return text.replace("opaque Job", f"{kind} Job")


def taking(text, which):
    """The worker takes the greatest or the least job."""
    return text.replace(
        "pick job in open", f"require open != {{}}\n        let job = {which}(open)"
    )


def from_source(text, source):
    return text.replace("request Enqueue(job: Job)", "request Enqueue", 1).replace(GIVEN, source)


DRAWN = "    on request Enqueue:\n        let job = fresh Job\n        open += job\n"
NUMBERED = (
    "    last: Job\n    on request Enqueue:\n        last := last.next\n        open += last\n"
)
ASKED = (
    "    on request Enqueue:\n        let job = ask next_job()\n"
    "        if job not in done: open += job\n"
)

DEBOUNCED = """
protocol Debounced
opaque Key
request Touch(key: Key)
role Cache single never crashes:
    dirty: set Key
    timer flush
    on request Touch(key) when key not in dirty:
        dirty += key
        arm flush
    on timeout flush: dirty := {}
eventually flushed: forall k: Key: k in Cache.dirty leads to k not in Cache.dirty
"""

RAISED = """
protocol Raised
request Raise(version: int)
role Cache single never crashes:
    newest: int = 0
    stale: bool
    timer reload
    on request Raise(version) when version > newest:
        newest := version
        stale := true
        arm reload
    on timeout reload: stale := false
eventually reloaded: Cache.stale leads to not Cache.stale
"""

STACK = """
protocol Stack
opaque Job
request Enqueue(job: Job)
role Worker single never crashes:
    open: list Job
    done: set Job
    on request Enqueue(job) when job not in done and job not in open and size(open) < 2:
        open := [job] + open
    every 100:
        require size(open) > 0
        done += open[0]
        open := open[1:]
eventually ends: forall j: Job: j in Worker.open leads to j in Worker.done
"""

REPLICA = """
protocol Replica
opaque Item
request Add(item: Item)
role Store single never crashes:
    items: set Item
    copied: set Item
    on request Add(item): items += item
    every 100:
        pick item in items where item not in copied
        copied += item
eventually catches_up: Store.items != Store.copied leads to Store.items = Store.copied
"""

TIMERS = """
protocol Timers
opaque Job
request Enqueue(job: Job)
role Worker single never crashes:
    open: set Job
    done: set Job
    timer work(job: Job) after 100 to 100
    on request Enqueue(job) when job not in done and job not in open:
        open += job
        arm work(job)
    on timeout work(job):
        open -= job
        done += job
eventually ends: forall j: Job: j in Worker.open leads to j in Worker.done
"""

BUSY = """
protocol Busy
opaque Job
request Enqueue(job: Job)
role Worker single never crashes:
    open: set Job
    done: set Job
    busy: bool
    on request Enqueue(job) when job not in done and not busy:
        open += job
        busy := true
    every 100:
        pick job in open
        open -= job
        done += job
        busy := false
eventually rests: Worker.busy leads to not Worker.busy
"""

CHASE = """
protocol Chase
request Raise(n: int)
role Node single never crashes:
    target: int = 0
    current: int = 0
    on request Raise(n) when n > target: target := n
    every 100:
        if current < target: current += 1
eventually level: Node.current < Node.target leads to Node.current = Node.target
"""

TENANTS = """
protocol Tenants
opaque Job
opaque Tenant
request Enqueue(tenant: Tenant, job: Job)
role Worker single never crashes:
    open: map Tenant to set Job
    waiting: set Tenant
    seen: set Job
    done: set Job
    on request Enqueue(tenant, job) when job not in seen:
        open[tenant] += job
        seen += job
        waiting += tenant
    every 100:
        pick tenant in waiting
        for job in open[tenant]: done += job
        open[tenant] := {}
        waiting -= tenant
eventually ends: forall j: Job: j in Worker.seen leads to j in Worker.done
"""

SEQUENCED = """
protocol Sequenced
opaque Job
counter Number
request Enqueue(job: Job)
role Worker single never crashes:
    open: set Number
    jobs: map Number to option Job
    last: Number
    seen: set Job
    done: set Job
    on request Enqueue(job) when job not in seen:
        last := last.next
        seen += job
        open += last
        jobs[last] := some job
    every 100:
        require open != {}
        let number = max(open)
        open -= number
        if jobs[number] is some job: done += job
eventually ends: forall j: Job: j in Worker.seen leads to j in Worker.done
"""

OFFERS = """
protocol Offers
opaque Value
request Propose(value: Value)
message Offer(value: Value)
output Decided(value: Value)
role Client single never crashes:
    mine: set Value
    on request Propose(value): mine += value
    every 100:
        for value in mine: send Offer(value) to Server
role Server single never crashes:
    chosen: option Value
    on Offer(value) when chosen = none:
        chosen := some value
        output Decided(value)
eventually decides: requested Propose(_) leads to output Decided(_)
"""


RECENT = """
protocol Recent
opaque Key
request Get(key: Key)
role Cache single never crashes:
    last: option Key
    previous: option Key
    idle: bool
    timer rest
    on start: arm rest
    on request Get(key) when some key != last and some key != previous:
        previous := last
        last := some key
        arm rest
    on timeout rest: idle := true
eventually rests: true leads to Cache.idle
"""

READERS = """
protocol Readers
opaque Session
request Open(session: Session)
request Close(session: Session)
role Lock single never crashes:
    readers: set Session
    used: set Session
    wrote: bool
    on request Open(session) when session not in used:
        used += session
        readers += session
    on request Close(session): readers -= session
    every 100:
        if readers = {}: wrote := true
eventually writes with fair Close: true leads to Lock.wrote
"""


def with_keys(declaration, variable, guard, update):
    """Each job comes with a key, which has to be new as well."""
    handler = (
        f"    {variable}\n    on request Enqueue(job, key) when job not in done and {guard}:\n"
        f"        open += job\n        {update}\n"
    )
    text = POOL.replace(GIVEN, handler).replace("(job: Job)", "(job: Job, key: Key)")
    if declaration is None:
        return text.replace("Key", "int")
    return text.replace("request Enqueue(job: ", f"{declaration} Key\nrequest Enqueue(job: ")


def remembering(variables, guard, updates):
    """The worker has further variables about the jobs that it has finished."""
    text = POOL.replace("    done:", f"{variables}    done:").replace(ONE, ONE + updates)
    return text.replace("when job", f"when {guard} and job")


def claiming(text, claim):
    return f"{text.split('eventually ')[0]}eventually ends: {claim}\n"


FALSE = {
    "a second tenant": TENANTS,
    "a new key for each job": with_keys(
        "opaque", "keys: set Key", "key not in keys", "keys += key"
    ),
    "a greater key for each job": with_keys("ordered", "last: Key", "key > last", "last := key"),
    "a greater integer for each job": with_keys(None, "last: int", "key > last", "last := key"),
    "a number for each job": SEQUENCED,
    "variables that hold finished jobs": remembering(
        "    last: option Job\n    previous: option Job\n",
        "some job != last and some job != previous",
        "        previous := last\n        last := some job\n",
    ),
    "a chain of finished jobs": remembering(
        "    last: option Job\n    after: map Job to option Job\n",
        "after[job] = none",
        "        after[job] := last\n        last := some job\n",
    ),
    "a chain of ordered jobs": ordered(
        remembering(
            "    last: Job\n    after: map Job to Job\n",
            "after[job] = zero",
            "        after[job] := last\n        last := job\n",
        )
    ),
    "a backlog once a job is done": remembering("", "(open = {} or done != {})", ""),
    "a backlog once three jobs are done": remembering("", "(open = {} or size(done) >= 3)", ""),
    "a backlog that a parameter allows": remembering("", "size(open) < most", "").replace(
        "role", "parameter most: most >= 1\nrole"
    ),
    "a backlog with three nodes": claiming(
        remembering("", "(open = {} or size(Worker) >= 3)", "").replace(" single", ""),
        "forall w: Worker, j: Job: j in w.open leads to j in w.done",
    ),
    "a pick": POOL,
    "a map": POOL.replace("done: set Job", "done: map Job to bool")
    .replace("job not in done", "not done[job]")
    .replace("done += job", "done[job] := true")
    .replace("j in Worker.done", "Worker.done[j]"),
    "the finished jobs are searched": POOL.replace(
        "when job not in done", "when not any(other = job for other in done)"
    ),
    "a stack": STACK,
    "the greatest ordered value": taking(ordered(POOL), "max"),
    "an integer": with_integers(POOL),
    "a positive integer": with_integers(POOL).replace("when job", "when job > 100 and job"),
    "the greatest integer": taking(with_integers(POOL), "max"),
    "the least integer": taking(with_integers(POOL), "min"),
    "fresh": from_source(POOL, DRAWN),
    "a counter": from_source(ordered(POOL, "counter"), NUMBERED),
    "a counted integer": with_integers(from_source(POOL, NUMBERED.replace(".next", " + 1"))),
    "an answer": from_source(POOL, ASKED).replace("role", "ask next_job(): Job\nrole"),
    "a timer that each new key restarts": DEBOUNCED,
    "a backlog that is counted": DEBOUNCED.replace("flush:", "flush when size(dirty) > 0:"),
    "a timer that each greater integer restarts": RAISED,
    "a timer that each smaller integer restarts": RAISED.replace("version >", "version <"),
    "a timer that each greater value restarts": RAISED.replace("int = 0", "Version")
    .replace("int", "Version")
    .replace("request Raise(version: ", "ordered Version\nrequest Raise(version: "),
    "a copy that is always behind": REPLICA,
    "a counter that chases a target": CHASE,
    "a bounded backlog": POOL.replace("when job", "when size(open) < 2 and job"),
    "a field of a record": POOL.replace("opaque Job", "opaque Id\nrecord Job(id: Id, big: bool)"),
    "values with owners": POOL.replace("opaque Job", "ordered Job owned by Worker"),
}

NOT_CONFIRMED = {
    "a list of all finished jobs": POOL.replace("done: set Job", "done: list Job")
    .replace("done += job", "done := done + [job]")
    .replace("when job", "when job not in open and job"),
    "a constant for each job": POOL.replace("role", "const urgent: map Job to bool\nrole"),
    "a timer that runs for ever for each job": POOL.replace(
        "    every", "    timer tick(job: Job)\n    on timeout tick(job): arm tick(job)\n    every"
    ).replace("done += job", "done += job\n        arm tick(job)"),
    "a message for each finished job": POOL.replace(
        "role", "message Done(job: Job)\nrole Log single:\n    on Done(_): pass\nrole"
    ).replace("    every", "    every 500:\n        for j in done: send Done(j) to Log\n    every"),
    "a set in a message": POOL.replace(
        "role", "message Done(jobs: set Job)\nrole Log single:\n    on Done(_): pass\nrole"
    ).replace("done += job", "done += job\n        send Done(done) to Log"),
    "a clock": POOL.replace("opaque", "clocks drift 0\nopaque")
    .replace("    open:", "    last: int = 0\n    open:")
    .replace("        pick", "        require now >= last\n        pick")
    .replace("done += job", "done += job\n        last := now + 50"),
}

TRUE = {
    "all at once": POOL.replace(ONE, ALL),
    "all integers at once": with_integers(POOL.replace(ONE, ALL)),
    "a queue": STACK.replace("[job] + open", "open + [job]"),
    "the least ordered value": taking(ordered(POOL), "min"),
    "the least counter": taking(from_source(ordered(POOL, "counter"), NUMBERED), "min"),
    "the least counted integer": taking(
        with_integers(from_source(POOL, NUMBERED.replace(".next", " + 1"))), "min"
    ),
    "the least positive integer": taking(with_integers(POOL), "min").replace(
        "when job", "when job > 0 and job"
    ),
    "a timer for each job": TIMERS,
    "a timer for each ordered job": ordered(TIMERS),
    "a timer that is not restarted": DEBOUNCED.replace("arm flush", "arm flush if idle"),
    "one job at a time": BUSY,
    "the least number": SEQUENCED.replace("max", "min"),
    "some job stays done": claiming(POOL, "Worker.open != {} leads to always Worker.done != {}"),
    "some value is decided": OFFERS,
}


def verdict(text, stable=False, sizes=None):
    if stable:
        head, claim = text.split("\neventually ")
        text = f"{head}\neventually {claim.replace(':', ' when stable:', 1)}"
    model = model_of(text)
    return confirmed(model, decide(model, model.eventualities[0], 300, sizes=sizes or {}).verdict)


@pytest.mark.regression
@pytest.mark.parametrize("network", ["plain", "stable"])
@pytest.mark.parametrize("name", FALSE)
def test_new_values_starve_an_old_one(name, network):
    found = verdict(FALSE[name], stable=network == "stable")
    assert isinstance(found, Reachable)
    assert found.endless.raised


@pytest.mark.regression
@pytest.mark.parametrize("when", ["", " when stable"])
def test_new_values_starve_an_old_one_above_a_literal(when, tmp_path):
    text = ordered(remembering("", "job > 3", ""), "counter").replace("ends:", f"ends{when}:")
    (spec := tmp_path / "spec.accord").write_text(text, "utf-8")
    assert accordant.verify(spec, cache=False, jobs=1).status == "refuted"


@pytest.mark.slow(
    but=["a queue-plain", "all at once-plain", "one job at a time-plain", "some *-plain"]
)
@pytest.mark.parametrize("network", ["plain", "stable"])
@pytest.mark.parametrize("name", TRUE)
def test_a_fair_design_holds(name, network):
    assert isinstance(verdict(TRUE[name], stable=network == "stable"), Possible)


@pytest.mark.regression(
    only=[
        "a clock-plain",
        "a constant for each job-plain",
        "a list of all finished jobs-plain",
        "a message for each finished job-plain",
        "a set in a message-plain",
        "a timer that runs for ever for each job-stable",
    ]
)
@pytest.mark.slow(but=["*-plain", "a timer that runs for ever for each job-stable"])
@pytest.mark.parametrize("network", ["plain", "stable"])
@pytest.mark.parametrize("name", NOT_CONFIRMED)
def test_starvation_that_cannot_be_replayed_does_not_pass(name, network):
    found = verdict(NOT_CONFIRMED[name], stable=network == "stable")
    assert isinstance(found, Unknown)
    why = "depends on a clock" if name == "a clock" else "ever new values of Job may postpone"
    assert why in found.reason


@pytest.mark.slow(but=["50"])
@pytest.mark.parametrize("limit", [15, 50])
def test_a_cycle_that_ends_after_some_turns_refutes_nothing(limit):
    limited = POOL.replace("when job", f"when size(done) < {limit} and job")
    found = verdict(limited)
    assert isinstance(found, Unknown)
    assert found.options == ("--size", "requests=3")
    assert verdict(limited, sizes={REQUESTS: 3}).budget.startswith("up to 3 requests")


@pytest.mark.regression
@pytest.mark.parametrize("stable", [False, True])
def test_two_variables_do_not_use_up_the_inputs(stable):
    assert isinstance(verdict(RECENT, stable), Reachable)


@pytest.mark.regression
@pytest.mark.parametrize("stable", [False, True])
def test_starvation_beside_a_request_that_is_always_owed_does_not_pass(stable):
    assert isinstance(verdict(READERS, stable), Unknown)


@pytest.mark.slow
def test_the_verdict_names_the_values_that_were_in_use():
    assert verdict(TRUE["all at once"]).budget == "up to 3 values of Job at a time"
    assert (
        verdict(TRUE["all at once"], sizes={"Job": 4}).budget == "up to 4 values of Job at a time"
    )
    assert verdict(POOL, sizes={"Job": 1}).budget == "up to 1 value of Job in all"
    assert "integer inputs within 2" in verdict(TRUE["all integers at once"]).budget


@pytest.mark.regression
def test_the_verdict_says_if_some_instances_had_no_new_values(monkeypatch):
    several = claiming(
        TRUE["all at once"].replace(" single", ""),
        "forall w: Worker, j: Job: j in w.open leads to j in w.done",
    )
    monkeypatch.setattr(search, "_GROWTH", 10**9)
    assert verdict(several).budget == "up to 3 values of Job at a time (2 in all in some instances)"


@pytest.mark.slow
def test_a_step_that_exceeds_the_length_of_lists_is_no_deadlock():
    found = verdict(NOT_CONFIRMED["a list of all finished jobs"], stable=True, sizes={"Job": 3})
    assert not isinstance(found, Reachable) or found.endless.raised


@pytest.mark.slow(only=["a backlog once a job is done", "a stack"])
@pytest.mark.parametrize(
    "name",
    ["a stack", "the least integer", "the greatest ordered value", "a backlog once a job is done"],
)
def test_c_takes_the_renewals_that_python_does(name, monkeypatch):
    compared = []
    stages = labelled.Instance.stages

    def comparing(instance, *limits):
        instance.large = True
        for _ in stages(instance, *limits):
            space = instance.space
            for state in range(min(len(space.marks), 150)):
                edges = space.graph.steps(state)
                found = {(space.states[to], space.graph.kinds[kind]) for to, kind in edges}
                assert found == set(space.evaluate(space.states[state])[1])
                compared.extend(kind for _, kind in found if kind.action)
            yield

    monkeypatch.setattr(labelled.Instance, "stages", comparing)
    assert isinstance(verdict(FALSE[name]), Reachable)
    assert compared


@pytest.mark.regression(only=["new_question_each_time-*"])
@pytest.mark.slow(but=["new_question_each_time-*"])
@pytest.mark.parametrize(
    ("name", "ending"),
    [
        ("new_question_each_time", "each time with a greater Attempt"),
        ("tutorial_starves", "each time with a new Job"),
    ],
)
def test_verify_shows_the_execution(name, ending):
    result = accordant.verify(SPECS / f"{name}.accord", jobs=1)
    assert result.exit_code == 1
    assert ending in str(result)


@pytest.mark.regression
def test_each_request_of_a_budget_can_have_a_value_of_its_own():
    stalls = TRUE["all at once"].replace("every 100:", "every 100:\n        require size(open) < 3")
    assert verdict(stalls, sizes={REQUESTS: 2}).budget.endswith("2 values of Job in all")
    assert isinstance(verdict(stalls, sizes={REQUESTS: 3}), Reachable)


@pytest.mark.regression
def test_starvation_is_seen_in_an_instance_that_is_too_large():
    model = model_of((SPECS / "outbox.accord").read_text("utf-8"))
    assert decide(model, model.eventualities[0], 600, states=12_000).status == "refuted"


@pytest.mark.regression
def test_starvation_by_only_some_integers_does_not_pass():
    even = with_integers(POOL).replace("when job", "when job % 2 = 0 and job")
    assert not isinstance(verdict(even), Possible)
