"""What can be wrong with a local cluster."""

from collections.abc import Iterable

from accordant_common.errors import AccordantError


class ClusterFailure(AccordantError):
    """A cluster cannot be started, or a node of it has died; the message says which and why."""


class Unanswered(ClusterFailure):
    """Nobody has said what came of an order: it may still be done."""


class Violated(ClusterFailure):
    """A simulated node has done what the model does not, or a property fails; it says which."""


def groups_of(groups: Iterable[Iterable[str]]) -> list[list[str]]:
    """Return the groups of a partition as lists; `ClusterFailure` if one is a name alone."""
    found = []
    for group in groups:
        if isinstance(group, str):
            raise ClusterFailure(f"a group is a list of nodes: [{group!r}], not {group!r}")
        found.append(list(group))
    return found


def unknown_node(name: str, members: Iterable[str]) -> ClusterFailure:
    """Return the failure that no node of the cluster has a name."""
    return ClusterFailure(f"no node is called `{name}`; there are: {', '.join(members)}")
