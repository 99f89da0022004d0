"""A real MinIO on loopback: one server per test process, and a new bucket per test.

A test file imports the fixture, as in `from tests.servers.minio import s3  # noqa: F401`. The test
gets an `S3Bucket`, and an environment in which it and its child processes reach only that server.
"""

import atexit
import os
import shutil
import socket
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from uuid import uuid4

import boto3
import pytest
from accordant_common.processes import die_with_parent
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

USER, PASSWORD, REGION = "tester", "minio-Secret-7f3a", "us-east-1"

ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": USER,
    "AWS_SECRET_ACCESS_KEY": PASSWORD,
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "BOTO_CONFIG": os.devnull,
    "no_proxy": "127.0.0.1",
}
"""What a client needs. It must have no other variable whose name starts with `AWS_`."""

_SERVER = {
    "MINIO_ROOT_USER": USER,
    "MINIO_ROOT_PASSWORD": PASSWORD,
    "MINIO_UPDATE": "off",
    "MINIO_CALLHOME_ENABLE": "off",
    "MINIO_BROWSER": "off",
    "MINIO_CI_CD": "on",  # accept a folder on the root disk, and reserve less memory
    # A key of the server's own, so that a bucket can be encrypted without a key service.
    "MINIO_KMS_SECRET_KEY": "tests:" + "A" * 43 + "=",
}


class Minio:
    """A server that keeps its port and its data when it is restarted."""

    def __init__(self) -> None:
        self._folder = Path(tempfile.mkdtemp(prefix="minio-"))
        self._process: subprocess.Popen[bytes] | None = None
        # A killed worker of xdist runs no `atexit`, so the system ends the server with the thread
        # that started it. That must not be the short-lived thread of a test that restarts it.
        self._starter = ThreadPoolExecutor(1)
        # Bound but not listening: nobody else is given the port while the server is down.
        self._reserved = socket.socket()
        self._reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reserved.bind(("127.0.0.1", 0))
        self.port = self._reserved.getsockname()[1]
        self.client = boto3.Session(USER, PASSWORD, region_name=REGION).client(
            "s3",
            endpoint_url=f"http://127.0.0.1:{self.port}",
            config=Config(retries={"total_max_attempts": 1}, proxies={}, defaults_mode="legacy"),
        )

    def start(self) -> None:
        """Start the server unless it runs, and wait until it serves requests."""
        if self._process is not None and self._process.poll() is None:
            return
        log = self._folder / "log"
        command = [shutil.which("minio"), "server", "--quiet", str(self._folder / "data")]
        with log.open("ab") as output:
            self._process = self._starter.submit(
                subprocess.Popen,
                [*command, "--address", f"127.0.0.1:{self.port}"],
                env={**_SERVER, "HOME": str(self._folder), "PATH": os.defpath},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                preexec_fn=die_with_parent,
            ).result()
        deadline = time.monotonic() + 120
        while self._process.poll() is None and time.monotonic() < deadline:
            with suppress(BotoCoreError, ClientError):
                self.client.list_buckets()
                return
            time.sleep(0.05)
        self.kill()
        raise RuntimeError(f"MinIO has not started:\n{log.read_text()}")

    def kill(self) -> None:
        """End the server with SIGKILL."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def restart(self) -> None:
        self.kill()
        self.start()

    def close(self) -> None:
        """End the server and remove its data."""
        self.kill()
        self._starter.shutdown()
        self._reserved.close()
        shutil.rmtree(self._folder, ignore_errors=True)

    def new_bucket(self, *, encrypted: bool = False) -> S3Bucket:
        """Create a bucket. If it is `encrypted` (SSE-KMS), equal contents have different ETags."""
        name = f"test-{uuid4().hex[:12]}"
        self.client.create_bucket(Bucket=name)
        if encrypted:
            default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "tests"}
            rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
            self.client.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration=rules)
        return S3Bucket(self, name)


@dataclass(frozen=True)
class S3Bucket:
    server: Minio
    name: str

    def url(self, prefix: str = "data", *, port: int | None = None) -> str:
        """Return a service's URL; with `port`, through a proxy that listens there on loopback."""
        endpoint = f"http://127.0.0.1:{port or self.server.port}"
        return f"s3://{self.name}/{prefix}?endpoint={endpoint}&region={REGION}"

    def names(self) -> list[str]:
        """Return the names of all objects."""
        pages = self.server.client.get_paginator("list_objects_v2").paginate(Bucket=self.name)
        return [one["Key"] for page in pages for one in page.get("Contents", ())]


@cache
def _shared() -> Minio:
    server = Minio()
    atexit.register(server.close)
    return server


@pytest.fixture
def s3(monkeypatch: pytest.MonkeyPatch) -> S3Bucket:
    """A new bucket on this process's server, which is started if an earlier test has killed it."""
    if shutil.which("minio") is None:
        pytest.skip("there is no minio on the PATH")
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    server = _shared()
    server.start()
    return server.new_bucket()
