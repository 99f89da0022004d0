"""One spec goes from its text, through a proof and a module, to processes that survive a crash."""

import pytest
from accordant import build

SPEC = """\
protocol Relay
opaque Value
request Offer(value: Value)
message Keep(value: Value)
output Kept(value: Value)

role Sender:
    on request Offer(value): send Keep(value) to Keeper

role Keeper single:
    durable kept: option Value
    on Keep(value):
        if kept is some first:
            output Kept(first)
        else:
            kept := some value
            output Kept(value)

safety one_value: forall a, b: Value: output Kept(a) and output Kept(b) implies a = b
"""


def test_a_proved_spec_runs_as_processes(accordant, tmp_path):
    (tmp_path / "relay.accord").write_text(SPEC)
    built = build(tmp_path / "relay.accord", output=tmp_path, jobs=1, cache=False)
    assert (built.exit_code, built.validated) == (0, True), built.text
    assert "Proved: yes" in built.source

    async def body(cluster):
        async def offer(value):
            before = len(cluster.outputs)
            for _ in range(1000):
                await cluster.request("s1", cluster.module.Offer(value))
                await cluster.sleep(0.05)
                if len(cluster.outputs) > before:
                    return
            pytest.fail("the keeper does not answer")

        await offer("tea")
        await cluster.kill("k1")
        await cluster.restart("k1")
        await offer("coffee")
        assert {one.output.value for one in cluster.outputs} == {"tea"}

    accordant(built.path, body)
