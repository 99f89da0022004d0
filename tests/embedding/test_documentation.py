"""The example of embedding.md, and access to a key-value store with its clients' certificates."""

import shlex

import pytest
from accordant_runtime import AccessDenied, connect_blocking, load_module

from tests.manual import ROOT, block, blocks, shell_in, with_free_ports

PAGE = "docs/protocols/embedding.md"


@pytest.mark.slow
def test_the_example(tmp_path):
    (prepare, nodes, *_), (embedded, client, *_) = blocks(PAGE, "sh"), blocks(PAGE, "python")
    with shell_in(tmp_path) as shell:
        shell.write("orders.accord", (ROOT / "tests/conformance/orders.accord").read_text("utf-8"))
        shell.write("cluster.toml", with_free_ports(block(PAGE, "toml", "protocol")))
        shell.run(prepare)
        assert shell.run(shlex.join(["python", "-c", embedded])).splitlines() == [
            "['tea']",
            "Shipped(order=Basket(customer='c7', items=['tea']))",
        ]
        started = [shell.start(command, '"started"') for command in nodes.splitlines()]
        answer = shell.run(shlex.join(["python", "-c", client]))
        assert answer == "Done(order={'customer': 'c8', 'items': ['milk']})\n"
        for node in started:
            node.stop()


@pytest.mark.slow
def test_a_key_value_store_takes_raw_requests_from_administrators_only(tmp_path):
    file, raft = tmp_path / "cluster.toml", load_module("raft")
    file.write_text(
        with_free_ports(
            'protocol = "Raft"\ntls = { ca = "certs/ca.pem" }\n[nodes.s1]\nrole = "Server"\n'
            'address = "127.0.0.1:1"\nclients = "127.0.0.1:2"\n'
        )
    )
    with shell_in(tmp_path) as shell:
        for what in ("init certs", "node certs s1", "client certs alice", "admin certs root"):
            shell.run(f"accordant certs {what}")
        command = "accordant node raft --id s1 --cluster cluster.toml --data data --app kv"
        node = shell.start(command, '"started"')
        with pytest.raises(AccessDenied, match="serves administrators only"):
            connect_blocking(raft, "s1", file, certificate="alice")
        with connect_blocking(raft, "s1", file, certificate="root") as admin:
            assert admin.run(admin._endpoint.channel).welcome["access"] == "admin"
            node.stop()
