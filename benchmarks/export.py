"""Whether TLC counts the same states in an exported spec as `explore --no-symmetry`.

    python -m benchmarks.export tla2tools.jar [SPEC[:NAME=N,…] …]

By default it takes one small instance of each bundled spec. TLC also checks the invariants. The
exit code is 1 if a count or a verdict differs.
"""

import argparse
import sys
import tempfile
from pathlib import Path

import accordant
from accordant import library
from accordant.options.kinds import sizes_of
from accordant.pipeline.export import to_tla, write

from benchmarks.rivals.tools import run_tlc

INSTANCES = {
    "bank_transfer": "Teller=1,Account=1,Id=1,Call=1,int=0",
    "bucket_log": "Writer=1,Collector=1,Value=1,Session=1,Call=1,Seq=1",
    "causal_broadcast": "Node=2,Value=1,Number=2",
    "chain_replication": "Replica=2,Value=1,Question=1,Index=2,View=2",
    "consistent_hashing": "Router=2,Point=2,View=3",
    "fast_paxos": "Proposer=1,Coordinator=1,Acceptor=2,Learner=1,Value=2,Ballot=2",
    "flexible_paxos": "Proposer=1,Acceptor=2,Learner=1,Value=2,Ballot=3",
    "lineage": "Worker=1,Partition=2,Data=1,Life=2",
    "linearizable_register": "Backup=1,Client=1,Value=1,Version=3,Number=3,operations=2",
    "logless_reconfiguration": "Node=2,Term=2,Version=2",
    "maelstrom/broadcast": "Node=2,Item=1",
    "maelstrom/g_counter": "Node=2,int=1",
    "maelstrom/g_set": "Node=2,Element=1",
    "maelstrom/pn_counter": "Node=2,int=1",
    "map_reduce": "Worker=2,Split=1,Partition=1,Data=1,File=2",
    "money_transfer": "Branch=2,int=1",
    "multi_paxos": "Proposer=1,Acceptor=2,Learner=1,Command=1,Slot=2,Ballot=2",
    "paxos": "Proposer=2,Acceptor=2,Learner=1,Value=1,Ballot=3",
    "pn_counter": "Replica=2,int=1",
    "primary_backup": "Server=2,Value=1,Query=1,View=2,Number=2",
    "raft": "Server=1,Command=1,Query=1,State=1,Term=2,Index=2,Round=1",
    "raft_election": "Server=2,Term=3",
    "reliable_broadcast": "Node=1,Value=2",
    "safra": "Worker=1,int=1,link=1",
    "shard_transfer": "Node=2,Key=1,Value=1,Epoch=3",
    "table_commit": "Writer=2,File=2,Call=1,Version=2",
    "three_phase_commit": "Participant=2,Transaction=1,View=1",
    "timed_lease": "",
    "tutorial/textbook_raft": "Server=2,Command=1,Term=2,Index=2",
    "two_phase_commit": "Participant=2,Transaction=1",
    "vector_clocks": "Node=2,Value=1,int=1,list=1",
    "viewstamped_replication": "Replica=2,Command=1,View=2,int=1,list=1",
}
"""An instance of each bundled spec that TLC finishes in seconds."""

JAVA = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx1g", "-Xss16m")


def compare(jar: Path, name: str, size: str, seconds: float) -> bool:
    """Print the results of both checkers on an instance; return whether they agree."""
    try:
        exported = to_tla(accordant.compile_file(library.spec(name)), sizes_of("size", size))
    except accordant.UsageError as error:
        if "cannot export" not in str(error):
            raise
        print(f"{name:26}refused: {str(error).rpartition('TLA+: ')[2]}", flush=True)
        return True
    result = accordant.explore(name, size=exported.sizes, symmetry=False, time=seconds)
    states = sum(instance.states for instance in result.instances)
    ours = {"done": states, "broken": "violated"}.get(result.data["ending"], "unfinished")
    with tempfile.TemporaryDirectory() as directory:
        module = write(exported.files, Path(directory))[0]
        theirs = run_tlc(jar, module, java=JAVA, seconds=seconds)
    verdict = "same" if ours == theirs else "DIFFERENT"
    print(f"{name:26}{ours:>9} {theirs:>9}  {verdict}  {exported.size}", flush=True)
    return ours == theirs


def main() -> int:
    """Print a line for each spec: the states by `explore`, those by TLC, and the instance."""
    bundled = {path.stem for path in (library.ROOT / "specs").glob("*.accord")}
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("jar", type=Path)
    parser.add_argument("specs", nargs="*", default=sorted(bundled | {*INSTANCES}))
    parser.add_argument("--timeout", type=float, default=300.0, help="seconds for each checker")
    options = parser.parse_args()
    agreed = [
        compare(options.jar, name, size or INSTANCES.get(name, ""), options.timeout)
        for name, _, size in (spec.partition(":") for spec in options.specs)
    ]
    return int(not all(agreed))


if __name__ == "__main__":
    sys.exit(main())
