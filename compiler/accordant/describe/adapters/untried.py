"""What a check that has found nothing has not tried, and how to add it."""

import sys
from collections.abc import Iterable, Iterator
from typing import Final

from accordant.document.histories import BY_CHANCE
from accordant.testing.adapters.check import Check, OneProcess, Run
from accordant.testing.adapters.redirect import UNIX_SOCKET
from accordant.testing.adapters.schedules import MOST_POINTS, ROUNDS_PER_TURN
from accordant.testing.adapters.verdicts import is_start_read

_ONE_PROCESS: Final[dict[OneProcess, str]] = {
    "asked": "leave out --processes 1",
    "object": "name the factory by its URL, {url}",
    "module": "give a spec, or a module that has a file",
    "django": "give Django a test database that other processes can open",
    "opening": "let the factory work in a new process, with only the environment to go by",
    "memory": "the adapter keeps its state in memory, which no two nodes share",
}

_ERRORS: Final = (
    "error replies, such as HTTP 503 (make the test server fail now and then, before and after it "
    "has acted)"
)
"""The relay parses nothing, so it cannot make up a reply."""


def untried(check: Check, run: Run) -> dict[str, str]:
    """Return a phrase for each technique that was missing, by the technique's name."""
    if check.options.schedule is not None:
        others = "any other schedule (leave out --schedule)"
        if check.options.schedule.startswith(BY_CHANCE):
            others += ", and the orders of this one that chance did not bring (run it again)"
        return {"schedules": others}
    missing = [*_of_arrangement(check, run), *_of_state(check, run), *_of_cases(check, run)]
    return dict(missing, errors=_ERRORS)


def _of_arrangement(check: Check, run: Run) -> Iterator[tuple[str, str]]:
    arrangement = run.arrangement
    others = sorted(run.others - {UNIX_SOCKET})
    if others:
        advice = "add " + " ".join(f"--relay {address}" for address in others[:3])
    elif run.others:
        advice = "connect by TCP in place of a Unix socket, and add --relay HOST:PORT"
    else:
        advice = "name a test server with --relay HOST:PORT"
    if arrangement.refused:
        failed = f"calls failed behind the relay; see why with --relay {arrangement.refused[0]}"
        yield "faults", f"faults and held calls ({failed})"
    elif not run.schedules.done:
        yield "faults", f"faults and held calls ({advice})"
    elif run.others:
        yield "faults", f"faults and held calls at other systems ({advice})"
    if arrangement.one_process is not None:
        advice = _ONE_PROCESS[arrangement.one_process].format(url=_url(check.place))
        yield "processes", f"separate processes ({advice})"


def _url(factory: object) -> str:
    module = getattr(factory, "__module__", "")
    name = getattr(factory, "__qualname__", "")
    is_named = module != "__main__" and getattr(sys.modules.get(module), name, None) is factory
    return f"python:{module}:{name}" if is_named else "python:MODULE:FACTORY"


def _of_state(check: Check, run: Run) -> Iterator[tuple[str, str]]:
    session = run.session
    if not session.variables:
        yield (
            "state",
            "comparing the state (add read_state, as a method or a Tables)",
        )
    elif not is_start_read(run):
        missing = (name for name in check.declaration.variables if name not in session.variables)
        yield "state", f"comparing {_listed(missing)} (return it from read_state)"
    if run.unseen:
        advice = "raise --rounds" if is_start_read(run) else "show it in read_state"
        yield "effects", f"the effect of {_listed(run.unseen)} ({advice})"
    if session.plan.has_outputs and session.outputs is None:
        yield "outputs", "comparing the outputs (add the method recorded_outputs)"


def _of_cases(check: Check, run: Run) -> Iterator[tuple[str, str]]:
    plan = run.session.plan
    schedules = run.schedules
    needed = max(len(plan.singles), len(plan.races), len(plan.faults) if run.relayed else 0)
    if run.relayed:
        needed = max(needed, (len(plan.turns) - 1) * ROUNDS_PER_TURN + 1)
    if needed > check.options.rounds:
        yield "rounds", f"the cases after round {check.options.rounds} (--rounds {needed})"
    if schedules.unreached:
        names = _listed(call.operation for case in schedules.unreached for call in case.calls)
        again = "empty the service, and use another --seed"
        yield "unreached", f"some cases of {names}, whose states did not come again ({again})"
    if schedules.has_endless_call:
        yield "requests", f"a call's requests after the first {MOST_POINTS}"
    if schedules.patient:
        yield "timeouts", f"the adapter's timeouts above {check.options.stall:g} s (raise --stall)"


def _listed(names: Iterable[str]) -> str:
    return ", ".join(sorted(set(names)))
