"""A node that is not a member refuses its clients at once, and the leader takes nothing from it."""

from accordant_runtime.replicated.log.batch import Header, pack

from tests.kv.scripted import Case, run

REFUSED = b"-CLUSTERDOWN this node is not a member of the cluster; nothing was executed\r\n"


def test_a_node_that_is_not_a_member_refuses() -> None:
    async def body(case: Case) -> None:
        case.node.code.voters, case.node.code.learners = {"s2", "s3"}, set()
        await case.send("SET", "a", "1")
        await case.send("GET", "a")
        await case.until(lambda: case.transport.written == REFUSED * 2)
        assert not case.node.sent
        case.node.code.learners = {"s1"}
        await case.send("SET", "a", "1")
        await case.until(lambda: case.node.sent)
        case.node.code.learners = set()  # it is removed while its write is on the way
        await case.until(lambda: b"-UNCERTAIN" in case.transport.written)

    run(body, "s2", patience=600)


def test_the_leader_ignores_a_removed_node() -> None:
    async def body(case: Case) -> None:
        case.node.code.voters = {"s1", "s2"}
        for node in ("s3", "s2"):
            case.service.received(node, b"S" + pack(Header(node, 9, 4, 4), [[b"DBSIZE"]]))
        (submitted,) = case.node.requests
        assert b"s2" in submitted.command

    run(body, "s1")
