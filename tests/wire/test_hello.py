"""Which specs the handshake accepts."""

from accordant_runtime.wire.hello import FORMAT, Hello, objection


def test_a_peer_needs_the_same_hash_or_that_of_a_dialect():
    own = Hello(FORMAT, "Paxos", "same", "a1", "p1")
    accepted = [
        spec
        for spec in ("same", "earlier", "other")
        if objection(own, Hello(FORMAT, "Paxos", spec, "p1", "a1"), "earlier") is None
    ]
    assert accepted == ["same", "earlier"]
