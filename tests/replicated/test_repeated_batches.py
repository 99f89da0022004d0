"""A batch that is sent again has no second effect on a replicated object."""

from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.user_objects.encoding import dumps
from accordant_runtime.replicated.user_objects.objects import INVOKE, ObjectSnapshots


class Turnstile:
    def __init__(self):
        self.count = 0

    def turn(self):
        self.count += 1


def test_a_batch_in_a_snapshot_is_not_applied_again():
    batch = pack(Header("s1", 1, 1, 1), [[INVOKE, b"1", b"turn", dumps([[], {}])]])
    snapshots = ObjectSnapshots(versions(Turnstile))
    machine = snapshots.empty(0)
    machine.apply(1, batch, None, None)
    restored = snapshots.read(snapshots.capture(machine).whole())
    restored.apply(2, batch, None, None)
    assert restored.instance.count == 1
