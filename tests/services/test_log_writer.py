"""A writer of `bucket_log` keeps its new session when the answer to an older write comes late."""

import pytest
from accordant_runtime.membership import make_cluster

from generated import bucket_log as log


def open_at(writer, session, seq):
    fence = log.Fence(session)
    writer.request(log.Open(), {"fresh Session": session})
    writer.request(log.WriterManifestReadAnswered(seq))
    writer.request(log.WriterLogPutIfAbsentAnswered(seq, fence, True))
    writer.request(log.WriterLogGetAnswered(seq, fence))
    effects = writer.request(log.WriterManifestRead2Answered(seq))
    assert effects == [log.Tell(log.Opened(session, seq))]


@pytest.mark.parametrize("place", ["log", "archive"])
def test_a_late_answer_does_not_bring_back_the_old_session(place):
    cluster = make_cluster(log)
    writer = log.Writer(cluster.writer[0], cluster)
    entry = log.Data("old", "a")
    open_at(writer, "old", 0)
    writer.request(log.Append("a"))
    writer.request(log.WriterLogPutIfAbsent2Answered(1, entry, True))
    writer.request(log.WriterLogGet2Answered(1, entry))
    open_at(writer, "new", 2)
    if place == "log":
        effects = writer.request(log.WriterManifestRead3Answered(0))
    else:
        writer.request(log.WriterManifestRead3Answered(2))
        effects = writer.request(log.WriterArchiveGet2Answered(1, entry))
    assert effects == [log.Tell(log.Acked("old", 1, "a"))]
    next_write = log.WriterLogPutIfAbsent2Call(3, log.Data("new", "b"))
    assert writer.request(log.Append("b")) == [log.Tell(next_write)]
