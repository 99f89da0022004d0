"""Each bundled module, driven through a typical run. These also serve as examples."""

import pytest


def drive(module, nodes, name, event, answers):
    """Take a step, then the steps of all messages that follow from it; return the outputs.

    Messages arrive at once and in order. Nothing is stored, and no timer runs.
    """
    events, outputs = [(name, event)], []
    while events:
        name, event = events.pop(0)
        effects = nodes[name].step(event) or []
        if effects and isinstance(effects[0], module.Ask):
            effects = nodes[name].step(event, answers) or []
        for effect in effects:
            if isinstance(effect, module.Send):
                events.append((effect.receiver, module.Delivered(effect.message, name)))
            elif isinstance(effect, module.Tell):
                outputs.append((name, effect.output))
    return outputs


def test_paxos():
    from generated import paxos

    cluster = paxos.Cluster(proposer=("p1",), acceptor=("a1", "a2", "a3"), learner=("l1",))
    nodes = {name: paxos.Acceptor(name, cluster) for name in cluster.acceptor}
    nodes |= {"p1": paxos.Proposer("p1", cluster), "l1": paxos.Learner("l1", cluster)}
    outputs = drive(paxos, nodes, "p1", paxos.Requested(paxos.Propose("tea")), {})
    assert outputs[0] == ("l1", paxos.Decided("tea"))


def test_flexible_paxos():
    from generated import flexible_paxos as flexible

    acceptors = ("a1", "a2", "a3", "a4")
    cluster = flexible.Cluster(proposer=("p1",), acceptor=acceptors, learner=("l1",), q1=3, q2=2)
    nodes = {name: flexible.Acceptor(name, cluster) for name in cluster.acceptor}
    nodes |= {"p1": flexible.Proposer("p1", cluster), "l1": flexible.Learner("l1", cluster)}
    outputs = drive(flexible, nodes, "p1", flexible.Requested(flexible.Propose("tea")), {})
    assert outputs[0] == ("l1", flexible.Decided("tea"))


def test_fast_paxos():
    from generated import fast_paxos as fast

    acceptors = ("a1", "a2", "a3", "a4")
    cluster = fast.Cluster(
        proposer=("p1",), coordinator=("c1",), acceptor=acceptors, learner=("l1",)
    )
    nodes = {name: fast.Acceptor(name, cluster) for name in acceptors}
    nodes |= {"p1": fast.Proposer("p1", cluster), "c1": fast.Coordinator("c1", cluster)}
    nodes["l1"] = fast.Learner("l1", cluster)
    drive(fast, nodes, "c1", fast.Requested(fast.Lead()), {})
    outputs = drive(fast, nodes, "p1", fast.Requested(fast.Propose("tea")), {})
    assert outputs[0] == ("l1", fast.Decided("tea"))


def test_raft():
    from generated import raft

    cluster = raft.Cluster(server=("s1", "s2", "s3"))
    nodes = {name: raft.Server(name, cluster) for name in cluster.server}
    for timer in (raft.ElectionTimer(), raft.StandTimer()):
        drive(raft, nodes, "s1", raft.TimedOut(timer), {})
    drive(raft, nodes, "s1", raft.Requested(raft.Submit("x = 1")), {})
    for timer in (raft.WriteTimer(2), raft.HeartbeatTimer()):
        drive(raft, nodes, "s1", raft.TimedOut(timer), {})
    outputs = [drive(raft, nodes, "s1", raft.TimedOut(raft.ApplyTimer()), {}) for _ in range(2)]
    assert outputs[1] == [("s1", raft.Applied(2, "x = 1"))]


def test_raft_election():
    from generated import raft_election as e

    cluster = e.Cluster(server=("s1", "s2", "s3"))
    nodes = {name: e.Server(name, cluster) for name in cluster.server}
    ((leader, said),) = drive(e, nodes, "s1", e.TimedOut(e.ElectionTimer()), {})
    assert (leader, said.term.number) == ("s1", 1)


def test_multi_paxos():
    from generated import multi_paxos as mp

    cluster = mp.Cluster(proposer=("p1", "p2"), acceptor=("a1", "a2", "a3"), learner=("l1",))
    nodes = {name: mp.Acceptor(name, cluster) for name in cluster.acceptor}
    nodes |= {name: mp.Proposer(name, cluster, noop="nothing") for name in cluster.proposer}
    nodes["l1"] = mp.Learner("l1", cluster)
    drive(mp, nodes, "p1", mp.Requested(mp.Lead()), {})
    outputs = drive(mp, nodes, "p1", mp.Requested(mp.Submit("tea")), {})
    assert outputs[0] == ("l1", mp.Decided(0, "tea"))


def test_viewstamped_replication():
    from generated import viewstamped_replication as v

    cluster = v.Cluster(replica=("r1", "r2", "r3"))
    nodes = {name: v.Replica(name, cluster) for name in cluster.replica}
    for name in nodes:
        drive(v, nodes, name, v.Started(), {})
    outputs = drive(v, nodes, "r1", v.Requested(v.Submit("x")), {})
    assert sorted(outputs) == [(name, v.Executed(0, "x")) for name in nodes]


def test_logless_reconfiguration():
    from generated import logless_reconfiguration as m

    cluster = m.Cluster(node=("n1", "n2", "n3"), founders=frozenset({"n1", "n2"}))
    nodes = {name: m.Node(name, cluster) for name in cluster.node}
    for name in nodes:
        drive(m, nodes, name, m.Started(), {})
    drive(m, nodes, "n1", m.TimedOut(m.ElectionTimer()), {})
    outputs = drive(m, nodes, "n1", m.Requested(m.Add("n3")), {})
    assert outputs[0][1].members == {"n1", "n2", "n3"}


def test_two_phase_commit():
    from generated import two_phase_commit as commit

    cluster = commit.Cluster(coordinator=("c",), participant=("p1", "p2"))
    nodes = {name: commit.Participant(name, cluster) for name in cluster.participant}
    nodes["c"] = commit.Coordinator("c", cluster)
    begin = commit.Requested(commit.Begin("transfer"))
    outputs = drive(commit, nodes, "c", begin, {"can_commit": True})
    assert ("c", commit.Decided("transfer", commit.Decision.COMMIT)) in outputs
    assert ("p1", commit.Finished("transfer", commit.Status.COMMITTED)) in outputs


def test_prepared_commit():
    from accordant_runtime.atomic.protocol import Node, spec

    calls = []

    class Services:
        def prepare(self, site, tx):
            calls.append(f"prepare {site}")
            return True

        def commit(self, tx, sites):
            calls.append("decide")
            return spec.Verdict.COMMIT

        def finish(self, site, tx, commit):
            calls.append(f"commit {site}" if commit else f"roll back {site}")

    writer = Node("Writer", {"Db": Services(), "Log": Services()})
    [begun] = writer.request(spec.Begin(1))
    assert writer.request(spec.End(frozenset("ab"))) == [spec.Ended(begun.tx, True)]
    assert calls == ["prepare a", "prepare b", "decide", "commit a", "commit b"]


@pytest.mark.ci
def test_three_phase_commit():
    from generated import three_phase_commit as t

    cluster = t.Cluster(coordinator=("c",), participant=("p1", "p2"))
    nodes = {"c": t.Coordinator("c", cluster)}
    nodes |= {name: t.Participant(name, cluster) for name in cluster.participant}
    begin = t.Requested(t.Begin("transfer 17"))
    drive(t, nodes, "c", begin, {"can_commit": True})  # everyone votes and is pre-committed
    conclude = t.TimedOut(t.ConcludeTimer("transfer 17"))
    outputs = [(name, type(output)) for name, output in drive(t, nodes, "c", conclude, {})]
    assert outputs == [("c", t.Decided), ("p1", t.Finished), ("p2", t.Finished)]


def test_primary_backup():
    from generated import primary_backup as p

    cluster = p.Cluster(view_service=("v",), server=("s1", "s2"))
    nodes = {"v": p.ViewService("v", cluster)} | {n: p.Server(n, cluster) for n in cluster.server}
    again, silence = p.TimedOut(p.AgainTimer()), p.TimedOut(p.SilenceTimer("s1"))
    for name, event in [("s1", p.Started()), ("s1", again), ("s2", p.Started()), ("s2", again)]:
        drive(p, nodes, name, event, {})  # s1 is the primary, and s2 becomes its backup
    outputs = drive(p, nodes, "s1", p.Requested(p.Store("tea")), {})
    assert [type(output) for _, output in outputs] == [p.Taken, p.Stored]
    drive(p, nodes, "v", silence, {})  # s1 is silent: s2 becomes the primary
    assert drive(p, nodes, "s2", p.Requested(p.Read("q")), {}) == [("s2", p.Answer("q", 1, "tea"))]


def test_linearizable_register():
    from generated import linearizable_register as r

    cluster = r.Cluster(primary=("p",), backup=("b1", "b2"), client=("c1", "c2"))
    roles = {"p": r.Primary, "b": r.Backup, "c": r.Client}
    nodes = {name: roles[name[0]](name, cluster) for name in ("p", "b1", "b2", "c1", "c2")}
    assert drive(r, nodes, "c1", r.Requested(r.Write_("x")), {}) == [("c1", r.Written())]
    assert drive(r, nodes, "c2", r.Requested(r.Read()), {}) == [("c2", r.Found("x"))]


def test_chain_replication():
    from generated import chain_replication as c

    cluster = c.Cluster(master=("m",), replica=("r1", "r2"))
    nodes = {name: c.Replica(name, cluster) for name in cluster.replica} | {
        "m": c.Master("m", cluster)
    }
    again = c.TimedOut(c.AgainTimer())
    steps = [("r1", c.Started()), ("r2", c.Started()), ("r1", again), ("r1", again), ("r2", again)]
    for name, event in steps:  # r1 joins, then r2, which catches up and becomes the tail
        drive(c, nodes, name, event, {})
    outputs = drive(c, nodes, "r1", c.Requested(c.Update("tea")), {})
    assert outputs == [("r1", c.Taken(1, "tea")), ("r2", c.Stored(1))]
    outputs = drive(c, nodes, "r2", c.Requested(c.Read("q1")), {})
    assert outputs == [("r2", c.Latest("q1", 1, "tea"))]


def test_timed_lease():
    from generated import timed_lease as t

    cluster = t.Cluster(server=("s",), client=("c1", "c2"))
    server, client = t.Server("s", cluster), t.Client("c1", cluster)
    client.step(t.Requested(t.Acquire()), now=100)
    assert t.Send("c1", t.Grant(100)) in server.step(t.Delivered(t.Claim(100), "c1"), now=7000)
    assert t.Tell(t.Held(2050)) in client.step(t.Delivered(t.Grant(100), "s"), now=130)
    assert not server.step(t.Delivered(t.Claim(40), "c2"), now=7500)


def test_reliable_broadcast():
    from generated import reliable_broadcast as r

    cluster = r.Cluster(node=("a", "b", "c", "d"), f=1)
    nodes = {name: r.Node(name, cluster) for name in cluster.node}
    outputs = drive(r, nodes, "a", r.Requested(r.Broadcast("tea")), {})
    assert dict(outputs) == dict.fromkeys(cluster.node, r.Deliver("a", "tea"))


def test_map_reduce():
    from generated import map_reduce as m

    cluster = m.Cluster(master=("m",), worker=("w1", "w2"))
    master, worker = m.Master("m", cluster), m.Worker("w1", cluster)
    for request in (m.AddSplit("a.txt"), m.AddPartition("a-m"), m.Run()):
        master.step(m.Requested(request))
    worker.step(m.Started())
    assert m.Send("w1", m.Map("a.txt")) in master.step(m.Delivered(m.Idle(), "w1"))
    assert worker.step(m.Delivered(m.Map("a.txt"), "m")) == [m.Ask(m.MapQuestion("a.txt"))]
    assert worker.step(m.Delivered(m.Map("a.txt"), "m"), {"map": "/tmp/a"})


def test_lineage():
    from generated import lineage

    cluster = lineage.Cluster(driver=("d",), worker=("w1", "w2"))
    driver, worker = lineage.Driver("d", cluster), lineage.Worker("w1", cluster)
    for request in (
        lineage.Declare("sum", "part"),
        lineage.Close("part"),
        lineage.Close("sum"),
        lineage.Collect("part"),
    ):
        driver.step(lineage.Requested(request))
    worker.step(lineage.Started())
    life = worker.life
    assert lineage.Send("w1", lineage.Compute("part", life)) in driver.step(
        lineage.Delivered(lineage.Idle(life), "w1")
    )
    worker.step(lineage.Delivered(lineage.Compute("part", life), "d"), {"compute": "1 2 3"})
    assert lineage.Send("d", lineage.Fetched("part", "1 2 3")) in worker.step(
        lineage.Delivered(lineage.Fetch("part"), "d")
    )


def test_shard_transfer():
    from generated import shard_transfer as s

    cluster = s.Cluster(node=("n1", "n2"))
    one, two = s.Node("n1", cluster), s.Node("n2", cluster)
    assert s.Tell(s.Stored("k", 7)) in one.step(s.Requested(s.Put("k", 7)))
    effects = one.step(s.Requested(s.Move("k", "n2")))
    assert one.step(s.Requested(s.Get("k"))) == [s.Tell(s.Elsewhere("k", "n2"))]
    transfer = next(e.message for e in effects if isinstance(e, s.Send))
    two.step(s.Delivered(transfer, "n1"))
    assert two.step(s.Requested(s.Get("k"))) == [s.Tell(s.Found("k", 7))]


def test_consistent_hashing():
    from generated import consistent_hashing as c

    cluster = c.Cluster(directory=("d",), router=("r",))
    directory, router = c.Directory("d", cluster), c.Router("r", cluster)
    for point in (c.Point(10), c.Point(20)):
        directory.step(c.Requested(c.Join(point)))
    router.step(c.Started())
    for view in (0, 1):
        (answer,) = directory.step(c.Delivered(c.AskChange(view), "r"))
        router.step(c.Delivered(answer.message, "d"))
    (found,) = router.step(c.Requested(c.Find(c.Point(15))))
    assert found == c.Tell(c.Found(2, c.Point(15), c.Point(20)))


def test_causal_broadcast():
    from generated import causal_broadcast as c

    cluster = c.Cluster(node=("n1", "n2", "n3"))
    one, two, three = (c.Node(name, cluster) for name in cluster.node)
    question = one.step(c.Requested(c.Broadcast("tea?")))[1].message
    two.step(c.Delivered(question, "n1"))
    answer = two.step(c.Requested(c.Broadcast("yes")))[1].message
    assert three.step(c.Delivered(answer, "n2")) is None  # too early
    three.step(c.Delivered(question, "n1"))
    assert c.Tell(c.Deliver("n2", 1, "yes")) in three.step(c.Delivered(answer, "n2"))


def test_vector_clocks():
    from generated import vector_clocks as v

    cluster = v.Cluster(node=("n1", "n2"))
    one, two = (v.Node(name, cluster) for name in cluster.node)
    first, second = (
        one.step(v.Requested(v.Broadcast(word)))[-1].message for word in ("tea", "cake")
    )
    assert second.update.stamp == {"n1": 1}
    assert two.step(v.Delivered(second, "n1")) is None  # too early
    assert v.Tell(v.Deliver("n1", 0, "tea")) in two.step(v.Delivered(first, "n1"))


def test_money_transfer():
    from generated import money_transfer as m

    cluster = m.Cluster(branch=("b1", "b2"))
    nodes = {name: m.Branch(name, cluster) for name in cluster.branch}
    drive(m, nodes, "b1", m.Requested(m.Deposit(100)), {})
    outputs = drive(m, nodes, "b1", m.Requested(m.Transfer("b2", 30)), {})
    assert outputs == [("b1", m.Balance(70)), ("b2", m.Balance(30))]
    assert drive(m, nodes, "b2", m.Delivered(m.Paid(30), "b1"), {}) == []  # a duplicate


def test_pn_counter():
    from generated import pn_counter as p

    cluster = p.Cluster(replica=("r1", "r2"))
    nodes = {name: p.Replica(name, cluster) for name in cluster.replica}
    drive(p, nodes, "r1", p.Requested(p.Add(5)), {})
    outputs = drive(p, nodes, "r2", p.Requested(p.Add(-7)), {})
    assert outputs == [("r2", p.Value(-2)), ("r1", p.Value(-2))]


def test_safra():
    from generated import safra as s

    cluster = s.Cluster(detector=("d",), worker=("w1", "w2"))
    nodes = {name: s.Worker(name, cluster) for name in cluster.worker} | {
        "d": s.Detector("d", cluster)
    }
    for name in cluster.worker:
        drive(s, nodes, name, s.Requested(s.Finish()), {})
    drive(s, nodes, "d", s.TimedOut(s.PauseTimer()), {})
    drive(s, nodes, "w1", s.TimedOut(s.ForwardTimer()), {})
    assert drive(s, nodes, "w2", s.TimedOut(s.ForwardTimer()), {}) == [("d", s.Terminated())]
