"""`simulate --play --maelstrom`: unmodified Maelstrom programs, checked through their clients."""

import json
import re
import shlex
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

from accordant_runtime.history.model import ModelError
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster, nodes

from accordant import library
from accordant.conformance.sequential import Sequential
from accordant.describe.common import header
from accordant.describe.runs.maelstrom_steps import maelstrom_execution
from accordant.describe.runs.simulate import found
from accordant.document import runs
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_spec_of
from accordant.options.kinds import sizes_of
from accordant.options.settings import SimulateSettings
from accordant.pipeline.context import Call, Extras, SpecRun, interface_of, processes
from accordant.pipeline.files import module_of, refuse_services, schedule_path
from accordant.testing.maelstrom.run import DURATION, Plan, Run
from accordant.testing.maelstrom.workload import Workload
from accordant.testing.model_based.cast import TIMEOUT, Player, ending_with, implementation_of
from accordant.testing.model_based.programs import Program

_POLL: Final = 0.004
"""The pause between two polls of the programs, in seconds."""

_MESSAGES: Final = re.compile(rb'\A\{"time": [\d.]+, "lost": ')
"""How every saved log of messages begins."""

_STDERR: Final = re.compile(rb"\A==> standard error of ")

_NOT_REPLAYABLE: Final = (
    "when the programs' timers fire",
    "their threads and random choices",
    "the order of messages",
)


def maelstrom(path: Path, settings: SimulateSettings, call: Call) -> runs.ModelBasedTest:
    """Run the seeds up to the first violation. `path` is a spec or its module."""
    path = library.spec(str(path))
    if path.suffix == ".py":
        one = compile_spec_of(load(path), path, settings.spec, "give the spec in its place")
    else:
        one = compile_file(path)
    refuse_services(one.model, "--maelstrom", fresh=True)
    call.begin(one.protocol.name)
    players, started = settings.play, time.perf_counter()
    if not isinstance(players, Mapping):
        raise UsageError("play: expected a mapping from roles or nodes to their code")
    programs = {name: _program(name, given) for name, given in players.items()}
    try:
        workload = _workload(one, sizes_of("--nodes", settings.nodes))
        plan = Plan(
            workload,
            _cast(programs, one.protocol.roles[0].type.name, workload.nodes),
            settings.duration or DURATION,
            settings.play_timeout or TIMEOUT,
            partitions=settings.faults != "none",
        )
        totals, last = _campaign(SpecRun(one, settings, call), plan)
    except ModelError as error:
        raise UsageError(f"{one.source.path}: --maelstrom: {error}") from None
    violation, seed = last.violation, last.seed
    undecided = {f"seed {seed}": last.undecided} if last.undecided else {}
    status = "violation" if violation else "unknown" if undecided else "no violation"
    saved = _save(last, settings.save, call) if violation else None
    stderr = last.network.stderr() if violation or undecided else {}
    detail = "" if violation is None else violation.detail  # it quotes a node that has died
    ends = {n: text[-4000:] for n, text in stderr.items() if not detail.startswith(f"{n} ")}
    document = runs.ModelBasedTest(
        **header(path, one.protocol.name, status),
        steps=totals.updates + totals.reads,
        claims=[],
        safety_only=False,
        listing=runs.Listing([], last.timeline()) if violation else None,
        played={name: str(program) for name, program in programs.items()},
        runs=totals.runs,
        seeds=totals.runs,
        seconds=time.perf_counter() - started,
        executions=[],
        executions_not_run=[],
        directed=None,
        handled={one.protocol.roles[0].type.name: totals.answered},
        branches=0,
        unreached=[],
        unobserved_timeouts={},
        unchecked=undecided,
        retry=None,
        violation=found(violation, seed, f"seed {seed}") if violation else None,
        flaky=False,
        shrunk=False,
        replayed=None,
        skipped=0,
        schedule=None,
        saved=None if saved is None else str(saved),
        replay=None,
        real_time=runs.RealTime(
            totals.updates,
            totals.reads,
            totals.messages,
            totals.lost,
            list(_NOT_REPLAYABLE),
            _command(path, programs, settings, seed) if violation else None,
            ends,
            _save_stderr(stderr, saved, call),
        ),
    )
    steps = partial(maelstrom_execution, last, one.protocol.roles[0].type.name, workload.nodes)
    objects = {"violation": violation, "seed": seed if violation else None}
    call.report(document, Extras(one.source, steps=steps, objects=objects))
    return document


def _program(name: str, given: Player) -> Program:
    program = implementation_of(name, given)
    if not isinstance(program, Program):
        raise UsageError(f"--play {name}: --maelstrom runs commands, not Python classes")
    return program


def _workload(one: Compiled, sizes: Mapping[str, int]) -> Workload:
    """Return the requests of the spec's role, on nodes that are named as in Maelstrom."""
    protocol = one.protocol
    variables = [variable for role in protocol.roles for variable in role.variables]
    constants = protocol.constants or any(variable.kind == "const" for variable in variables)
    if len(protocol.roles) != 1 or constants or protocol.questions or protocol.clocks:
        raise ModelError("the spec must have one role, and no constants, questions or clocks")
    (role,), module = protocol.roles, module_of(protocol)
    cluster, interface = make_cluster(module, sizes), interface_of(role)
    names = tuple(f"n{number}" for number in range(len(nodes(module, cluster))))
    cluster = replace(cluster, **{module.CLUSTER_FIELDS[role.type.name]: names})
    code = module.ROLES[role.type.name](names[0], cluster)
    code.start()
    model = Sequential(module, code, interface.reads)
    return Workload(module, model, list(interface.outputs), names)


def _cast(programs: Mapping[str, Program], role: str, names: Sequence[str]) -> dict[str, Program]:
    """Return the program of each node."""
    for name in programs:
        if name not in (role, *names):
            known = ", ".join((role, *names))
            raise UsageError(f"--play: no role or node is called `{name}`; there are: {known}")
    if role not in programs and len(programs) < len(names):
        raise UsageError(f"--maelstrom needs a program for every node: --play {role}=COMMAND")
    return {name: programs.get(name) or programs[role] for name in names}


@dataclass(slots=True)
class _Totals:
    runs: int = 0
    updates: int = 0
    reads: int = 0
    answered: int = 0
    messages: int = 0
    lost: int = 0

    def add(self, run: Run) -> None:
        self.runs += 1
        self.updates += len(run.updates)
        self.reads += len(run.reads)
        self.answered += sum(call.outcome == "answered" for call in (*run.updates, *run.reads))
        self.messages += len(run.network.log)
        self.lost += sum(lost for _, _, lost in run.network.log)


def _campaign(spec_run: SpecRun[SimulateSettings], plan: Plan) -> tuple[_Totals, Run]:
    """Run several seeds at a time, until one does not pass. Return that one, or the last."""
    settings = spec_run.settings
    call = spec_run.call
    totals, active, jobs = _Totals(), list[Run](), processes(settings.jobs)

    def close() -> None:
        for run in active:
            run.network.close()

    with ending_with(close):
        call.advance(0, settings.seeds, "runs in real time")
        while True:
            while len(active) < min(jobs, settings.seeds - totals.runs):
                active.append(Run(plan, settings.first_seed + totals.runs + len(active)))
            for run in [run for run in active if run.poll()]:
                run.network.close()
                active.remove(run)
                totals.add(run)
                call.advance(totals.runs, settings.seeds, "runs in real time")
                if run.violation or run.undecided or totals.runs == settings.seeds:
                    return totals, run
            time.sleep(_POLL)


def _save(run: Run, save: bool | Path, call: Call) -> Path | None:
    """Write the messages of a run, if `save` says so. Return the file, if it is written."""
    if save is False:
        return None
    file = schedule_path(Path(f"violation-{run.seed}.jsonl"), _MESSAGES) if save is True else save
    entries = ({"time": round(at, 3), "lost": lost, **sent} for at, sent, lost in run.network.log)
    return _write(file, "".join(f"{json.dumps(entry)}\n" for entry in entries), call)


def _save_stderr(stderr: Mapping[str, str], messages: Path | None, call: Call) -> str | None:
    """Write the nodes' standard error beside the file of messages. Return the file, if any."""
    if not stderr or messages is None or not messages.is_file():
        return None
    file = schedule_path(messages.with_suffix(".stderr.txt"), _STDERR)
    text = "".join(f"==> standard error of {node} <==\n{log}\n" for node, log in stderr.items())
    return str(file) if _write(file, text, call) else None


def _write(file: Path, text: str, call: Call) -> Path | None:
    try:
        file.write_text(text, "utf-8")
    except OSError as error:  # the result is still worth having
        call.warn(f"accordant: cannot write {file}: {error.strerror}\n")
        return None
    return file


def _command(
    path: Path, programs: Mapping[str, Program], settings: SimulateSettings, seed: int
) -> str:
    """Return the command that runs a seed again."""
    words = ["accordant", "simulate", str(path), "--maelstrom"]
    words += (word for name, code in programs.items() for word in ("--play", f"{name}={code}"))
    options = {
        "--spec": settings.spec,
        "--nodes": ",".join(f"{k}={v}" for k, v in sizes_of("--nodes", settings.nodes).items()),
        "--faults": settings.faults == "none" and "none",
        "--duration": settings.duration,
        "--play-timeout": settings.play_timeout,
    }
    words += (word for flag, value in options.items() if value for word in (flag, str(value)))
    return shlex.join([*words, "--first-seed", str(seed), "--seeds", "1"])
