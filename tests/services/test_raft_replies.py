"""The bytes of the Raft service's replies, which processes of different releases exchange."""

import json

import pytest
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.commands import Reply, decode_reply, encode_reply

OUTCOMES = [commands.Returned({"refused": "a"}), commands.Failed("b"), commands.Refused("c")]
REPLIES = {
    "described": (commands.Described(None), {"result": None}),
    "outcomes": (
        commands.Outcomes(OUTCOMES),
        {
            "kinds": ["returned", "failed", "refused"],
            "result": [[{"refused": "a"}], "b", {"refused": "c"}],
        },
    ),
    "state": (commands.WholeState([["n", [], 1]], []), {"result": [[["n", [], 1]], []]}),
    "refused": (commands.Refused("d"), {"refused": "d"}),
}
"""By its tag: an answer, and its fields as 0.10.0 writes and reads them."""


@pytest.mark.parametrize("tag", REPLIES)
def test_a_reply_has_the_released_format(tag):
    answer, fields = REPLIES[tag]
    released = {"kind": tag, "index": 7, **fields}
    assert json.loads(encode_reply(Reply(answer, 7))) == released
    assert decode_reply(json.dumps(released)) == Reply(answer, 7)


@pytest.mark.parametrize(
    "text", ['{"kind": "moved"}', '{"kind": "outcomes", "kinds": ["moved"], "result": [[1]]}']
)
def test_a_tag_of_a_later_release_is_not_misread(text):
    with pytest.raises(commands.UnknownTag, match="'moved' needs a later version"):
        decode_reply(text)
