"""Who can say what to whom, and which nodes can be named where."""

from pathlib import Path
from typing import Any

import msgspec
import pytest
from accordant_runtime.wire.frames import FIRST_MESSAGE, FrameError
from accordant_runtime.wire.messages import MessageCodec
from accordant_runtime.wire.sender_checks import RoleError, SenderCheck

from tests.host.modules import generated
from tests.runtime.building import module_of

PAXOS: Any = generated("paxos")
ROLES = {"p1": "Proposer", "a1": "Acceptor", "a2": "Acceptor", "l1": "Learner"}
JUDGED = module_of(Path(__file__).parents[1] / "host" / "judged.accord")
KINDS = dict(zip(PAXOS.MESSAGES, range(FIRST_MESSAGE, 100), strict=False))


def heard(module: Any, roles: dict[str, str], own: str) -> dict[str, set[str]]:
    names = list(module.MESSAGES)
    kinds = SenderCheck(module, roles, own).kinds
    return {peer: {names[kind - FIRST_MESSAGE] for kind in of} for peer, of in kinds.items()}


def test_each_role_is_heard_in_what_it_sends_to_this_one() -> None:
    none: set[str] = set()
    assert heard(PAXOS, ROLES, "p1") == {
        "p1": none,
        "a1": {"Promise"},
        "a2": {"Promise"},
        "l1": {"Chosen"},
    }
    assert heard(PAXOS, ROLES, "l1") == {
        "p1": none,
        "a1": {"Accepted"},
        "a2": {"Accepted"},
        "l1": none,
    }


def test_a_refusal_says_who_does_not_send_it() -> None:
    hearing = SenderCheck(PAXOS, ROLES, "a1")
    error = hearing.refusal("l1", KINDS["Prepare"])
    assert isinstance(error, RoleError)
    assert str(error) == "the message Prepare: no Learner sends it to any Acceptor"
    assert str(hearing.refusal("l1", 99)) == "a frame of the unknown kind 99"


@pytest.mark.parametrize("owner", ["a1", "l1"])
def test_a_value_names_nodes_of_the_right_role(owner: str) -> None:
    codec, encode = MessageCodec(PAXOS, ROLES), msgspec.msgpack.encode
    assert codec.decode(KINDS["Prepare"], encode([[1, "p1"]])) == PAXOS.Prepare(
        PAXOS.Ballot(1, "p1")
    )
    with pytest.raises(FrameError, match="malformed"):
        codec.decode(KINDS["Prepare"], encode([[1, owner]]))
