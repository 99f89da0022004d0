"""The models, each written three times, and their instances."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
SIZES = ("small", "middle", "large")


@dataclass(frozen=True)
class Instance:
    """A model at one size, and its number of states without symmetry reduction.

    `size` is the argument of `accordant explore --size`. The TLA+ and Promela constants are `sets`
    of so many elements, `numbers`, and `values` that are only compared.
    """

    spec: Path
    module: Path
    promela: Path
    invariant: str
    states: int
    size: str
    sets: Mapping[str, int]
    numbers: Mapping[str, int]
    values: tuple[str, ...] = ()


def two_phase(participants: int, states: int) -> Instance:
    """Return an instance of two-phase commit."""
    return Instance(
        HERE.parents[1] / "tests/native/two_phase_tla.accord",
        HERE.parent / "tlc/TwoPhase.tla",
        HERE / "two_phase.pml",
        "Consistent",
        states,
        size=f"RM={participants}",
        sets={"RM": participants},
        numbers={},
    )


def raft(terms: int, commands: int, states: int) -> Instance:
    """Return an instance of Raft with three nodes, terms 0..`terms` and logs of two entries."""
    return Instance(
        HERE / "list_raft.accord",
        HERE.parent / "tlc/ListRaft.tla",
        HERE / "list_raft.pml",
        "Agreement",
        states,
        size=f"Node=3,Command={commands},Term={terms + 1},list=2,int=2",
        sets={"Node": 3, "Command": commands},
        numbers={"MaxTerm": terms, "MaxLen": 2},
        values=("Nobody",),
    )


def paxos(acceptors: int, values: int, states: int) -> Instance:
    """Return an instance of Paxos with two proposers and ballots 0..2."""
    return Instance(
        HERE / "synod.accord",
        HERE.parent / "tlc/Synod.tla",
        HERE / "synod.pml",
        "Agreement",
        states,
        size=f"Proposer=2,Acceptor={acceptors},Value={values},Ballot=3",
        sets={"Proposer": 2, "Acceptor": acceptors, "Value": values},
        numbers={"MaxBallot": 2},
        values=("None",),
    )


MODELS = {
    "two_phase": (two_phase(6, 50_816), two_phase(8, 1_745_408), two_phase(9, 10_340_352)),
    "raft": (raft(2, 2, 127_668), raft(3, 2, 2_911_717), raft(3, 4, 13_594_681)),
    "paxos": (paxos(2, 3, 19_417), paxos(3, 3, 2_234_341), paxos(4, 2, 11_101_233)),
}
"""The instances of each model, in the order of `SIZES`."""
