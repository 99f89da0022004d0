"""One node of PySyncObj: `python -m benchmarks.kv.pysyncobj_node CLIENTS JOURNAL ADDRESS OTHER...`.

PySyncObj is a library and has no clients, so this is a server around it, as a program would have
one that uses it: SET in RESP, at the port CLIENTS, answered when the library says that the write is
committed. It does as little as it can, in the library's own loop, to take nothing from what is
measured. `LEADER` is answered by 1 or 0.
"""

import socket
import sys
from importlib import import_module
from typing import Any


class _Server:
    """Takes clients' writes; replies are gathered, and sent by `flush`."""

    def __init__(self, node: Any, values: Any, port: int) -> None:
        self.node = node
        self.values = values
        self.connections: dict[int, socket.socket] = {}
        self.replies: dict[int, bytes] = {}
        self.failed: list[tuple[int, str, str]] = []
        self.asked = False
        """Whether anything has come since the last `flush`."""
        self.listener = socket.create_server(("127.0.0.1", port), backlog=100)
        self.listener.setblocking(False)
        node._poller.subscribe(self.listener.fileno(), self.accept, 1)

    def accept(self, listener: int, event: int) -> None:
        connection, _ = self.listener.accept()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.connections[connection.fileno()] = connection
        self.node._poller.subscribe(connection.fileno(), self.read, 1)

    def read(self, number: int, event: int) -> None:
        data = self.connections[number].recv(1 << 20)
        if not data:
            self.node._poller.unsubscribe(number)
            self.connections.pop(number).close()
            self.replies.pop(number, None)
        elif data == b"LEADER\r\n":
            self.reply(number, b"%d\r\n" % self.node._isLeader())
        else:  # the load waits for replies, so whole commands come: *3 $3 SET $n key $n value
            self.asked = True
            words = data.split(b"\r\n")
            for at in range(0, len(words) - 1, 7):
                self.write(number, words[at + 4].decode(), words[at + 6].decode())

    def write(self, number: int, key: str, value: str) -> None:
        """Write, and write again if that fails: an election discards uncommitted writes."""

        def done(_: object, error: int) -> None:
            if error:
                self.failed.append((number, key, value))
            else:
                self.reply(number, b"+OK\r\n")

        self.values.set(key, value, callback=done)

    def reply(self, number: int, text: bytes) -> None:
        self.replies[number] = self.replies.get(number, b"") + text

    def flush(self) -> None:
        failed, self.failed = self.failed, []
        for write in failed:
            self.write(*write)
        self.asked = False
        replies, self.replies = self.replies, {}
        for number, text in replies.items():
            if number in self.connections:
                self.connections[number].sendall(text)


def main() -> None:
    """Run until the process is killed."""
    pysyncobj: Any = import_module("pysyncobj")  # it has no types
    batteries: Any = import_module("pysyncobj.batteries")
    clients, journal, address, *others = sys.argv[1:]
    values = batteries.ReplDict()
    # Entries leave with the next tick; by default it sends some every 100 ms.
    conf = pysyncobj.SyncObjConf(
        journalFile=journal,
        autoTick=False,
        appendEntriesPeriod=0.001,
        dynamicMembershipChange=False,
    )
    node = pysyncobj.SyncObj(address, others, conf=conf, consumers=[values])
    server = _Server(node, values, int(clients))
    while True:
        # What has come is not sent before the next tick, which has nothing to wait for then.
        node.doTick(0.0 if server.asked else 0.0005)
        server.flush()


if __name__ == "__main__":
    main()
