"""The page of limits. The table here names each constant, and the code supplies its value."""

from collections.abc import Iterator
from dataclasses import dataclass
from pkgutil import resolve_name

from docs.tooling.reference.markdown import table


@dataclass(frozen=True)
class _Limit:
    subject: str
    constant: str
    in_bytes: bool = False

    @property
    def value(self) -> str:
        number: int = resolve_name(self.constant)
        if not self.in_bytes:
            return f"{number:,}"
        for unit, size in (("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
            if number % size == 0:
                return f"{number // size:,} {unit}"
        return f"{number:,} bytes"


@dataclass(frozen=True)
class _Section:
    title: str
    introduction: str
    limits: tuple[_Limit, ...]


_GREATEST = "accordant.modelcheck.instances.enumeration.GREATEST"
_SECTIONS = (
    _Section(
        "Specs",
        "A spec beyond one of these limits gets an error that says what to change. In a formula, "
        "each conditional write to a variable is nested in the next. The code after an early "
        "`return` is nested in the generated module, where Python allows about 90 levels.",
        (
            _Limit("levels of nesting in the text", "accordant.syntax.depth.DEEPEST"),
            _Limit(
                "levels of nesting, with functions and definitions expanded",
                "accordant.typecheck.names.nesting.DEEPEST",
            ),
            _Limit(
                "statements and `case`s of one handler, procedure or operation",
                "accordant.typecheck.rules.lengths.MOST_STATEMENTS",
            ),
            _Limit(
                "fields that its assignments copy; `r.f := x` copies all fields of `r`",
                "accordant.typecheck.rules.lengths.MOST_COPIES",
            ),
            _Limit("levels of nested loops", "accordant.typecheck.code.loops.DEEPEST"),
            _Limit(
                "statements of one async handler or operation, after the compiler has split it at "
                "each `await`",
                "accordant.typecheck.tasks.segments.LARGEST",
            ),
            _Limit(
                "`await`s of one async handler", "accordant.typecheck.tasks.segments.MOST_SITES"
            ),
            _Limit(
                "statements in a `for` loop that awaits for some elements and skips others; the "
                "code after an `if` counts once for each branch that reaches it",
                "accordant.typecheck.code.skipped_passes.LARGEST",
            ),
            _Limit(
                "nodes of the syntax tree to which one call expands",
                "accordant.typecheck.values.calls.LARGEST",
            ),
            _Limit(
                "subterms of one formula in the model", "accordant.lower.actions.limits.LARGEST"
            ),
            _Limit(
                "levels of nesting of one formula in the model",
                "accordant.lower.actions.limits.DEEPEST",
            ),
            _Limit(
                "files in a chain of imports", "accordant.typecheck.names.imports._LONGEST_CHAIN"
            ),
        ),
    ),
    _Section(
        "Commands",
        "",
        (
            _Limit("errors that are shown for one file", "accordant.command.main.MOST_ERRORS"),
            _Limit(
                "megabytes of a generated module",
                "accordant.pipeline.files.module_source.MOST_MEGABYTES",
            ),
            _Limit(
                "megabytes of the cache, unless `ACCORDANT_CACHE_MB` is set",
                "accordant.cache.store.DEFAULT_MEGABYTES",
            ),
            _Limit(
                "states per instance for liveness, unless `--liveness-states` is given",
                "accordant.modelcheck.LIVENESS_STATES",
            ),
            _Limit(
                "state variables of an instance in bounded model checking",
                "accordant.modelcheck.circuits.transition.MOST_VARIABLES",
            ),
            _Limit(
                "operations of an instance when linearizability is model checked",
                "accordant.modelcheck.instances.slots.MOST_OPERATIONS",
            ),
            _Limit(
                "operations of a history in the random search for linearizability",
                "accordant.modelcheck.linearizability.long_histories.LONGEST",
            ),
            _Limit(
                "value of a counter in a log that `check-trace` reads",
                "accordant.conformance.logs.nodes.LARGEST_COUNTER",
            ),
        ),
    ),
    _Section(
        "Finite instances",
        "[Model checking](specs/model-checking.md) works on an *instance* of a spec, which has "
        "fixed numbers of nodes and values. If you do not give a size with `--size`, `explore` "
        "increases it up to the limit below. The rows after `Call` are other limits of model "
        "checking.",
        (
            _Limit("nodes of a role", f"{_GREATEST}.role"),
            _Limit("values of an opaque type", f"{_GREATEST}.opaque"),
            _Limit("values of an ordered type", f"{_GREATEST}.ordered"),
            _Limit(
                "values of a type that one statement creates with `fresh`", f"{_GREATEST}.fresh"
            ),
            _Limit(
                "`int`: integers that are tried on each side of zero, of each number in the spec, "
                "and of each parameter",
                f"{_GREATEST}.integer",
            ),
            _Limit("`list`: elements of a list", f"{_GREATEST}.length"),
            _Limit("`link`: messages in flight on a link", f"{_GREATEST}.link"),
            _Limit(
                "`tick`: different instants whose clock readings one state can store",
                f"{_GREATEST}.ticks",
            ),
            _Limit("`Call`: equal calls that can still take effect late", f"{_GREATEST}.call"),
            _Limit(
                "combinations of values that are tried for the constants",
                "accordant.modelcheck.instances.initial_states._CONSTANTS",
            ),
            _Limit(
                "combinations of values that are tried for the constants, if a top-level `const` "
                "is chosen at deployment, at most 20,000 combinations exist, and no constant "
                "chosen at deployment contains an `int`, a list or a nested collection",
                "accordant.modelcheck.instances.shared_constants.CLASSES",
            ),
            _Limit(
                "values of a setting that make the code behave differently; beyond this, only "
                "some are tried",
                "accordant.finite.reference.settings.KINDS",
            ),
            _Limit(
                "values in the range of a setting; beyond this, only some are tried",
                "accordant.finite.reference.settings.WIDEST",
            ),
            _Limit(
                "combinations of values for the integer inputs of one step; beyond this, only some "
                "values of a setting are tried",
                "accordant.finite.reference.settings._COMBINATIONS",
            ),
            _Limit("sets of one type that messages can carry", "accordant.finite.unbounded.SETS"),
            _Limit(
                "states of a larger instance that are searched for a livelock",
                "accordant.modelcheck.liveness.graphs.labelled.STAGE",
            ),
            _Limit(
                "messages in flight on a link in the command `step`",
                "accordant.modelcheck.explore.interactive._LINK",
            ),
            _Limit(
                "steps that `step` offers for a handler whose input has a list, map or union",
                "accordant.modelcheck.explore.interactive._OFFERS",
            ),
            _Limit(
                "the magnitude of an integer in the fast search in C; beyond this, the search "
                "runs in Python",
                "accordant.native.integers._LIMIT",
            ),
            _Limit(
                "values of a list or map type in the fast search in C; beyond this, the search "
                "runs in Python",
                "accordant.native.source._RANGE",
            ),
        ),
    ),
    _Section(
        "Nodes",
        "[The node](runtime/node.md) says what happens to a request or message beyond its limit.",
        (
            _Limit(
                "a message, unless `message_limit` in `HostOptions` is set",
                "accordant_runtime.wire.fragments.DEFAULT_MESSAGE_LIMIT",
                in_bytes=True,
            ),
            _Limit(
                "a request; the limit is half of `message_limit`",
                "accordant_runtime.host.clients.requests.LARGEST",
                in_bytes=True,
            ),
            _Limit(
                "a frame on the network; a larger message travels in chunks",
                "accordant_runtime.wire.frames.DEFAULT_LIMIT",
                in_bytes=True,
            ),
            _Limit(
                "advisory locks on keys and values in a transaction that calls operations; further "
                "locks are [rows](runtime/operations.md#locks)",
                "accordant_runtime.services.mapping.locking.advisory.LIMIT",
            ),
            _Limit("values in a message", "accordant_runtime.wire.value_count.MOST_VALUES"),
            _Limit(
                "values in a message whose type holds a list or map",
                "accordant_runtime.wire.value_count.MOST_LIST_VALUES",
            ),
            _Limit("values in a request", "accordant_runtime.wire.messages._MOST_OWN"),
            _Limit(
                "bits of an integer in a request, an answer or a constant",
                "accordant_runtime.integers.INPUT_BITS",
            ),
            _Limit("bits of an integer in a message", "accordant_runtime.integers.MESSAGE_BITS"),
            _Limit(
                "levels of nesting in an opaque value that is sent as a plain tuple; a deeper "
                "tuple is sent as a payload, to which the next row applies",
                "accordant_runtime.wire.values._DEEPEST",
            ),
            _Limit(
                "levels of nesting in a payload, such as a dict that you pass as an opaque value",
                "accordant_runtime.payloads.DEEPEST",
            ),
            _Limit(
                "connections whose handshake is pending",
                "accordant_runtime.host.network.peers.MOST_STRANGERS",
            ),
        ),
    ),
    _Section(
        "Clients",
        "These apply to [clients of a deployed node](../protocols/embedding.md).",
        (
            _Limit(
                "a frame of the client protocol",
                "accordant_runtime.wire.calls.LIMIT",
                in_bytes=True,
            ),
            _Limit(
                "connections of clients to one node",
                "accordant_runtime.host.clients.sessions.MOST_SESSIONS",
            ),
            _Limit(
                "unfinished operations of one connection",
                "accordant_runtime.host.clients.sessions.MOST_OPERATIONS",
            ),
            _Limit(
                "data that a client may leave unread before it is disconnected",
                "accordant_runtime.host.clients.sessions.MOST_UNSENT",
                in_bytes=True,
            ),
            _Limit(
                "outputs that an iterator may leave unread before it misses some",
                "accordant_runtime.embedding.client.MOST_UNREAD",
            ),
            _Limit(
                "the arguments of a call to a replicated class",
                "accordant_runtime.replicated.proxy.LARGEST_ARGUMENTS",
                in_bytes=True,
            ),
        ),
    ),
    _Section(
        "The key-value store",
        "[The key-value store](../products/kv.md) explains the work budget, which limits expensive "
        "commands.",
        (
            _Limit("a value", "accordant_runtime.kv.keyspace.LONGEST_VALUE", in_bytes=True),
            _Limit(
                "a transaction", "accordant_runtime.kv.session.LONGEST_TRANSACTION", in_bytes=True
            ),
            _Limit(
                "a pattern for `KEYS`, `SCAN` or `CONFIG GET`",
                "accordant_runtime.kv.pattern.LONGEST_PATTERN",
                in_bytes=True,
            ),
            _Limit(
                "the replies to one transaction or pipeline",
                "accordant_runtime.kv.replies.LARGEST_REPLY",
                in_bytes=True,
            ),
            _Limit(
                "the replies to one log entry, which may hold writes of many clients",
                "accordant_runtime.kv.replies.LARGEST_RESULTS",
                in_bytes=True,
            ),
            _Limit(
                "units of the work budget for matching and copying",
                "accordant_runtime.kv.keyspace.MOST_EFFORT",
            ),
            _Limit("keys that one client watches", "accordant_runtime.kv.session.MOST_WATCHED"),
            _Limit("databases", "accordant_runtime.kv.keyspace.DATABASES"),
        ),
    ),
    _Section(
        "The sharded store",
        "[The sharded store](../products/sharding.md#limits) has the limits of scale.",
        (
            _Limit(
                "a value as JSON", "accordant_runtime.sharded.values.LARGEST_VALUE", in_bytes=True
            ),
            _Limit("levels of nesting in a value", "accordant_runtime.sharded.values.DEEPEST"),
            _Limit("digits of an integer", "accordant_runtime.sharded.values.MOST_DIGITS"),
            _Limit("slots", "accordant_runtime.sharded.layout.MOST_SLOTS"),
        ),
    ),
    _Section(
        "MapReduce",
        "[MapReduce](../products/mapreduce.md#inputs) refuses an input beyond one of these "
        "by name.",
        (
            _Limit(
                "the content of a compressed file",
                "accordant_runtime.mapreduce.content.LARGEST_UNPACKED",
                in_bytes=True,
            ),
            _Limit(
                "the same with `--split-size`",
                "accordant_runtime.mapreduce.content.LARGEST_UNPACKED_IN_PARTS",
                in_bytes=True,
            ),
            _Limit(
                "the rest of a line beyond the split size",
                "accordant_runtime.mapreduce.lines.LONGEST_LINE",
                in_bytes=True,
            ),
        ),
    ),
)


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Limits"
    yield "[Options](options.md) has the defaults of time limits and of other options."
    for section in _SECTIONS:
        yield f"## {section.title}"
        if section.introduction:
            yield section.introduction
        yield table(("item", "at most"), ((one.subject, one.value) for one in section.limits))
