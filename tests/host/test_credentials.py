"""Certificates are renewed and reloaded, their expiry is announced, and a rejection is reported."""

import asyncio
import shutil
import ssl
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
import uvloop
from accordant.command.main import main
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.config import TlsFiles, read_config
from accordant_runtime.host.host import Host
from accordant_runtime.host.security import credentials
from accordant_runtime.host.security.certificates import (
    CertificateError,
    expiry,
    make_admin,
    make_authority,
    make_client,
    make_node,
    renew,
)
from accordant_runtime.host.security.tls import client_context
from accordant_runtime.wire.calls import AccessDenied, Unavailable
from cryptography import x509
from structlog.testing import CapturingLogger

from tests.host.applications import eventually
from tests.host.clusters import bound
from tests.host.modules import generated

DAY = 86400


@asynccontextmanager
async def node(directory: Path) -> AsyncIterator[Host]:
    listener, file = bound(), directory / "cluster.toml"
    file.write_text(
        'protocol = "Raft"\n[tls]\nca = "certs/ca.pem"\n[nodes.s1]\nrole = "Server"\n'
        f'address = "127.0.0.1:{listener.getsockname()[1]}"\n'
    )
    place = "s1", read_config(file), directory / "data"
    async with Host(generated("raft"), *place, listener=listener, logger=CapturingLogger()) as host:
        yield host


def issue(directory: Path, days: int = 100) -> TlsFiles:
    files = make_authority(directory, days=days)
    make_node(directory, "s1", hosts=["example.org"])
    make_admin(directory, "admin")
    return files


def logged(host: Host, event: str) -> list[dict[str, Any]]:
    return [call.kwargs for call in host.logger.calls if call.args == (event,)]


def metric(host: Host, certificate: str) -> float | None:
    name = "accordant_certificate_expiry_timestamp_seconds"
    return host.registry.get_sample_value(name, {"certificate": certificate})


async def served_until(host: Host, context: ssl.SSLContext) -> float:
    async with await Channel.open(host.config.address, context, "s1") as channel:
        return ssl.cert_time_to_seconds(channel._transport.get_extra_info("peercert")["notAfter"])


def test_no_certificate_outlives_its_ca(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["certs", "init", str(tmp_path), "--days", "30"]) == 0
    assert main(["certs", "client", str(tmp_path), "short", "--days", "30"]) == 0
    assert "note" not in capsys.readouterr().out
    assert main(["certs", "node", str(tmp_path), "long", "--days", "3000000"]) == 0
    assert "note: it expires with the CA" in capsys.readouterr().out
    assert expiry(tmp_path, "long") == expiry(tmp_path, "ca")
    assert main(["certs", "renew", str(tmp_path), "long", "ca", "--days", "3000000"]) == 0
    assert expiry(tmp_path, "long").year == expiry(tmp_path, "ca").year == 9999


def test_an_expired_ca_signs_nothing_until_it_is_renewed(tmp_path: Path) -> None:
    make_authority(tmp_path, days=0)
    with pytest.raises(CertificateError, match=r"the CA expired on .*certs renew"):
        make_node(tmp_path, "s1")
    renew(tmp_path, "ca")
    make_node(tmp_path, "s1")


def test_renewal_changes_only_the_period_and_only_of_what_the_ca_signed(tmp_path: Path) -> None:
    issue(tmp_path)
    before = x509.load_pem_x509_certificate((tmp_path / "s1.pem").read_bytes())
    renew(tmp_path, "s1", days=7)
    after = x509.load_pem_x509_certificate((tmp_path / "s1.pem").read_bytes())
    assert list(after.extensions) == list(before.extensions)
    assert after.public_key() == before.public_key()
    assert after.not_valid_after_utc < before.not_valid_after_utc
    issue(tmp_path / "other")
    shutil.copy(tmp_path / "other/admin.pem", tmp_path)
    (tmp_path / "broken.pem").write_text("nonsense")
    for name, text in ("admin", "not signed by"), ("none", "cannot read"), ("broken", "not a cert"):
        with pytest.raises(CertificateError, match=text):
            renew(tmp_path, name)
    foreign = (tmp_path / "other/ca.pem").read_bytes()
    (tmp_path / "ca.pem").write_bytes(foreign + (tmp_path / "ca.pem").read_bytes())
    renew(tmp_path, "ca")
    assert (tmp_path / "ca.pem").read_bytes().startswith(foreign)
    (tmp_path / "ca.pem").write_bytes(foreign)
    with pytest.raises(CertificateError, match="does not match"):
        make_node(tmp_path, "s2")


@pytest.mark.ci
@pytest.mark.parametrize("run", [asyncio.run, uvloop.run])
def test_a_reload_serves_the_renewed_certificate(tmp_path: Path, run: Callable[..., None]) -> None:
    certs = tmp_path / "certs"
    admin = client_context(issue(certs), "admin")  # it keeps the CA from before the renewal

    async def body() -> None:
        async with node(tmp_path) as host:
            old = await served_until(host, admin)
            assert metric(host, "node") == metric(host, "ca") == old
            assert host.reload()
            assert not logged(host, "certificates reloaded")
            renew(certs, "ca", days=300)
            renew(certs, "s1", days=200)
            assert await served_until(host, admin) == old
            assert host.reload()
            new = await served_until(host, admin)
            assert old < new == metric(host, "node") < expiry(certs, "ca").timestamp()
            assert metric(host, "ca") == expiry(certs, "ca").timestamp()
            shutil.copy(certs / "admin-key.pem", certs / "s1-key.pem")
            assert not host.reload()
            assert "s1.pem cannot be used" in logged(host, "certificates ignored")[0]["reason"]
            assert await served_until(host, admin) == new

    run(body())


@pytest.mark.ci
def test_a_reload_replaces_the_ca_in_every_context(tmp_path: Path) -> None:
    old, new = issue(tmp_path / "certs"), issue(tmp_path / "new")
    both = tmp_path / "both.pem"
    both.write_bytes(old.ca.read_bytes() + new.ca.read_bytes())
    before, after = (client_context(TlsFiles(both, f.directory), "admin") for f in (old, new))

    async def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello")
        writer.close()

    async def body() -> None:
        async with (
            node(tmp_path) as host,
            await asyncio.start_server(greet, "127.0.0.1", 0, ssl=host.client_tls) as application,
        ):
            shutil.copytree(new.directory, old.directory, dirs_exist_ok=True)
            assert host.reload()
            await served_until(host, after)
            with pytest.raises(AccessDenied, match="not signed by a CA that the node trusts"):
                await served_until(host, before)
            address = application.sockets[0].getsockname()
            for context in after, host._peers._dial_tls:
                reader, writer = await asyncio.open_connection(*address, ssl=context)
                assert await reader.read() == b"hello"
                writer.close()

    asyncio.run(body())


@pytest.mark.ci
def test_a_node_warns_before_expiry_and_until_the_renewal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(credentials, "CHECK_SECONDS", 0.01)
    certs, now = tmp_path / "certs", time.time()
    issue(certs, days=3650)
    renew(certs, "s1", days=9)

    def move(days: int) -> None:
        monkeypatch.setattr(credentials, "time", type("", (), {"time": lambda: now + days * DAY}))

    async def body() -> None:
        async with node(tmp_path) as host:
            assert not logged(host, "certificate expires soon")
            move(7)
            await eventually(lambda: logged(host, "certificate expires soon"))
            assert logged(host, "certificate expires soon")[0]["file"] == str(certs / "s1.pem")
            move(10)
            await eventually(lambda: logged(host, "certificate has expired"))
            renew(certs, "s1")
            host.logger.calls.clear()
            assert host.reload()
            assert not [call for call in host.logger.calls if "expire" in call.args[0]]
            move(3630)
            await eventually(lambda: len(logged(host, "certificate expires soon")) > 1)
            assert logged(host, "certificate expires soon")[1]["file"] == str(certs / "ca.pem")

    asyncio.run(body())


@pytest.mark.ci
@pytest.mark.parametrize("run", [asyncio.run, uvloop.run])
def test_a_rejected_client_is_denied_access(tmp_path: Path, run: Callable[..., None]) -> None:
    files, other = issue(tmp_path / "certs"), issue(tmp_path / "other")
    make_admin(files.directory, "late", days=0)
    make_client(files.directory, "app")

    async def body() -> None:
        async with node(tmp_path) as host:
            for directory, name, text in (
                (other.directory, "admin", "rejects this certificate: it is not signed by a CA"),
                (files.directory, "late", "rejects this certificate: it or its CA has expired"),
                (files.directory, "app", "only; use a certificate from `accordant certs admin`$"),
            ):
                with pytest.raises(AccessDenied, match=text):
                    await served_until(host, client_context(TlsFiles(files.ca, directory), name))
            assert "certificate verify failed" in logged(host, "refused")[0]["reason"]
        with pytest.raises(Unavailable):
            await served_until(host, client_context(files, "admin"))

    run(body())
