"""A snapshot and a record that were stored when attributes were encoded as payloads."""

from base64 import b64decode
from collections import defaultdict, deque
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.divergence import audit
from accordant_runtime.replicated.errors import ReplicaError
from accordant_runtime.replicated.user_objects.objects import ObjectSnapshots, image_of

SNAPSHOT = b64decode(
    "YWNjb3JkYW50IG9iamVjdCABlgcAAICQxQEmlAEAhKdieV9uYW1lxEKBoWHHPAaSsGFjY29yZGFudC5TaGFyZWSCo2tl"
    "eccKAZKnYnlfbmFtZQCldmFsdWXYBpKmVGlja2V0gaRuYW1loWGlcXVldWXEZMdhBpKzYWNjb3JkYW50LkNvbnRhaW5l"
    "coOnY29udGVudJHHKwaSsGFjY29yZGFudC5TaGFyZWSCo2tleccKAZKnYnlfbmFtZQCldmFsdWXApGtpbmSlZGVxdWWn"
    "c2V0dGluZwOmY291bnRzxELHPwaSs2FjY29yZGFudC5Db250YWluZXKDp2NvbnRlbnSBoWECpGtpbmSrZGVmYXVsdGRp"
    "Y3Snc2V0dGluZ6NpbnSjbG9nxAeR1gGSAaFhgqRoZWxkxAGApXRva2VuxAEA6v0nAg=="
)
RECORD = b64decode(
    "hKVpbmRleAekdGltZQCnZGlnZXN0c4SnYnlfbmFtZZLEEGa7ZXH4As5bCw/2cfek4qnDpXF1ZXVlksQQfTh7kK/Nq40Y"
    "bVPs84Xqw8OmY291bnRzksQQR0nrUNRyFLD8ADYLs01UXMOjbG9nksQQXe+dRmxSVtV4klTscphtbMOoZGl2ZXJnZWSg"
)


@dataclass
class Ticket:
    name: str


class Desk:
    def __init__(self) -> None:
        self.queue: deque[Ticket] = deque(maxlen=3)
        self.by_name: dict[str, Ticket] = {}
        self.counts: defaultdict[str, int] = defaultdict(int)
        self.log: list[Any] = []


def test_the_snapshot_opens_and_is_converted() -> None:
    snapshots = ObjectSnapshots(versions(Desk))
    old = snapshots.read(SNAPSHOT)
    for desk in (old.instance, snapshots.read(image_of(old)).instance):
        assert desk.queue[0] is desk.by_name["a"]
        assert (desk.queue.maxlen, desk.by_name, desk.log) == (3, {"a": Ticket("a")}, [(1, "a")])
        assert (desk.counts["a"], desk.counts["b"]) == (2, 0)


def test_a_renamed_attribute_is_noticed_and_a_computed_one_is_kept() -> None:
    class Renamed:
        def __init__(self) -> None:
            self.queue, self.by_name, self.counts, self.history = 0, 0, 0, 0

    class Computed(Renamed):
        def put(self, name: str, value: object) -> None:
            setattr(self, name, value)

    with pytest.raises(ReplicaError, match="no longer has `log`"):
        ObjectSnapshots(versions(Renamed)).read(SNAPSHOT)
    assert ObjectSnapshots(versions(Computed)).read(SNAPSHOT).instance.log == [(1, "a")]


def test_the_record_is_compared_where_its_digests_can_be_reproduced(tmp_path: Path) -> None:
    (path := tmp_path / "digests").write_bytes(RECORD)
    machine, record = ObjectSnapshots(versions(Desk)).read(SNAPSHOT), audit.read_record(path)
    assert audit.replayed(machine, record) == []
    machine.instance.log.clear()
    assert audit.replayed(machine, record) == ["log"]
    for damaged in (b"", RECORD[:-3], bytes(40)):
        path.write_bytes(damaged)
        assert audit.read_record(path) == audit.Record()
