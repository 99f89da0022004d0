"""The password of an application, which also guards its node's own address.

Backups, outputs and the log itself are served there, so every connection must prove that it knows
the password before its handshake. Only the holder of a node's certificate need not.

    dialer:   a nonce
    listener: a nonce
    dialer:   its proof
    listener: its proof

A proof is an HMAC of both nonces, of its side, and of the listener's name. So a process that has
taken the port of a stopped node can neither pass for it, nor relay the proof to another node.
"""

import asyncio
import hmac
import os
from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from hashlib import pbkdf2_hmac
from time import monotonic
from typing import Final, cast

from accordant_runtime.contract import NodeId
from accordant_runtime.host.security.tls import certified
from accordant_runtime.wire import calls, hello
from accordant_runtime.wire.frames import HELLO, FrameError, FrameReader, frame

PASSWORD_VARIABLE: Final = "ACCORDANT_KV_PASSWORD"

_PROOF: Final = 14
"""The kind of these frames. It may mean something else after a handshake."""
_NONCE: Final = 16
_SECONDS: Final = 5.0
_ADVICE: Final = f"set {PASSWORD_VARIABLE} to the password that the nodes have"


class PasswordError(OSError):
    """The other end of a connection has not proved that it has the password."""


class OtherPassword(PasswordError):
    """A listener has another password than the dialer, or none."""


class Password:
    """A password as a key, which is slow to derive, since a proof could be used to test guesses."""

    def __init__(self, text: str) -> None:
        self._key = _key(text)

    def proof(self, side: bytes, nonces: bytes, listener: NodeId) -> bytes:
        """Return what only a holder of the password can send."""
        return hmac.digest(self._key, side + nonces + listener.encode(), "sha256")


@lru_cache(maxsize=4)
def _key(text: str) -> bytes:
    return pbkdf2_hmac("sha256", os.fsencode(text), b"accordant node", 200_000)


def password_of(application: object) -> Password | None:
    """Return the password that an application has as its `node_password`, if any."""
    text = getattr(application, "node_password", None)
    return Password(text) if text else None


class Exchange(asyncio.Protocol):
    """The start of a connection. `prove` and `demand` pass it on to the protocol `then`.

    If they fail, they close it and raise `OSError`.
    """

    def __init__(self) -> None:
        self._received = bytearray()
        self._changed = asyncio.Event()
        self._deadline = monotonic() + _SECONDS
        self._transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Keep the transport."""
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        """Keep the bytes, unless they are more than any handshake has."""
        self._received += data
        if len(self._received) > 4 * hello.SHARED_LIMIT:
            self._transport.abort()
        self._changed.set()

    def connection_lost(self, error: Exception | None) -> None:
        """Wake the reader."""
        self._changed.set()

    async def prove(self, password: Password, listener: NodeId, then: asyncio.Protocol) -> None:
        """Take the dialer's part."""
        with self._passing_on(then):
            nonce = os.urandom(_NONCE)
            self._transport.write(frame(_PROOF, nonce))
            nonces = nonce + await self._answer(listener)
            self._transport.write(frame(_PROOF, password.proof(b"D", nonces, listener)))
            expected = password.proof(b"L", nonces, listener)
            if not hmac.compare_digest(await self._answer(listener), expected):
                raise _differs(listener)

    async def demand(self, password: Password, listener: NodeId, then: asyncio.Protocol) -> None:
        """Take the listener's part."""
        with self._passing_on(then):
            if certified(self._transport.get_extra_info("peercert")) is not None:
                return
            kind, theirs = await self._frame()
            if kind != _PROOF or len(theirs) != _NONCE:
                text = f"{listener} has a password; {_ADVICE}"
                refusal = {"error": "denied", "cause": calls.PasswordNeeded.cause, "message": text}
                is_peer = kind == HELLO
                self._transport.write(
                    hello.encode_refusal(text) if is_peer else calls.encode(refusal)
                )
                raise PasswordError("it has given no password")
            nonce = os.urandom(_NONCE)
            self._transport.write(frame(_PROOF, nonce))
            _, proof = await self._frame()
            if not hmac.compare_digest(proof, password.proof(b"D", theirs + nonce, listener)):
                self._transport.write(hello.encode_refusal("wrong password"))
                raise PasswordError("it has given a wrong password")
            self._transport.write(frame(_PROOF, password.proof(b"L", theirs + nonce, listener)))

    async def _answer(self, listener: NodeId) -> bytes:
        kind, body = await self._frame()
        if kind != _PROOF:
            raise _differs(listener)
        return body

    async def _frame(self) -> tuple[int, bytes]:
        """Return the next frame. The other end then waits for an answer, so nothing follows it."""
        while True:
            try:
                for kind, body in FrameReader(hello.LIMIT).feed(bytes(self._received)):
                    self._received.clear()
                    return kind, bytes(body)
            except FrameError as error:
                raise PasswordError(f"it has sent {error}") from None
            if self._transport.is_closing():
                raise PasswordError("the connection has ended before the password was compared")
            self._changed.clear()
            try:
                await asyncio.wait_for(self._changed.wait(), self._deadline - monotonic())
            except TimeoutError:
                raise PasswordError(f"no password was compared within {_SECONDS:g} s") from None

    @contextmanager
    def _passing_on(self, then: asyncio.Protocol) -> Iterator[None]:
        try:
            yield
            if self._transport.is_closing():
                raise ConnectionResetError("the connection has ended")
        except BaseException:
            self._transport.close()
            raise
        self._transport.set_protocol(then)
        then.connection_made(self._transport)
        if self._received and not self._transport.is_closing():
            then.data_received(bytes(self._received))


def _differs(listener: NodeId) -> OtherPassword:
    return OtherPassword(f"{listener} has another password; {_ADVICE}")
