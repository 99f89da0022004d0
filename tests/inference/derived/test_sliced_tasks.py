"""Inference asks which task each action continues, also in a slice that lacks some task."""

from accordant.model.slicing import Slice
from accordant.model.system import TimedOut

from tests.compiling import model_of

SPEC = """\
protocol Small

opaque Key
request Info(key: Key)
request Chat(key: Key)
output Shown(key: Key, spend: int)

service Db:
    spend: map Key to int
    operation get(key: Key): int = spend[key]
    operation add(key: Key): spend[key] += 1

service Provider:
    billed: map Key to int
    operation complete(key: Key): billed[key] += 1

role Pod:
    async on request Info(key) by key:
        output Shown(key, await Db.get(key))

    async on request Chat(key) by key:
        await Provider.complete(key)
        await sleep(1)
        await Db.add(key)

safety spend_is_real: forall k: Key: Db.spend[k] <= Provider.billed[k]
"""


def test_a_slice_without_the_state_of_a_task_knows_the_steps_of_the_others():
    model = Slice(model_of(SPEC)).model
    assert "Pod.Info" not in {sort.name for sort in model.enums}
    (sleep,) = (a for a in model.actions if isinstance(a.trigger, TimedOut) and not a.skips)
    assert model.resumes(sleep).name == "Chat"
