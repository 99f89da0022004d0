"""One check of a place: where its callers run, what the relay stands before, and the rounds."""

import asyncio
import math
import os
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from typing import Literal

from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import is_adapter, is_users_code, stored_identity

from accordant.deadline import Deadline
from accordant.testing.adapters.arguments import Makers
from accordant.testing.adapters.caller_process import Setup
from accordant.testing.adapters.callers import Callers, LocalCallers
from accordant.testing.adapters.django_settings import DjangoSettings, Unportable, django_settings
from accordant.testing.adapters.judges import Finding
from accordant.testing.adapters.plan import Plan
from accordant.testing.adapters.processes import CallerProcess
from accordant.testing.adapters.redirect import Redirect
from accordant.testing.adapters.relay import Relay
from accordant.testing.adapters.schedules import ROUNDS_PER_TURN, Schedules
from accordant.testing.adapters.session import Session, Stop
from accordant.testing.adapters.systems import (
    DEFAULT_VARIABLE,
    Address,
    default_systems,
    named_systems,
)

type OneProcess = Literal["asked", "object", "module", "django", "opening", "memory"]
"""Why all callers run in the check's own process."""


@dataclass(frozen=True, kw_only=True)
class Options:
    """The options of `check-adapter` that the check itself needs."""

    rounds: int
    callers: int
    processes: int
    relay: Sequence[str]
    stall: float
    schedule: str | None
    seed: int
    call_timeout: float
    search: int


@dataclass(frozen=True)
class Arrangement:
    """The relay stands before the `systems`. `refused` are default ones that did not work so."""

    systems: Sequence[Address]
    one_process: OneProcess | None
    refused: Sequence[Address] = ()


@dataclass
class Run:
    """What a check has done so far in one arrangement. `has_opened` is true after the opening.

    `relayed` are the systems whose traffic the relay has seen, and `others` those that the callers
    have reached without it. `unseen` is as in the report.
    """

    arrangement: Arrangement
    session: Session
    schedules: Schedules
    relayed: set[Address]
    others: set[Address] = field(default_factory=set)
    has_opened: bool = False
    finding: Finding | None = None
    unseen: list[str] = field(default_factory=list)


class Check:
    """A check, whose latest `run` can be read even if it was cancelled.

    It `has_leftovers` if an earlier run has made calls, whose effects the latest does not know.
    """

    def __init__(
        self,
        declaration: Declaration,
        place: object,
        makers: Makers,
        options: Options,
        deadline: Deadline,
        progress: Callable[[int, int | None, str], None],
    ) -> None:
        self.declaration = declaration
        self.place = place
        self.makers = makers
        self.options = options
        self.run: Run | None = None
        self.has_leftovers = False
        self._deadline = deadline
        self._progress = progress
        self._plan: Plan | None = None
        self._django: DjangoSettings | None = None

    async def perform(self) -> None:
        """Make the calls. Raises `ServiceError`, and `Unknown` if the place cannot be read."""
        systems = named_systems(self.options.relay)
        await self._refuse_used_place()
        one_process = self._why_one_process()
        # In this process, the relay would cut connections that the program keeps after the check.
        if not systems and (one_process is None or not is_adapter(self.place)):
            systems = default_systems(self.declaration.name, self.place)
        arrangement: Arrangement | None = Arrangement(systems, one_process)
        while arrangement is not None:
            async with AsyncExitStack() as stack:
                arrangement = await self._attempt(arrangement, stack)
            # An adapter's memory has ended with its processes.
            if arrangement is not None and arrangement.one_process != "memory":
                self.has_leftovers |= self.run is not None and bool(self.run.session.trials)

    async def _refuse_used_place(self) -> None:
        """Even a state without rows may be one on which nodes wait for work."""
        caller = Caller("caller1", node_logger("check", "error"))
        if not is_adapter(self.place) and await stored_identity(
            self.declaration, self.place, caller
        ):
            raise ServiceError(
                f"{self.declaration.name} has been used before, and the check would write to it; "
                "give it an empty database, directory or prefix that no node has opened"
            )

    def _why_one_process(self) -> OneProcess | None:
        """An object may depend on what a test has set up, and elsewhere reach the wrong system."""
        if not isinstance(self.place, str):
            return "object"
        if self.options.processes == 1:
            return "asked"
        if not os.path.isfile(vars(self.declaration.module).get("__file__") or ""):
            return "module"
        try:
            self._django = django_settings() if is_users_code(self.place) else None
        except Unportable:
            return "django"
        return None

    async def _attempt(self, arrangement: Arrangement, stack: AsyncExitStack) -> Arrangement | None:
        """Run the check. Return a plainer arrangement if this one does not suit the place."""
        relay = Relay(arrangement.systems)
        stack.callback(relay.close)
        if self.options.relay:  # a default system may be one that the adapter never uses
            await asyncio.to_thread(relay.probe)
            self._refuse_stopped(relay)
        groups = await self._groups(arrangement, relay, stack)
        options = self.options
        callers = {f"caller{n + 1}": groups[n % len(groups)] for n in range(options.callers)}
        self._progress(0, None, "choosing the cases")
        self._plan = self._plan or Plan(self.declaration, options.seed)
        session = Session(self._plan, callers, self.makers, options.call_timeout, self._deadline)
        schedules = Schedules(session, relay, options.stall)
        self.run = run = Run(arrangement, session, schedules, relay.used)
        try:
            await session.open(options.search)
            await schedules.open()
            calls = sum(len(trial.calls) for trial in session.trials)
            if 2 * session.failures.total() > calls and (plainer := self._plainer(run, relay)):
                return plainer
            run.has_opened = True
            await self._rounds(run)
        except ServiceError, Unknown:
            if run.has_opened or (plainer := self._plainer(run, relay)) is None:
                raise
            return plainer
        except Stop as stop:
            run.finding = stop.finding
        reaches = [await group.reach() for group in groups]
        run.others = {address for reach in reaches for address in reach.addresses}
        if run.finding and not relay.used and all(reach.is_enclosed for reach in reaches):
            return replace(arrangement, systems=(), one_process="memory")
        return None

    def _refuse_stopped(self, relay: Relay) -> None:
        """The adapter's own errors would name only the relay's port."""
        for system, why in sorted(relay.down.items()):
            named = DEFAULT_VARIABLE if is_adapter(self.place) else "the URL"
            source = "--relay" if self.options.relay else named
            raise ServiceError(f"{system} {why}; start the test server, or correct {source}")

    def _plainer(self, run: Run, relay: Relay) -> Arrangement | None:
        """Return what to try after the place could not be opened, or has answered few calls."""
        self._refuse_stopped(relay)
        arrangement = run.arrangement
        is_default = not self.options.relay
        if run.relayed and is_default:
            return replace(arrangement, systems=(), refused=arrangement.systems)
        if arrangement.one_process is None and is_adapter(self.place):
            systems = () if is_default else arrangement.systems
            return replace(arrangement, systems=systems, one_process="opening")
        return None

    async def _groups(
        self, arrangement: Arrangement, relay: Relay, stack: AsyncExitStack
    ) -> Sequence[Callers]:
        """Return the callers of each process."""
        declaration = self.declaration
        if arrangement.one_process is not None:
            redirect = Redirect(relay.routes)
            if relay.routes:
                stack.enter_context(redirect.installed())
            local = LocalCallers(declaration, self.place, redirect)
            stack.push_async_callback(local.close)
            return [local]
        names = vars(declaration.module)
        setup = Setup(
            os.path.abspath(names["__file__"]),
            names["__name__"],
            declaration.name,
            declaration.settings,
            dict(by_role(declaration.module, declaration.cluster)),
            str(self.place),
            relay.routes,
            self._django,
        )
        number = min(self.options.processes, self.options.callers)
        processes = [CallerProcess(declaration.module, setup) for _ in range(number)]
        for process in processes:
            stack.callback(process.kill)
            await process.start()
            stack.push_async_callback(process.close)
        return processes

    async def _rounds(self, run: Run) -> None:
        options = self.options
        if options.schedule is not None:
            await run.schedules.repeat(options.schedule)
            return
        turns = min(len(run.session.plan.turns), math.ceil(options.rounds / ROUNDS_PER_TURN))
        for index in range(options.rounds):
            self._progress(index, options.rounds, f"{len(run.session.trials):,} schedules")
            await run.schedules.round(index)
            if index < turns:
                await run.schedules.turn(index)
        races = min(options.rounds, len(run.session.plan.races))
        for index in range(races):
            self._progress(index, races, "delaying requests that the adapter repeats")
            await run.schedules.overtake(index)
        self._progress(options.rounds, options.rounds, "waiting for the adapter's timeouts")
        await run.schedules.stalls()
        run.unseen = run.session.unseen()
