"""Where the services of a local cluster run."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from accordant_runtime.calls import services
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.contract import Module
from accordant_runtime.groups import (
    by_label,
    enum_groups,
    grouped_services,
    service_of,
    wrong_label,
)
from accordant_runtime.host.config import ClusterConfig
from accordant_runtime.services.sql.database_urls import scheme, sqlite_url_in

_RELATIVE: Final = re.compile(r"^(file:|raft:)(?=[^/:])|\?certificate=(?=[^/].*\.pem$)")

_DEFAULT_GROUPS: Final = 3


def urls(module: Module, old: ClusterConfig | None, given: Mapping[str, object]) -> dict[str, str]:
    """Return the URLs for a cluster file, by label: as given, as before, or the default."""
    try:
        given = by_label(given, grouped_services(module))
    except ValueError as error:
        raise ClusterFailure(str(error)) from None
    if problem := wrong_label(module, given):
        raise ClusterFailure(problem)
    before = old.services if old else {}
    found = {label: url for label, url in before.items() if service_of(label) in services(module)}
    for label, url in given.items():
        if not isinstance(url, str):
            raise ClusterFailure(f"{label} needs a URL; for an adapter, python:MODULE:FACTORY")
        found |= absolute({label: url}, Path())
    labels = [label for name in services(module) for label in _default_labels(module, name, found)]
    return {label: f"sqlite:///{module.PROTOCOL}.{label}.db" for label in labels} | found


def _default_labels(module: Module, service: str, named: Mapping[str, str]) -> list[str]:
    """Return what runs without being named. Opaque groups are called like random values: `g0`."""
    type_name = grouped_services(module).get(service)
    if type_name is None:
        return [service]
    groups = enum_groups(module, service)
    if groups is None and service not in map(service_of, named):
        groups = [f"{type_name[0].lower()}{number}" for number in range(_DEFAULT_GROUPS)]
    return [f"{service}.{group}" for group in groups or ()]


def absolute(urls: Mapping[str, str], directory: Path) -> dict[str, str]:
    """Return URLs that mean from anywhere what these mean in `directory`."""
    start = f"{directory.absolute()}/"
    return {name: _starting_from(start, url) for name, url in urls.items()}


def _starting_from(start: str, url: str) -> str:
    if scheme(url) == "sqlite":
        return sqlite_url_in(start, url)
    return _RELATIVE.sub(lambda found: found[0] + start, url)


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
