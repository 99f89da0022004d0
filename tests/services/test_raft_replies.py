"""The bytes of the Raft service's replies, which callers and servers of all releases exchange."""

import json

import pytest
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.commands import Reply, decode_reply, encode_reply

HEAD = "spec", "instance", False, []
OUTCOMES = [commands.Returned({"refused": "a"}), commands.Failed("b"), commands.Refused("c")]
REPLIES = {
    "described": (commands.Describe(), commands.Described(None), '{"result": null, "index": 7}'),
    "outcomes": (
        commands.Write(*HEAD),
        commands.Outcomes(OUTCOMES),
        '{"result": [[{"refused": "a"}], "b", {"refused": "c"}], "index": 7}',
    ),
    "state": (
        commands.ReadState(*HEAD),
        commands.WholeState([["n", [], 1]], []),
        '{"result": [[["n", [], 1]], []], "index": 7}',
    ),
    "refused": (commands.Read(*HEAD), commands.Refused("d"), '{"refused": "d", "index": 7}'),
}
"""By its tag: a request, its answer, and the reply of the releases without tags."""


@pytest.mark.parametrize("tag", REPLIES)
def test_the_tags_alone_decide_what_a_reply_is(tag):
    reply = Reply(REPLIES[tag][1], 7)
    text = encode_reply(reply).decode()
    assert json.loads(text)["kind"] == tag
    for request, _, _ in REPLIES.values():
        assert decode_reply(request, text) == reply


@pytest.mark.parametrize("tag", REPLIES)
def test_releases_with_and_without_tags_read_each_other(tag):
    request, answer, untagged = REPLIES[tag]
    assert decode_reply(request, untagged) == Reply(answer, 7)
    assert json.loads(untagged).items() <= json.loads(encode_reply(Reply(answer, 7))).items()


@pytest.mark.parametrize(
    "text", ['{"kind": "moved"}', '{"kind": "outcomes", "kinds": ["moved"], "result": [[1]]}']
)
def test_a_tag_of_a_later_release_is_not_misread(text):
    with pytest.raises(commands.UnknownTag, match="'moved' needs a later version"):
        decode_reply(commands.Write(*HEAD), text)
