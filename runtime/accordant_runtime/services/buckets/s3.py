"""A `Bucket` on S3, or on a store with its API, through boto3. No request is ever sent twice."""

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import chain, islice, pairwise
from typing import Any, Final
from urllib.parse import unquote
from uuid import uuid4

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError, NoCredentialsError, PartialCredentialsError

from accordant_runtime.contract import Role
from accordant_runtime.services.buckets import bucket, bucket_snapshots
from accordant_runtime.services.buckets.bucket import Refused, persistently
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.snapshots import Reading

_URL: Final = re.compile(r"s3://([\w.-]+)((?:/(?!\.\.?(?:[/?]|$))[^/?#@]+)*)/?(?:\?(.*))?")
_OPTION: Final = re.compile(r"endpoint=https?://[\w.:\[\]-]+(/[\w.~-]+)*/?|region=[a-zA-Z0-9-]+")

_MISSING, _FAILED = (404, "NoSuchKey"), (412, "PreconditionFailed")
"""The only errors that say something certain about an object. A 409 names no reason."""

_SAMPLES: Final = ("0=41", "0", "x0", "0,1", "10", "-9", "0~7b", "0.2d", "9", "0a")
"""Names with each kind of character that ordered keys have, in no order."""

_PAGE: Final = 10
"""`least` needs one name, but asks for so many that a lack of order shows."""

_CREDENTIALS: Final = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
_ADVICE: Final = {
    301: "check the URL's region",
    400: "check the URL's endpoint and region",
    403: "check the credentials, which need s3:GetObject, s3:PutObject, s3:DeleteObject and "
    "s3:ListBucket",
    404: "create the bucket, or check the URL",
    501: "use a store that has conditional writes",
}


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `s3://BUCKET/PREFIX?endpoint=URL&region=NAME`."""
    return await bucket.connect(declaration, caller, _opener(declaration, place))


async def read(reading: Reading, place: str) -> Role:
    """Return the state under a prefix; see `bucket_snapshots.read`."""
    return bucket_snapshots.read(reading, _opener(reading.provisional, place))


def _opener(declaration: Declaration, place: str) -> Callable[[], S3]:
    found = _URL.fullmatch(place)
    given = [unquote(one) for one in found[3].split("&")] if found and found[3] else []
    options = {one.partition("=")[0]: one.partition("=")[2] for one in given}
    if not found or not all(map(_OPTION.fullmatch, given)) or len(options) < len(given):
        raise ServiceError(  # the URL is not shown, since it may have a password
            f"{declaration.name}: write its URL as s3://BUCKET/PREFIX, which may end in "
            f"?endpoint=https://HOST:PORT&region=NAME. It takes no credentials: {_CREDENTIALS}"
        )
    name, prefix = found[1], f"{found[2]}/{declaration.name}/"[1:]
    return lambda: S3(name, prefix, **options)


class S3:
    """The `Store` under a prefix of a bucket."""

    def __init__(
        self, name: str, prefix: str, endpoint: str | None = None, region: str | None = None
    ) -> None:
        self.where, self._bucket, self._prefix = f"s3://{name}/{prefix[:-1]}", name, prefix
        config = Config(
            retries={"mode": "standard", "total_max_attempts": 1},
            connect_timeout=5,
            read_timeout=20,
            max_pool_connections=32,
        )
        try:
            self._client = boto3.Session().client(
                "s3", region, endpoint_url=endpoint, config=config
            )
        except Exception as error:
            raise self._failure(error) from None
        self._client.meta.events.register_first("needs-retry.s3", _never_again)
        self._client.meta.events.register("before-send.s3.PutObject", _close_if_empty)

    def check(self, operations: Collection[str]) -> None:
        """Try every kind of request on an object of its own."""
        probe, stale = f"probes/{uuid4().hex}", {"IfMatch": f'"{"0" * 32}"'}

        def require(holds: bool, ignored: str) -> None:
            if not holds:
                raise ServiceError(
                    f"the store of {self.where} does not honour {ignored}, so it would lose "
                    "writes; use a newer version or another store, and no proxy that drops headers"
                )

        def stays_deleted() -> bool:
            self.write(probe, None)
            return not self._put(probe, b"5", stale, _FAILED, _MISSING)

        persistently(self.create, probe, b"1")
        try:
            require(not persistently(self.create, probe, b"2"), "If-None-Match")
            require(not persistently(self._put, probe, b"3", stale, _FAILED), "If-Match")
            unchanged = (b"1", b"4").__contains__
            require(persistently(self.replace, probe, unchanged, b"4"), "conditional writes")
            if {"delete", "put_if_match"} <= set(operations):  # or `replace` could undo a deletion
                what = "If-Match on a missing object, which `put_if_match` needs beside `delete`"
                require(persistently(stays_deleted), what)
        finally:
            persistently(self.write, probe, None)
        if "next_key" in operations:
            self._check_order()

    def _check_order(self) -> None:
        """List objects of its own: all together, and parts that a store must select in order."""
        folder = f"probes/{uuid4().hex}/"
        names = sorted(_SAMPLES)

        def require(after: str, count: int) -> None:
            def listed() -> list[str]:
                return [*islice(chain.from_iterable(self._pages(folder, after, count)), count)]

            if persistently(listed) != [name for name in names if name > after][:count]:
                raise self._disorder()

        try:
            for name in _SAMPLES:
                persistently(self.write, folder + name, b"1")
            require("", len(names))
            require("", 2)
            try:
                require(names[3], 2)
            except Refused:  # it has no `StartAfter`
                raise self._disorder() from None
        finally:
            for name in _SAMPLES:
                persistently(self.write, folder + name, None)

    def _disorder(self) -> ServiceError:
        return ServiceError(
            f"the store of {self.where} does not list names in order from a given one, which "
            "`next_key` needs; use another store. On Amazon S3, use a general purpose bucket and "
            "not a directory bucket"
        )

    def read(self, name: str) -> bytes | None:
        """Return an object's content."""
        found = self._get(name)
        return None if found is None else found["Body"]

    def write(self, name: str, content: bytes | None) -> None:
        """Create, replace or delete an object."""
        if content is None:
            self._send("delete_object", Key=self._prefix + name)
        else:
            self._put(name, content, {})

    def create(self, name: str, content: bytes) -> bool:
        """Create an object, unless it exists."""
        return self._put(name, content, {"IfNoneMatch": "*"}, _FAILED)

    def replace(self, name: str, matches: Callable[[bytes], bool], content: bytes) -> bool:
        """Read an object, and replace it if it still has the ETag that came with that content.

        Equal contents can have different ETags, so a failed condition proves only that nothing was
        written. The answer is false only after a read that does not match.
        """
        for _ in range(5):
            if (found := self._get(name)) is None or not matches(found["Body"]):
                return False
            if self._put(name, content, {"IfMatch": found["ETag"]}, _FAILED, _MISSING):
                return True
        raise Unknown(f"{self.where}: the object is being rewritten too often")

    def names(self, folder: str, wanted: int) -> Iterator[str]:
        """List a folder."""
        return chain.from_iterable(self._pages(folder, "", wanted))

    def stamps(self, folder: str) -> Mapping[str, object]:
        """Return the ETag and the time of each object."""
        listed = chain.from_iterable(self._listing(folder, "", 1000))
        return {name: (one.get("ETag"), one.get("LastModified")) for name, one in listed}

    def least(self, folder: str, after: str) -> str | None:
        """Return the first name that is listed after `after`, unless its page is out of order."""
        page: list[str] = next(filter(None, self._pages(folder, after, _PAGE)), [])
        if any(earlier >= later for earlier, later in pairwise([after, *page])):
            raise self._disorder()
        return page[0] if page else None

    def _pages(self, folder: str, after: str, size: int) -> Iterator[list[str]]:
        return ([name for name, _ in page] for page in self._listing(folder, after, size))

    def _listing(self, folder: str, after: str, size: int) -> Iterator[list[tuple[str, Any]]]:
        """Yield the pages of a listing. One can be short or empty without being the last."""
        prefix = self._prefix + folder
        start = {"StartAfter": prefix + after} if after else {}
        tokens = set[str]()
        while True:
            page = self._send("list_objects_v2", Prefix=prefix, MaxKeys=size, **start)
            listed = ((one["Key"], one) for one in page.get("Contents", ()))
            # Consoles store a folder as an object with the folder's own name.
            yield [(key.removeprefix(prefix), one) for key, one in listed if key != prefix]
            if page.get("IsTruncated") is False:
                return
            token = page.get("NextContinuationToken")
            if not token or token in tokens:
                raise Unknown(f"{self.where}: a listing neither ends nor says where it continues")
            tokens.add(token)
            start = {"ContinuationToken": token}

    def close(self) -> None:
        """Close the idle connections."""
        self._client.close()

    def _get(self, name: str) -> Any:
        return self._send("get_object", _MISSING, Key=self._prefix + name)

    def _put(
        self, name: str, content: bytes, condition: dict[str, str], *refusals: tuple[int, str]
    ) -> bool:
        key = self._prefix + name
        return self._send("put_object", *refusals, Key=key, Body=content, **condition) is not None

    def _send(self, method: str, *refusals: tuple[int, str], **parameters: object) -> Any:
        """Make one request, and return its answer, or None for one of the `refusals`."""
        try:
            answer = getattr(self._client, method)(Bucket=self._bucket, **parameters)
            return answer | {"Body": answer["Body"].read()} if "Body" in answer else answer
        except Exception as error:
            if isinstance(error, ClientError) and _status(error) in refusals:
                return None
            failure = self._failure(error)
        raise failure

    def _failure(self, error: Exception) -> Unknown:
        """Describe an error without the library's text, which can quote credentials."""
        if isinstance(error, NoCredentialsError | PartialCredentialsError):
            return Refused(f"there are no credentials for {self.where}; {_CREDENTIALS}")
        if not isinstance(error, ClientError):
            advice = "check the URL's endpoint, the server, and the AWS configuration"
            return Unknown(f"{self.where}: {type(error).__name__}; {advice}")
        status, code = _status(error)
        text = f"{self.where}: the store has answered {status} {code}"
        return Refused(f"{text}; {_ADVICE[status]}") if status in _ADVICE else Unknown(text)


def _status(error: Any) -> tuple[int, str]:
    response = error.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response.get("Error", {}).get("Code")


def _never_again(response: Any, operation: Any, **_: object) -> bool:
    """Fail before botocore follows a redirect to another region, which no setting prevents."""
    if response is not None and response[0].status_code >= 300:
        raise ClientError(response[1], operation.name)
    return False


def _close_if_empty(request: Any, **_: object) -> None:
    """MinIO hangs up without notice after it refuses an empty object, failing the next request."""
    if request.headers.get("Content-Length") in ("0", b"0"):
        request.headers["Connection"] = "close"
