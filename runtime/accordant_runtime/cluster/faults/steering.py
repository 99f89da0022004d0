"""What a test has chosen for the calls to services: the outcomes of picks, and single faults.

Only what the model allows can be chosen. A `pick` takes one of its candidates, and a call runs at
most once. Each kind of cluster carries that out: simulated_calls.py and steered_calls.py.
"""

import json
from collections.abc import Iterable, Sequence
from typing import Literal

from accordant_runtime.calls import Calls, Site
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.integers import show

type Fault = Literal["drop_call", "drop_answer", "delay_call"]
"""The method of `Driver` that has asked for it."""

type Faults = list[tuple[str, Fault]]
"""The faults that a node's next calls are to meet, each after the name of an operation."""


def name_of(site: Site) -> str:
    """Return what a test calls the operation of a site, such as `Bank.charge`."""
    return f"{site.service}.{site.operation}"


def take_fault(faults: Faults, operation: str) -> Fault | None:
    """Remove and return the fault of the next call of an operation, if there is one."""
    for position, (name, fault) in enumerate(faults):
        if name == operation:
            del faults[position]
            return fault
    return None


def encode_picks(module: Module, operation: str, values: Iterable[object]) -> list[Json]:
    """Return the values for an operation's picks as JSON; `ClusterFailure` if it has no pick."""
    picking = {name_of(site) for site in Calls(module).sites.values() if site.picks}
    if operation not in picking:
        raise ClusterFailure(
            f"`{operation}` is no called operation with a `pick`; there are: {_listed(picking)}"
        )
    try:
        return [*map(Codec(module).encode, values)]
    except CodecError as error:
        raise ClusterFailure(f"{operation} cannot pick this: {error}") from None


def picked_index(codec: Codec, operation: str, wanted: Json, candidates: Sequence[object]) -> int:
    """Return the index of a chosen value among a `pick`'s candidates, or raise `ClusterFailure`."""
    text = json.dumps(wanted)  # so that `true` is not 1
    for index, candidate in enumerate(candidates):
        if json.dumps(codec.encode(candidate)) == text:
            return index
    shown = ", ".join(json.dumps(codec.encode(candidate)) for candidate in candidates[:10])
    more = ", …" if len(candidates) > 10 else ""
    raise ClusterFailure(
        f"{operation} cannot pick {text:.100} here; the spec's candidates are: {shown}{more}"
    )


def check_fault(module: Module, role: str, operation: str, fault: Fault) -> None:
    """Raise `ClusterFailure` unless the calls of a role to an operation can meet a fault."""
    sites = {name_of(site): site for site in Calls(module).sites.values() if site.role == role}
    if operation not in sites:
        raise ClusterFailure(f"{role} does not call {show(operation)}; it calls: {_listed(sites)}")
    if fault == "delay_call" and sites[operation].lands is None:
        raise ClusterFailure(f"{operation} has no effect, so it cannot land late; use `drop_call`")


def check_all_met(node: NodeId, faults: Faults) -> None:
    """Raise `ClusterFailure` for a fault that is left: the test has not tested what it meant to."""
    if faults:
        operation, fault = faults[0]
        raise ClusterFailure(f"{node} has made no call of {operation} after `{fault}`")


def nothing_to_land(node: NodeId, operation: str) -> ClusterFailure:
    """Return the failure of `land_call` without a call."""
    return ClusterFailure(f"no call of {operation} by {node} is delayed; use `delay_call` first")


def _listed(names: Iterable[str]) -> str:
    return ", ".join(sorted(names)) or "none"
