"""Calls to services and `fresh` values, as every driver sees them, whatever its transport.

An `await` of a call is an output of the caller. The driver turns it into the request `runs` to the
service, and the service's output `returns` into the request `answered` to the caller. If it gives
up, it makes the request `unknown` instead. These requests and outputs are *hidden*: they are the
driver's, and no client or application may make or see them. A driver promises that

- a call runs at most once,
- a call has at most one outcome, and none once its node has crashed or changed its version.

An operation without an effect is proved not to raise only while its task waits. A driver that may
run such a call later must treat an exception from it as a call that never ran.

Only a driver whose steps are checked against the model needs `delayed` and `lands`. If a call is to
run after its task has stopped waiting, it requests `delayed` before that, and `lands` for `runs`.

The table `CALLS` has an entry for each `await` of an operation, with these classes and their
fields:

- `call`: the keys and the arguments.
- `runs`: the caller, the keys and the arguments.
- `returns`: the result, if there is one.
- `answered`: the keys, the arguments and the result.
- `unknown`: the keys and the arguments.

The keys are the values after `by`. `delayed` takes a new `Call`.

The driver answers the questions in the table `FRESH` with unused values, such as UUIDs. It answers
those in `SETTINGS` with the node's values. A timer in `TUNED_TIMERS` is armed with a range that
allows for all values of its setting, and the driver narrows that range.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from accordant_runtime.contract import Message, Module, NodeId, optional_set, optional_table
from accordant_runtime.settings import declared_settings

KINDS: Final = ("runs", "answered", "unknown", "delayed", "lands")
"""The hidden requests of a call site."""

type Values = tuple[object, ...]

type Task = tuple[NodeId, str, Values]
"""A node, the name of an async handler, and the values after `by`. It has one call at a time."""


@dataclass(frozen=True, slots=True)
class Site:
    """An `await` of an operation: an entry of the table `CALLS`, with the classes of its events.

    Its `label` is `S.f`, or `S.f_2` for the role's second one. The task has so many `keys` after
    `by`. `picks` is whether the operation has a `pick`, and `clock` whether it reads `now`.
    `delayed` and `lands` are None if it has no effect.
    """

    role: str
    task: str
    label: str
    keys: int
    picks: bool
    service: str
    operation: str
    call: Any
    runs: Any
    returns: Any
    answered: Any
    unknown: Any
    delayed: Any = None
    lands: Any = None
    clock: bool = True

    def name(self, kind: str) -> str:
        """Return what a step of some kind calls it. A late call no longer has a site."""
        return f"{self.service}.{self.operation}" if kind == "lands" else self.label

    def layout(self, kind: str) -> tuple[tuple[str, ...], int, tuple[str, ...]]:
        """Return what a request has before its keys, how many keys, and what follows arguments."""
        before = {"runs": ("node",), "delayed": ("id", "node"), "lands": ("id",)}.get(kind, ())
        after = self.returns.__match_args__ if kind == "answered" else ()
        return before, 0 if kind == "lands" else self.keys, ("result",) * len(after)


@dataclass(frozen=True, slots=True)
class Public:
    """An operation that other code may call: an entry of the table `PUBLIC_CALLS`.

    The request `runs` has just the arguments. It `changes` something if it has an effect. The
    other fields are those of a `Site`.
    """

    service: str
    operation: str
    changes: bool
    picks: bool
    clock: bool
    runs: Any
    returns: Any


@dataclass(frozen=True, slots=True, eq=False)
class Call:
    """One call. It equals no other, so the object serves as the call's number."""

    site: Site
    caller: NodeId
    keys: Values
    arguments: Values

    @property
    def task(self) -> Task:
        """The task that has made the call."""
        return self.caller, self.site.task, self.keys

    def runs(self) -> Message:
        """Return the request that makes the service run the operation."""
        return self._make(self.site.runs, self.caller, *self.keys)

    def answered(self, returned: Message) -> Message:
        """Return the request that gives the caller what the service has `returned`."""
        request: Message = self.site.answered(*self.keys, *self.arguments, *fields(returned))
        return request

    def unknown(self) -> Message:
        """Return the request that tells the caller that no answer will come."""
        return self._make(self.site.unknown, *self.keys)

    def delayed(self, identity: object) -> Message:
        """Return the request that tells the service's model that the call may land later."""
        return self._make(self.site.delayed, identity, self.caller, *self.keys)

    def lands(self, identity: object) -> Message:
        """Return the request that runs the operation of a call that was delayed."""
        return self._make(self.site.lands, identity)

    def _make(self, class_: Any, *first: object) -> Message:
        request: Message = class_(*first, *self.arguments)
        return request


class Calls:
    """The tables of a module on its calls; all are empty if it makes none.

    `requests` has the site and the kind, such as `runs`, of each hidden request, by its class.
    `returns` are the classes of the services' hidden outputs. `public` has the public operations,
    by the classes of their requests. In a simulation, these arrive like those of clients.
    """

    def __init__(self, module: Module) -> None:
        sites = [Site(**one) for one in (optional_table(module, "CALLS") or {}).values()]
        self.sites: Mapping[type, Site] = {site.call: site for site in sites}
        public = [Public(**one) for one in (optional_table(module, "PUBLIC_CALLS") or {}).values()]
        self.public: Mapping[type, Public] = {one.runs: one for one in public}
        self.uses: tuple[Site | Public, ...] = (*sites, *public)
        self.returns: frozenset[type] = frozenset(one.returns for one in self.uses)
        self.requests: Mapping[type, tuple[Site, str]] = {
            class_: (site, kind)
            for site in sites
            for kind in KINDS
            if (class_ := getattr(site, kind)) is not None
        }

    def made(self, node: NodeId, output: Message) -> Call | None:
        """Return the call that an output of a node makes; None if it is another output."""
        if (site := self.sites.get(type(output))) is None:
            return None
        values = fields(output)
        return Call(site, node, values[: site.keys], values[site.keys :])

    def picks(self, class_: type) -> bool:
        """Whether the requests of a class run an operation that has a `pick`."""
        if class_ in self.public:
            return self.public[class_].picks
        site, kind = self.requests.get(class_, (None, ""))
        return site is not None and site.picks and kind in ("runs", "lands")

    def hides(self, class_: type) -> bool:
        """Whether the requests or outputs of a class are the driver's."""
        return class_ in self.requests or class_ in self.sites or class_ in self.returns


def fields(event: Any) -> Values:
    """Return the fields of a request or output, in their order."""
    return tuple([getattr(event, name) for name in event.__match_args__])


def client_requests(module: Module) -> dict[str, Any]:
    """Return the classes of the requests that clients may make, by their names."""
    hidden = Calls(module).requests
    return {name: class_ for name, class_ in module.REQUESTS.items() if class_ not in hidden}


def services(module: Module) -> Mapping[str, list[str]]:
    """Return the roles that are services, each with the operations that are called."""
    return optional_table(module, "SERVICES") or {}


def misnamed_service(module: Module, names: Iterable[object]) -> str | None:
    """Return what is wrong with the first of some names that is no service's, if any.

    Only an identifier is quoted: anything else may be a URL with a password, or an adapter.
    """
    known = ", ".join(services(module)) or "none"
    for name in names:
        if not (isinstance(name, str) and name.isidentifier()):
            return f"a service's name comes before its URL or adapter; the names are: {known}"
        if name not in services(module):
            return f"no service is called `{name}`; there are: {known}"
    return None


def node_roles(module: Module) -> list[str]:
    """Return the roles that are not services."""
    return [role for role in module.ROLES if role not in services(module)]


def without_roles(module: Module) -> str:
    """Return why a module that has only services runs on no node."""
    return (
        f"{module.PROTOCOL} has no roles, and so no nodes; call its operations with "
        "`accordant_runtime.operations`"
    )


def buckets(module: Module) -> frozenset[str]:
    """Return the services that are declared as a `Bucket`."""
    return optional_set(module, "BUCKETS")


def needing_cluster(module: Module) -> Mapping[str, str] | None:
    """Return the roles that need a cluster file, each with the reason; None if all of them do."""
    return optional_table(module, "NEEDS_CLUSTER")


def draws(module: Module) -> Mapping[str, str]:
    """Return the questions that stand for `fresh T`, each with `T`. The driver answers them."""
    return optional_table(module, "FRESH") or {}


def row_numbers(module: Module, service: str) -> dict[str, list[str]]:
    """Return the `draws` that need only be absent from variables of a service, each with those."""
    return {
        question: [name.partition(".")[2] for name in variables]
        for question, variables in (optional_table(module, "ROW_NUMBERS") or {}).items()
        if variables[0].partition(".")[0] == service
    }


def numbered_types(module: Module) -> dict[str, str]:
    """Return the `draws` that stand for the numbers of new rows, in any service."""
    return {name: draws(module)[name] for name in optional_table(module, "ROW_NUMBERS") or ()}


def application_questions(module: Module) -> list[str]:
    """Return the names of the questions that the application has to answer."""
    of_driver = {*draws(module), *declared_settings(module)}
    return [name for name in module.QUESTIONS if name not in of_driver]
