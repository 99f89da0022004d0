"""The handshake of a peer that a test plays."""

from accordant_runtime.host.membership import zero_owner
from accordant_runtime.host.membership.identity import shared
from accordant_runtime.wire.directory import encode_directory
from accordant_runtime.wire.hello import FORMAT, Hello, encode_hello, encode_shared


def handshake(module, config, sender, receiver):
    """Return all that a member of the cluster says first."""
    hello = Hello(FORMAT, module.PROTOCOL, module.SPEC_SHA256, sender, receiver)
    facts = shared(module, config.cluster(module), config, zero_owner.choose(module, config)[0])
    return encode_hello(hello) + encode_shared(facts) + encode_directory({})
