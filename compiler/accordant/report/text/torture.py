"""The report of `torture` as text, up to the check of its traces."""

from collections.abc import Iterator

from accordant.document.runs import Torture

_SHOWN = 5
TIMED_OUT = "the time limit shortened the load; raise --timeout or lower --seconds"


def torture_lines(run: Torture) -> Iterator[str]:
    """Yield what the clients and the nodes have seen."""
    yield f"torture: {run.seconds:g} s, seed {run.seed}, {run.nodes} nodes"
    if run.timed_out:
        yield f"  unknown     {TIMED_OUT}"
    yield f"  faults      {faults(run)}"
    yield f"  operations  {run.operations:,}, {run.unanswered:,} of them without an answer"
    if run.stuck is not None:
        yield f"  stuck       {run.stuck}"
    elif run.workload == "kv" and not run.acknowledged:
        yield "  writes      none acknowledged, so durability was not checked"
    elif run.workload == "kv":
        found = run.acknowledged - len(run.lost)
        yield f"  writes      {run.acknowledged:,} acknowledged, {found:,} read back"
    yield from [f"    lost      {key}: found {there}" for key, there in run.lost.items()][:_SHOWN]
    yield from (f"  died        {death}" for death in run.deaths)
    if run.workload == "kv":
        yield f"  history     {run.history}"
    if run.picture is not None:
        yield f"    picture   {run.picture}"
    yield f"  directory   {run.directory}"


def faults(run: Torture) -> str:
    """Return how many faults of each kind were injected."""
    return ", ".join(f"{name} {count}" for name, count in run.faults.items()) or "none"
