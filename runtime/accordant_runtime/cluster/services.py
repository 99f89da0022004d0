"""Where the services of a local cluster run."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from accordant_runtime.calls import misnamed_service, services
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.contract import Module
from accordant_runtime.host.config import ClusterConfig

_RELATIVE: Final = re.compile(r"^(sqlite:///|file:|raft:)(?=[^/:])|\?certificate=(?=[^/].*\.pem$)")


def urls(module: Module, old: ClusterConfig | None, given: Mapping[str, str]) -> dict[str, str]:
    """Return the URL of each service for a cluster file: as given, as before, or the default."""
    found = {name: f"sqlite:///{module.PROTOCOL}.{name}.db" for name in services(module)}
    found |= {name: url for name, url in (old.services if old else {}).items() if name in found}
    if problem := misnamed_service(module, given):
        raise ClusterFailure(problem)
    for name, url in given.items():
        if not isinstance(url, str):
            raise ClusterFailure(f"{name} needs a URL; for an adapter, python:MODULE:FACTORY")
    return found | absolute(given, Path())


def absolute(urls: Mapping[str, str], directory: Path) -> dict[str, str]:
    """Return URLs that mean from anywhere what these mean in `directory`."""
    start = f"{directory.absolute()}/"
    return {n: _RELATIVE.sub(lambda found: found[0] + start, url) for n, url in urls.items()}


def refuse(config: ClusterConfig, what: str) -> None:
    """Raise `ClusterFailure` for a cluster with services, since `what` would lack their state."""
    if config.services and what == "a rollback":
        raise ClusterFailure(
            "a local cluster with services cannot be rolled back as a whole. Stop it, run "
            "`accordant node NEW --id ID --cluster DIR/cluster.toml --data DIR/nodes/ID/data "
            "--rollback` for each node, and then `accordant cluster up OLD`"
        )
    if config.services:
        raise ClusterFailure(
            f"{what} would not cover the services ({', '.join(config.services)}). Stop the "
            "cluster, and copy its whole directory, which includes the default SQLite files; copy "
            "a service that runs elsewhere with that system's own tools"
        )
