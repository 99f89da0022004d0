"""The names of the instances of a service that has groups, such as `service Store by Group`.

The compiler keys each variable of such a service by the group, and makes the group the first
argument of each operation. An operation touches only the rows of its own group. So each group can
run as an ordinary service with the same code, which gets the calls with its own first argument.

A *label* names what runs at one URL: `Directory` for a plain service, and `Store.a` for a group.
"""

import enum
import re
from collections.abc import Iterable, Mapping
from typing import Final

from accordant_runtime.calls import Call, Calls, Site, misnamed_service
from accordant_runtime.contract import Module, optional_table
from accordant_runtime.types import EnumShape, Types

_GROUP_NAME: Final = re.compile(r"\w[\w-]{0,62}")
NAME_RULE: Final = "a group's name is a string of at most 63 letters, digits, `_` and `-`"


def grouped_services(module: Module) -> Mapping[str, str]:
    """Return the services that have groups, each with the name of the groups' type."""
    return optional_table(module, "GROUPS") or {}


def group_label(service: str, group: object) -> str | None:
    """Return the label for a value of the groups' type; None if no group can have that name.

    Different values never share a label. That is why the number 1 has none, beside the string "1".
    """
    name = group.value if isinstance(group, enum.Enum) else group
    return f"{service}.{name}" if isinstance(name, str) and _GROUP_NAME.fullmatch(name) else None


def call_label(module: Module, call: Call) -> str | None:
    """Return the label of the instance that a call is for; None if there can be none."""
    service = call.site.service
    if service in grouped_services(module):
        return group_label(service, call.arguments[0])
    return service


def service_of(label: str) -> str:
    """Return the service that a label belongs to."""
    return label.partition(".")[0]


def group_of(label: str) -> str | None:
    """Return the name of the group in a label, if it has one."""
    return label.partition(".")[2] or None


def is_label(text: object) -> bool:
    """Whether something has the form of a label. If so, it is no URL, and is safe to show."""
    if not isinstance(text, str):
        return False
    service, dot, group = text.partition(".")
    return service.isidentifier() and (not dot or _GROUP_NAME.fullmatch(group) is not None)


def enum_groups(module: Module, service: str) -> list[str] | None:
    """Return the names of all groups of a service, if their type is an enum."""
    for site in Calls(module).uses:
        if site.service == service:
            first = 1 + site.keys if isinstance(site, Site) else 0
            shape = Types(module).of_class(site.runs).parts[first]
            return [one.value for one in shape.enum] if isinstance(shape, EnumShape) else None
    return None


def by_label(places: Mapping[str, object], grouped: Iterable[str]) -> dict[str, object]:
    """Turn `{"Store": {"a": url}}` into `{"Store.a": url}`. Raises `ValueError`."""
    flat = dict(places)
    for service in grouped:
        groups = places.get(service)
        if not isinstance(groups, Mapping):
            continue
        del flat[service]
        for group, place in groups.items():
            label = group_label(service, group)
            if label is None:  # it is not shown, since it may be a URL with a password
                raise ValueError(f"{service}: {NAME_RULE}")
            if label in flat:
                raise ValueError(f"{label} is given twice")
            flat[label] = place
    return flat


def wrong_label(module: Module, labels: Iterable[object]) -> str | None:
    """Return what is wrong with the first label that names no instance of a service, if any."""
    for label in labels:
        if not isinstance(label, str) or not is_label(label):
            return misnamed_service(module, [label])
        service = service_of(label)
        if problem := misnamed_service(module, [service]) or _wrong_group(module, label):
            return problem
    return None


def _wrong_group(module: Module, label: str) -> str | None:
    service = service_of(label)
    group = group_of(label)
    if service not in grouped_services(module):
        return group and f"{service} has no groups, so it takes one URL; leave out `{group}`"
    members = enum_groups(module, service)
    if group is None:
        example = members[0] if members else "a"
        return (
            f"{service} has groups, and each needs its own URL: `--service {service}.{example}="
            f'URL`, `services={{"{service}": {{"{example}": URL}}}}`, or `{example} = "URL"` '
            f"under [services.{service}] in the cluster file"
        )
    if members is not None and group not in members:
        return f"{service} has no group `{group}`; there are: {', '.join(members)}"
    return None
