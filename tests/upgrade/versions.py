"""Specs for the tests of composition, and edits that make new versions of them."""

from accordant.frontend import Compiled
from accordant.upgrade import Composed, Mode, compose

from tests.compiling import compile_text

ELECTION = """\
protocol Election
quorum Enough of Voter: size >= total
fact meet: forall p, q: Enough: exists v: Voter: v in p and v in q
request Stand
output Elected
message Ask
message Vote
role Voter:
    durable voted: option Candidate
    on Ask from c when voted is none:
        voted := some c
        reply Vote
role Candidate:
    votes: set Voter
    on request Stand: broadcast Ask to Voter
    on Vote from v:
        votes += v
        if votes includes Enough: output Elected
safety one: forall a, b: Candidate: output Elected at a and output Elected at b implies a = b
invariant kept: forall v: Voter, c: Candidate: sent Vote from v to c implies v.voted = some c
invariant counted: forall v: Voter, c: Candidate: v in c.votes implies sent Vote from v to c
invariant backed: forall c: Candidate: output Elected at c implies
    exists q: Enough: forall v: Voter: v in q implies sent Vote from v to c
"""

RENAMED = ELECTION.replace("voted", "choice").replace("size >= total", "2 * size > total")
MIGRATED = RENAMED.replace("    on Ask", "    on upgrade: choice := old(voted)\n    on Ask")
REVERSIBLE = MIGRATED.replace("    on Ask", "    on rollback: voted := old(choice)\n    on Ask")

JOBS = """\
protocol Jobs
opaque Key
counter Seq
enum Level: Low, High
record Job(key: Key, level: Level)
union Reply: Took(job: Job), Busy
request Add(job: Job)
output Finished(key: Key)
message Work(seq: Seq, job: Job)
message Result(reply: Reply, from_: Worker)
message Tick(jobs: set Job) fifo
ask willing(key: Key): bool

role Boss single:
    durable seq: Seq
    durable open: set Job
    durable log: map Seq to option Job
    durable state
    tries: map Key to bool
    timer again(key: Key) after 10 to 20

    function fresh(job: Job): bool = job not in open
    procedure remind(key: Key):
        tries[key] := true
        arm again(key)

    state Idle (initial)
    state Active:
        on timeout again(key):
            broadcast Tick({j in open where j.key = key}) to Worker

    on request Add(job) when fresh(job):
        seq := seq.next
        open += job
        log[seq] := some job
        broadcast Work(seq, job) to Worker
        remind(job.key)
        become Active
    on Result(Took(job), _):
        open -= job
        output Finished(job.key)
    on recover:
        for job in open: arm again(job.key)

role Worker:
    durable done: set Key
    durable best: Level = Low
    seen: set Job
    on Work(_, job) when ask willing(job.key):
        done += job.key
        if job.level = High: best := High
        reply Result(Took(Job(job.key, job.level)), self)
    on Tick(jobs):
        seen += jobs
        reply Result(Busy, self)

safety worked: forall k: Key: output Finished(k) implies exists w: Worker: k in w.done
"""


def edited(text: str, *pairs: str) -> str:
    """Return a text in which each second string replaces the one before it."""
    for old, new in zip(pairs[::2], pairs[1::2], strict=True):
        assert old in text, old
        text = text.replace(old, new)
    return text


def in_worker(lines: str) -> tuple[str, str]:
    """Return the edit that adds lines to the role Worker."""
    return "    seen: set Job\n", f"    seen: set Job\n{lines}\n"


def in_boss(lines: str) -> tuple[str, str]:
    """Return the edit that adds lines to the role Boss."""
    return "    durable seq: Seq\n", f"    durable seq: Seq\n{lines}\n"


EDITS: dict[str, tuple[str, ...]] = {
    "nothing but a variable": in_worker("    durable paused: bool"),
    "a record gains a field": (
        *("level: Level)", "urgent: bool = true, level: Level)"),
        *("Job(job.key, job.level)", "Job(job.key, not job.urgent, job.level)"),
    ),
    "an enum and a union grow": (
        *("Low, High", "Low, Top, High", "Took(job: Job), Busy", "Gone, Took(job: Job), Busy"),
        *("Result(Busy", "Result(Gone"),
        *in_boss("    on rollback:\n        open := {}\n        log := {}"),
    ),
    "a message gains and loses fields": (
        *("Work(seq: Seq, job: Job)", "Work(job: Job, hint: option Key)"),
        *("Work(seq, job)", "Work(job, some job.key)", "Work(_, job)", "Work(job, _)"),
        *(", from_: Worker", "", ", self)", ")", "Took(job), _)", "Took(job))"),
    ),
    "new message, request and output field": (
        *("Finished(key: Key)", "Finished(key: Key, ok: bool = true)"),
        *("ask willing(key: Key)", "message Poke fifo\nrequest Kick\nask willing(key: Key)"),
        *in_boss("    on request Kick: broadcast Poke to Worker"),
        *in_worker("    on Poke: seen := {}"),
    ),
    "a state is renamed": (
        *("Active", "Busy_"),
        *in_boss(
            "    on upgrade:\n        if old(self is Active): become Busy_\n"
            "    on rollback:\n        if old(self is Busy_): become Active"
        ),
    ),
    "a state is no longer durable": ("    durable state\n", ""),
    "a set becomes a map": (
        *("durable done: set Key", "durable done: map Key to bool"),
        *("done += job.key", "done[job.key] := true", "k in w.done", "w.done[k]"),
        *in_worker("    on upgrade:\n        for k in old(done): done[k] := true"),
    ),
    "a member is renamed": (
        *("enum Level: Low, High", "enum Level: Low, High\nenum Rank: Least, Most"),
        *("best: Level = Low", "best: Rank = Least", "best := High", "best := Most"),
        *in_worker(
            "    on upgrade:\n        if old(best) = High: best := Most\n"
            "    on rollback: best := High if old(best) = Most else Low"
        ),
    ),
    "a kept variable is changed": in_boss(
        "    durable spare: bool\n"  # with the same code, the migration would never run
        "    on upgrade: seq := seq.next\n    on rollback: log[seq] := none"
    ),
    "initial values and kinds change": (
        *("best: Level = Low", "best: Level = High", "    seen:", "    durable seen:"),
        *("tries: map Key to bool", "tries: map Key to bool = true"),
    ),
    "a timer changes its fields": (
        *(
            "again(key: Key)",
            "again(key: Key, level: Level)",
            "again(job.key)",
            "again(job.key, Low)",
        ),
        *("arm again(key)", "arm again(key, High)", "timeout again(key)", "timeout again(key, _)"),
    ),
    "start is added and recover removed": (
        "    on recover:\n        for job in open: arm again(job.key)",
        "    on start: seq := seq.next",
    ),
    "clocks are added": ("opaque Key", "clocks drift 1 percent\nopaque Key"),
    "constants are added": (
        *("opaque Key", "const lazy: set Worker default {}\nopaque Key"),
        *("when ask willing", "when self not in lazy and ask willing"),
    ),
}
"""Changes to `JOBS` that are safe in every mode that has a composition."""


def versions(*texts: str) -> list[Compiled]:
    """Return the compiled versions, oldest first."""
    return [compile_text(text, f"v{number}.accord") for number, text in enumerate(texts, 1)]


def composed(mode: Mode, *texts: str) -> Composed:
    """Return the composition of versions, oldest first."""
    *old, new = versions(*texts)
    return compose(old, new, mode)
