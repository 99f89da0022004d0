"""A spec can use every name that the reference does not reserve, also those of the compiler."""

import re

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.interpreter import Machine, search
from accordant.pipeline.checks.interpreted import spec_of
from accordant.pipeline.files.modules import module_of
from accordant.syntax.words import RESERVED as KEYWORDS
from accordant.testing.campaign import Plan, simulate_seed
from accordant.typecheck.names.declarations import RESERVED
from accordant.upgrade import compose

from tests.compiling import ROOT, compile_text

SPEC = """\
protocol Names
opaque Id
opaque Shard
ordered Epoch
const shared_limit: int
ghost has_gone: bool
request Go(where_to: Shard)
message Ping
output Out(epoch_of: Epoch)
{top}
service Db by Shard:
    tally: int
{service}
    operation bump(by_what: Id): int:
        tally := (tally + 1) % 3
{operation}
        return tally
role Node single:
    durable state
    state Idle (initial)
    state Busy
{role}
    on start: broadcast Ping to Node
    on recover: become Idle
    on Ping: become Busy
    async on request Go(where_to):
        let new_id = fresh Id
        has_gone := true
{task}
        for step_number in range(2):
            let its_result = await Db[where_to].bump(new_id)
{later}
        output Out(zero)
safety has_started: requested Go(_) and output Out(_) implies has_gone and not Node is new
"""

PLACES = {
    "variable": {"role": "    durable NAME: bool", "task": "        NAME := not NAME"},
    "ghost of a role": {"role": "    ghost NAME: bool", "task": "        NAME := not NAME"},
    "variable of a service": {"service": "    NAME: bool", "operation": "        NAME := not NAME"},
    "ghost": {"top": "ghost NAME: bool", "task": "        NAME := not NAME"},
    "parameter": {"top": "parameter NAME", "task": "        assert 0 <= NAME"},
    "local": {"task": "        let NAME = where_to", "later": "        assert where_to = NAME"},
    "type": {"top": "enum NAME: One_NAME", "role": "    of_NAME: NAME = One_NAME"},
    "role": {
        "top": "role NAME single:\n    on recover: pass\n"
        + "".join(f"    {one}: bool\n" for one in ("Ping", "Go", "Out"))
    },
    "function": {"role": "    function NAME(): bool = true", "task": "        assert NAME()"},
    "timer": {"role": "    timer NAME\n    on timeout NAME: pass", "task": "        arm NAME"},
    "task": {"top": "request NAME", "role": "    async on request NAME: await sleep(1)"},
}


def spec(place, names):
    parts = dict.fromkeys(("top", "service", "operation", "role", "task", "later"), "")
    for part, line in PLACES.get(place, {}).items():
        parts[part] = "\n".join(line.replace("NAME", name) for name in names)
    return SPEC.format(**parts)


def own_names():
    """Return the words that the compiler adds to the model of the spec, and to its upgrade."""
    plain = compile_text(spec("", ()))
    model = compose([plain], plain, "stop").model
    named = (*model.symbols, *(one.sort for one in model.sorts))
    words = {word for one in named for word in re.findall(r"[A-Za-z_]\w*", one.name)}
    written = re.findall(r"\w+", re.sub(r"\b(ghost|const|output|requested)\b", "", SPEC))
    return sorted(words - {*written, *KEYWORDS, *RESERVED} | {"group", "cluster", "id"})


@pytest.mark.ci
def test_the_names_are_found():
    assert {"phase", "the", "sent", "ghost", "awaits", "upgraded"} <= {*own_names()}


@pytest.mark.ci
@pytest.mark.slow(but=["function", "type"])
@pytest.mark.parametrize("place", PLACES)
def test_they_can_be_declared(place):
    text = spec(place, own_names())
    one = compile_text(text)
    assert search(Machine(spec_of(one)), None, assertions=True, work=2000, seed=0).violation is None
    compose([one], one, "stop").extended(text="invariant true_one: Node is up or Node is down")
    monitor = Monitor(one.model)
    sizes = {role.name: 1 for role in one.model.roles} | {
        p.name: 1 for p in one.protocol.parameters
    }
    run = simulate_seed(
        Plan("", sizes, steps=60, model=one.model),
        module_of(one.protocol),
        0,
        monitor,
        record=False,
    )
    assert (run.failed, monitor.violations) == (None, [])


COMMIT = """\
protocol Commit
enum phase: Voting, Down
request Finish
output Finished
role Coordinator single:
    durable phase: phase = Voting
    the: bool
    on start: the := true
    on recover: the := true
    on request Finish when the:
        phase := Down
        output Finished
safety final: output Finished implies Coordinator.phase = Down
safety lost: Coordinator is down implies not Coordinator.the
"""


@pytest.mark.slow
def test_a_variable_called_phase_is_built(tmp_path):
    (tmp_path / "commit.accord").write_text(COMMIT)
    built = accordant.build(tmp_path / "commit.accord", output=tmp_path, jobs=1, cache=False)
    assert {check.status for check in built.checks} == {"validated"}
    assert built.data["check"]["interpreter"]["decided"]


@pytest.mark.ci
def test_a_variable_called_phase_is_not_the_nodes_phase(tmp_path):
    (tmp_path / "commit.accord").write_text(COMMIT.replace("durable ", ""))
    result = accordant.verify(tmp_path / "commit.accord", jobs=1, cache=False, quick=True)
    assert result.claim("final").status == "refuted"
    assert accordant.verify(tmp_path / "commit.accord", jobs=1, only="lost").status == "proved"


def test_the_reference_lists_the_reserved_names():
    text = (ROOT / "docs/reference/specs/language.md").read_text("utf-8")
    section = text.partition("### Identifiers and keywords")[2].partition("\n#")[0]
    assert {*re.findall(r"`(\w+)`", section)} >= RESERVED
