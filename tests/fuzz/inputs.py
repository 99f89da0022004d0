"""Compare model-checked liveness with the simulator, on specs whose inputs never run out:

    python -m tests.fuzz.inputs FIRST COUNT [--limits]

Each spec takes ever new values (see `input_specs`). Its generated code runs in
the simulator's stable phase, with clients that keep sending such inputs. A claim that the model
checker passes although a run is stuck is a finding. So is a claim `when stable` that it refutes
although no run is stuck, unless the spec has a `pick`, of which code makes only one. An exception
is a finding too. With `--limits`, the specs have capacities, quorums of values, counters and
parameters, and the verdict is that of `verify`. The exit code is 1 if there is one.
"""

import traceback
from collections import Counter
from dataclasses import dataclass
from functools import partial
from itertools import count, product
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import accordant
from accordant.emit import emit
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.sizes.scope import REQUESTS
from accordant.native import build, graph
from accordant.verdict import Possible
from accordant_runtime.schedule import Schedule, Stabilization
from accordant_runtime.simulation.stable import Fairness, StablePhase, TrackingPlayer
from accordant_runtime.step import Request, Tick, Timeout

from tests.emit.building import loaded_text
from tests.fuzz.cases import compiled
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.input_specs import Spec, limited_spec_of, spec_of
from tests.fuzz.opinions import Outcome

_STATES = 20_000

_PATIENCE = 12_000
"""A run is stuck if a goal is due for so many milliseconds: far more than any input asks for."""

_IDLE = 40
"""How long a client waits between requests if no timer runs."""

_PACES = ((1, 1), (2, 1), (2, 2), (2, 0))


@dataclass(frozen=True)
class Client:
    """Sends a `burst` of requests at first, then `rate` before each timeout; `most` in all."""

    values: object
    burst: int
    rate: int
    most: float
    parameters: dict


class _Phase(StablePhase):
    """A stable phase in which the client also answers the questions and makes the fresh values."""

    def _answers(self, node, questions, attempt):
        return ((key, self.value) for key in questions)


def is_stuck(spec: Spec, module, client: Client, seed: int) -> bool:
    """Whether a goal stays due in a run with one client."""
    stable = Stabilization("e", seed, steps=0, loss=0)
    schedule = Schedule("P", "", module.Cluster(("n",), **client.parameters), {}, stable=stable)
    player = TrackingPlayer(module, schedule)
    phase = _Phase(module, schedule, player, Fairness(), lambda _: True)
    phase.value = client.values(module, 0)
    numbers = count()
    due_since = {}

    def take(step):
        if isinstance(step, Tick):
            player.clocks.update(step.clocks)
        else:
            player.take(step)
        due = spec.due(player.nodes["n"].code)
        for goal in due_since.keys() - due:
            del due_since[goal]
        for goal in due:
            due_since.setdefault(goal, phase.now)

    def send(how_many):
        for _ in range(how_many):
            if (number := next(numbers)) < client.most:
                phase.value = client.values(module, number)
                request = module.Go(phase.value) if spec.has_field else module.Go()
                take(phase.allowed(Request("n", request)))

    take(phase.next())
    send(client.burst)
    sent_at = phase.now
    while phase.now < 1.25 * _PATIENCE:
        step = phase.next()
        if step is None:
            if (tick := phase.wait(_IDLE)).clocks:
                take(tick)
            send(client.rate)
        elif isinstance(step, Timeout) and phase.now > sent_at and client.rate:
            sent_at = phase.now
            send(client.rate)
        else:
            take(step)
    return any(phase.now - since >= _PATIENCE for since in due_since.values())


def model_checked(spec: Spec, model) -> tuple[str, float]:
    """Return the claim's status in the usual instances, and the most requests that it covers."""
    with patch.object(graph, "load", partial(build.load, unoptimized=True)):
        result = decide(model, model.eventualities[0], 600, states=_STATES)
    verdict = confirmed(model, result.verdict)
    bounded = isinstance(verdict, Possible) and REQUESTS in verdict.bounded
    return result.status, 2 if bounded else inf


def verified(spec: Spec, model) -> tuple[str, float]:
    """Return the status that `verify` gives it. No budget excuses a pass below a limit."""
    with TemporaryDirectory() as folder:
        (path := Path(folder, "p.accord")).write_text(spec.text, "utf-8")
        (claim,) = accordant.verify(path, cache=False, jobs=1, timeout=1800).data["eventualities"]
    return claim["status"], inf


def examine(seed: int, limits: bool = False) -> Outcome:
    """Model check one spec, and run it."""
    spec, check = (limited_spec_of(seed), verified) if limits else (spec_of(seed), model_checked)
    outcome = Outcome(seed, text=spec.text)
    try:
        built = compiled(spec.text)
        status, most = check(spec, built.model)
        module = loaded_text(emit(built.protocol, spec_path="p.accord", proved=False), "inputs")
        paces = (*_PACES, *((burst, 0) for burst in spec.bursts))
        choices = product(paces, spec.inputs, spec.parameters)
        runs = (Client(values, *pace, most, parameters) for pace, values, parameters in choices)
        stuck = next((one for one in runs if is_stuck(spec, module, one, seed)), None)
    except Exception:
        outcome.kind = "exception"
        outcome.findings.append(traceback.format_exc())
        return outcome
    outcome.kind = f"{status}, {'stuck' if stuck else 'not stuck'}"
    if stuck and status == "holds":
        outcome.findings.append(f"it holds, but a run is stuck with {stuck}")
    is_exact = limits or (built.model.eventualities[0].stable and "pick" not in spec.text)
    if not stuck and status == "refuted" and is_exact:
        outcome.findings.append("it is refuted, but no run is stuck")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    parser = seed_parser(__doc__)
    parser.add_argument("--limits", action="store_true", help="use the specs with limits")
    given = parser.parse_args(arguments)
    counts = Counter[str]()
    for seed in range(given.first, given.first + given.count):
        outcome = examine(seed, given.limits)
        counts.update({outcome.kind: 1, "findings": len(outcome.findings)})
        if outcome.findings:
            print(f"seed {seed}", outcome.text, *outcome.findings, sep="\n", flush=True)
    return reported(counts)


if __name__ == "__main__":
    as_command(main)
