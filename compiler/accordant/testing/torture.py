"""Torture: the key-value cluster under load while everything around it fails.

A run ends with four verdicts. Every acknowledged write of a key that is written once is there. The
history of what clients saw is linearizable. The steps that the nodes have recorded are steps of
the model. No node has died but of what was done to it.

Any other spec is tortured with random requests (`torture_randomly`). The first two verdicts then
give way to another: when the faults have ended, its fifo and reliable messages are delivered. The
check of the traces covers its services: their answers and final state, and every safety property.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import Final, Literal

from accordant_runtime.calls import application_questions
from accordant_runtime.cluster.clients import Load, LoadOptions
from accordant_runtime.cluster.cluster import Cluster, ClusterEvent
from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.faults.nemesis import FAULTS, Nemesis, possible_faults
from accordant_runtime.cluster.plan import cluster_with
from accordant_runtime.cluster.random_load import RandomLoad
from accordant_runtime.cluster.upgrade_data import UpgradeOptions, way_back
from accordant_runtime.constants import draw_constants
from accordant_runtime.contract import Module
from accordant_runtime.history.check import Bounds, Illegal, Linearizable, Verdict, check
from accordant_runtime.history.model import KeyValue
from accordant_runtime.history.operation import Operation, write
from accordant_runtime.history.picture import draw
from accordant_runtime.host.config import ConfigError, constants_by_node, decode_constants
from accordant_runtime.kv.service import LOG_VARIABLE
from accordant_runtime.load import LoadError
from accordant_runtime.load import load as load_module
from accordant_runtime.membership import ClusterError, nodes
from accordant_runtime.shared import shared_constants
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.simulation.workload import RandomApplication
from accordant_runtime.types import by_spec_name

from accordant.conformance import Monitor
from accordant.conformance.recorded import read_recording, trace_files
from accordant.conformance.trace import (
    Conforms,
    Deviates,
    TraceOptions,
    TraceVerdict,
    check_trace,
)
from accordant.model.system import Model

APPLICATION: Final = "accordant_runtime.kv.service:application"
type Outcome = Literal["right", "wrong", "unknown"]
_PROPERTIES_EVERY: Final = 100
"""Steps between evaluations of the properties of a spec that may not be proved."""


@dataclass(frozen=True, slots=True)
class TortureOptions:
    """What is done for how long.

    `seconds` of load; `interval`, `length` and `faults` are those of `Nemesis`. `trace` is whether
    nodes write their steps down. `application` and `store` are what each node runs, and on what;
    others than the right ones are for tests. `bounds` is what deciding the history may cost.
    `log_bytes` is how far the log grows before it is shortened: so little that it happens all the
    time, and nodes that were away are sent states instead of entries. `constants`, `shared` and
    `services` are as for `Cluster`. `upgrade` is a module to upgrade to during the run.
    """

    seconds: float = 60.0
    seed: int = 0
    nodes: int | Mapping[str, int] = 3
    interval: float = 1.0
    length: float = 1.0
    faults: tuple[str, ...] = FAULTS
    load: LoadOptions = field(default_factory=LoadOptions)
    tls: bool = False
    trace: bool = True
    application: str = APPLICATION
    store: str | None = None
    log_bytes: int = 10_000
    bounds: Bounds = field(default_factory=Bounds)
    constants: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    shared: Mapping[str, object] = field(default_factory=dict)
    upgrade: Path | None = None
    services: Mapping[str, str] = field(default_factory=dict, repr=False)


@dataclass(slots=True)
class Result:
    """The result of a run. `wrong` are acknowledged writes that were not found, and what was.

    `seconds` is how long the load lasted, which is less than planned if the run was ended early.
    `trace` is None if there was no model to check it against, `stuck` what kept the cluster from
    answering in the end, `deaths` the accounts of nodes that died by themselves. A run with
    `random` requests has no writes and no history. `nodes` is the size of the cluster.
    `timed_out` is whether the time limit shortened the load.
    """

    seconds: float = 0.0
    operations: int = 0
    unanswered: int = 0
    acknowledged: int = 0
    wrong: Mapping[str, str] = field(default_factory=dict)
    faults: Mapping[str, int] = field(default_factory=dict)
    errors: Mapping[str, int] = field(default_factory=dict)
    history: Verdict | None = None
    trace: TraceVerdict | None = None
    stuck: str | None = None
    deaths: tuple[str, ...] = ()
    history_file: Path | None = None
    picture: Path | None = None
    random: bool = False
    nodes: int = 0
    timed_out: bool = False

    @property
    def outcome(self) -> Outcome:
        """Wrong if anything is, else unknown if anything is, or if no write was acknowledged."""
        if (
            self.wrong
            or self.stuck is not None
            or self.deaths
            or isinstance(self.history, Illegal)
            or isinstance(self.trace, Deviates)
        ):
            return "wrong"
        if self.timed_out:
            return "unknown"
        if self.random:
            validated = isinstance(self.trace, Conforms) and self.trace.steps > 0
            return "right" if validated else "unknown"
        known = self.acknowledged > 0 and isinstance(self.history, Linearizable)
        known = known and isinstance(self.trace, Conforms | None)
        return "right" if known else "unknown"


async def torture(
    module: Path,
    directory: Path,
    options: TortureOptions,
    *,
    ending: asyncio.Event | None = None,
    notice: Callable[[ClusterEvent], None] = lambda _: None,
    advance: Callable[[float], None] = lambda _: None,
) -> tuple[Result, list[Operation]]:
    """Run the cluster, and return what is known without the checks, and the history.

    Whoever sets `ending` has the load and the faults end early; the rest is as ever. `advance` is
    called now and then with how many seconds have gone. Raises `ClusterFailure` if the cluster
    cannot be started or a node cannot be started again.
    """
    ending = ending or asyncio.Event()
    cluster = Cluster(
        module,
        options.nodes,
        data=directory,
        app=options.application,
        tls=options.tls,
        trace=options.trace,
        collect_outputs=False,
        store=options.store,
        environment={LOG_VARIABLE: str(options.log_bytes)},
        log_level="info",
        notice=notice,
        separate_hash_seeds=True,  # replicas must agree whatever order their sets have
        constants=options.constants,
        shared=options.shared,
        services=options.services,
    )
    await cluster.start()
    result = Result(nodes=len(cluster.members))
    try:
        addresses = {node: cluster.clients(node) for node in cluster.members}
        load = Load(addresses, options.seed, options.load, cluster.config.tls)
        await _disturb(cluster, load, options, result, ending, advance)
        try:
            if not cluster.deaths:
                await cluster.connected()
            result.wrong = await load.read_all()
        except TimeoutError:
            result.stuck = await _stuck(cluster, load)
    finally:
        await cluster.stop()
    operations = load.recorder.operations()
    result.operations = len(operations)
    result.unanswered = sum(operation.pending for operation in operations)
    result.acknowledged = len(load.acknowledged)
    result.errors = dict(sorted(load.errors.items()))
    result.deaths = tuple(cluster.deaths)
    result.history_file = directory / "history.jsonl"
    write(result.history_file, operations)
    return result, operations


async def torture_randomly(
    module: Path,
    directory: Path,
    options: TortureOptions,
    *,
    ending: asyncio.Event | None = None,
    notice: Callable[[ClusterEvent], None] = lambda _: None,
    advance: Callable[[float], None] = lambda _: None,
) -> Result:
    """Run a cluster of any module under random requests and faults; otherwise as `torture`.

    Constants that are not given are drawn. Unless `options` names another application than the
    key-value store, there is none, and questions get random answers.
    """
    app = None if options.application == APPLICATION else options.application
    try:
        constants, answers = _draw(load_module(module), options)
    except (LoadError, ClusterError, ConfigError) as error:
        raise ClusterFailure(str(error)) from None
    cluster = Cluster(
        module,
        options.nodes,
        data=directory,
        app=app,
        tls=options.tls,
        trace=options.trace,
        collect_outputs=False,
        answers=answers if app is None else None,
        constants=constants,
        shared=options.shared,
        store=options.store,
        notice=notice,
        separate_hash_seeds=True,
        services=options.services,
    )
    await cluster.start()
    result = Result(random=True, nodes=len(cluster.members))
    try:
        for name in cluster.used_services:
            raise ClusterFailure(
                f"{name} has been used before, so a lost call could not be told from earlier data; "
                "give it an empty database, directory or prefix, and the run a new --data"
            )
        rate, clients = options.load.rate, options.load.clients
        requests = RandomLoad(cluster, options.seed, rate, clients, answers=app is None)
        await _disturb(cluster, requests, options, result, ending or asyncio.Event(), advance)
        try:
            await cluster.connected()
            await cluster.delivered()
        except TimeoutError as error:
            result.stuck = str(error)
        except ClusterFailure, NodeDown:
            if not cluster.deaths:
                raise
    finally:
        await cluster.stop()
    result.operations, result.unanswered = requests.requests, requests.unanswered
    result.deaths = tuple(cluster.deaths)
    return result


def _draw(
    module: Module, options: TortureOptions
) -> tuple[dict[str, dict[str, object]], dict[str, object]]:
    """Return the constants of all nodes, and the first answers."""
    cluster, random = cluster_with(module, options.nodes, options.shared), Random(options.seed)
    roles = nodes(module, cluster)
    given = {
        id: decode_constants(module, roles, id, data, complete=False)
        for id, data in constants_by_node(module, roles, options.constants).items()
    }
    answer = RandomApplication(module, cluster).answer
    answers = {
        name: answer(next(iter(roles)), name, None, random)
        for name in application_questions(module)
    }
    return draw_constants(module, cluster, given, random), answers


def _upgrade_options(
    cluster: Cluster, options: TortureOptions, path: Path
) -> tuple[Module, UpgradeOptions]:
    """Return the next module, and values for its new constants and questions.

    The cluster exists only for the test, so an upgrade without a proof is overridden.
    """
    old = cluster.module
    try:
        new = load_module(path)
        way_back(new, old)
        plain = replace(options, constants={}, shared={})
        constants, answers = _draw(new, plain)
        values = cluster_with(new, options.nodes, {})
    except (LoadError, ClusterError, ConfigError) as error:
        raise ClusterFailure(str(error)) from None
    for id, drawn in constants.items():
        role = cluster.role(id)
        known, named = old.ROLES[role].VARIABLES, by_spec_name(new.ROLES[role], drawn)
        constants[id] = {name: value for name, value in named.items() if name not in known}
    shared = {
        name: getattr(values, constant.field)
        for name, constant in shared_constants(new).items()
        if name not in shared_constants(old) and not constant.optional
    }
    without_application = options.application == APPLICATION
    answers = {n: a for n, a in answers.items() if without_application and n not in old.QUESTIONS}
    return new, UpgradeOptions(constants, shared, answers=answers, unproved=True)


async def _disturb(
    cluster: Cluster,
    load: Load | RandomLoad,
    options: TortureOptions,
    result: Result,
    ending: asyncio.Event,
    advance: Callable[[float], None],
) -> None:
    """Run the load under faults, and undo these in the end."""
    possible, upgrade = set(possible_faults(cluster.module)), None
    if options.upgrade is not None:
        new, given = _upgrade_options(cluster, options, options.upgrade)
        possible, upgrade = (
            (possible | {"members"}) & {*possible_faults(new)},
            (options.upgrade, given),
        )
    if result.random and options.application == APPLICATION:
        possible.remove("full disk")  # only an application looks at the free space
    if result.random:
        possible.discard("members")  # random requests change the configuration themselves
    faults = [fault for fault in options.faults if fault in possible]
    if not faults:
        raise ClusterFailure(
            "none of the faults applies: `clock` needs a spec without clocks, `full disk` an "
            "application, and `members` the key-value store on a Raft that can change them. "
            "Faults of calls need services; with these, those of the network need messages, and "
            "`clock`, `restore` and `new disk` never apply"
        )
    nemesis = Nemesis(
        cluster,
        options.seed,
        interval=options.interval,
        length=options.length,
        faults=faults,
        load=load if isinstance(load, Load) else None,
        seconds=options.seconds,
    )
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(load.run())
            harm = group.create_task(nemesis.run())
            upgrading = [] if upgrade is None else [group.create_task(nemesis.upgrade(*upgrade))]
            result.seconds = await _pass(options.seconds, harm, ending, advance)
            nemesis.stop()
            await asyncio.gather(harm, *upgrading)
            load.stop()
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
    result.faults = dict(sorted(nemesis.counts.items()))
    result.stuck = nemesis.stuck


async def _pass(
    seconds: float,
    harm: asyncio.Task[None],
    ending: asyncio.Event,
    advance: Callable[[float], None],
) -> float:
    """Let time go by, less of it if that is wanted or the nemesis has failed; return how much."""
    loop = asyncio.get_running_loop()
    began = loop.time()
    while (gone := loop.time() - began) < seconds and not (ending.is_set() or harm.done()):
        advance(gone)
        await asyncio.sleep(min(0.5, seconds - gone))
    return min(round(gone, 1), seconds)


async def _stuck(cluster: Cluster, load: Load) -> str:
    states = [
        f"{status.id} {status.process} {status.protocol_state}" for status in await cluster.status()
    ]
    errors = ", ".join(f"{name} {count}" for name, count in sorted(load.errors.items()))
    return f"the cluster stopped responding: {'; '.join(states)} ({errors})"


def judge_history(result: Result, operations: list[Operation], bounds: Bounds) -> None:
    """Decide whether the history is linearizable; draw where it is not."""
    verdict = check(KeyValue(), operations, bounds)
    result.history = verdict
    if isinstance(verdict, Illegal) and result.history_file is not None:
        result.picture = result.history_file.with_suffix(".svg")
        result.picture.write_text(draw(verdict.window, verdict.part), "utf-8")


def judge_trace(
    result: Result,
    module: Module,
    model: Model,
    directory: Path,
    goes_on: Callable[[int, int], bool] = lambda steps, total: True,
    watched: Callable[[Monitor], Observer] | None = None,
) -> None:
    """Check the nodes' steps against the model. In what it allows, its properties are proved.

    `directory` is that of the cluster, which may have other files that look like traces. Raises
    `TraceError` and `CheckingError` if there is something that is no trace.
    """
    recording = read_recording(module, trace_files(directory / "traces"))
    properties = _PROPERTIES_EVERY if result.random else 0
    options = TraceOptions(properties=properties, goes_on=goes_on, watched=watched)
    if model.services:  # a flaw may show only between two calls
        options = replace(options, properties=1, invariants=False)
    result.trace = check_trace(module, model, recording, options)
