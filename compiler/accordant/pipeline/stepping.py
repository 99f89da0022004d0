"""`step`, for the terminal and the browser: where a path starts, and how it is saved."""

from __future__ import annotations

import pathlib
import re

from accordant import library
from accordant.describe.common import command
from accordant.describe.counterexamples.clocks import readings
from accordant.describe.counterexamples.executions import describe_step
from accordant.describe.counterexamples.scenario import scenario_text
from accordant.describe.counterexamples.states import Painter
from accordant.diagnostics import Code, Source, SpecError
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_source, demanding
from accordant.model.claims import names_of
from accordant.model.system import Ticked
from accordant.modelcheck.interactive import NoInstance, Offer, Path, small_scope
from accordant.modelcheck.linearizability.check import decide_scenario
from accordant.modelcheck.scenarios.check import decide
from accordant.options.kinds import sizes_of
from accordant.options.settings import VerifySettings
from accordant.pipeline.calls import Call
from accordant.pipeline.files.overwriting import schedule_path
from accordant.pipeline.files.saved_executions import write_file
from accordant.pipeline.files.spec_file import replace_text
from accordant.pipeline.sizes import instance_sizes
from accordant.verdict import FactResult, PropertyResult, Reachable, Result, ScenarioResult

_CHECKING = 10.0
"""The time limit, in seconds, for checking that a new scenario happens."""


class Stepper:
    """A spec, and a path through one of its instances."""

    def __init__(self, file: pathlib.Path, size: str, claim: str | None, call: Call) -> None:
        """Start in an initial state, or after a counterexample to `claim` ("" for any claim)."""
        one = compile_file(file)
        self.source, self.one = one.source, demanding(one, [claim or ""])
        self.model = model = self.one.model
        sizes = instance_sizes(size, model)
        self.found = None if claim is None else _counterexample(self.one, size, claim, call)
        try:
            self.path = Path(model, self.found.trace if self.found else small_scope(model, sizes))
        except NoInstance as error:
            raise UsageError(f"--size: {error}") from None
        self.painter = Painter(model, self.path.trace.states[0], self.path.trace.named)

    @property
    def refutation(self) -> Reachable | None:
        """The counterexample that was opened, if the path is just that."""
        if self.found is None or any(one.name == self.found.name for one in self.model.scenarios):
            return None
        return self.found if self.path.trace.steps == self.found.trace.steps else None

    def text(self, offer: Offer) -> str:
        """Return an enabled step in words."""
        text = str(describe_step(self.painter, offer.step, self.path.trace.states[-1]))
        if not isinstance(offer.step.action.trigger, Ticked):
            return text
        clocks = readings(self.model, offer.after, self.painter.naming)
        return f"{text}, until {', '.join(f'{place} = {value}' for place, value in clocks)}"

    def scenario(self, name: str) -> tuple[str, str]:
        """Return the path as a scenario, after a warning if it fails; and the spec with it."""
        self._check("scenario", name)
        broken, problem = self.path.broken(), ""
        violated = next((p.name for p in self.model.properties if p.name in broken), None)
        if found := self.refutation:
            checked = (one.name for one in self.model.linearizabilities)
            violated = violated or next((n for n in checked if n == found.name), None)
        for mark in ("", "_"):
            text = scenario_text(self.model, self.path.trace, name, violated, mark)
            whole = f"{self.source.text.rstrip()}\n\n{text}"
            try:
                model = compile_source(Source(self.source.path, whole)).model
            except SpecError as error:
                problem = error.diagnostics[0].message
                if error.diagnostics[0].code is Code.SHADOWED_NAME:
                    continue
                break
            scenario = next(s for s in model.scenarios if s.name == name)
            if claim := next((c for c in model.linearizabilities if c.name == violated), None):
                result = decide_scenario(model, claim, scenario, _CHECKING)
            else:
                result = decide(model, scenario, _CHECKING)
            if not isinstance(result.verdict, Reachable):
                text = f"the scenario could not be reproduced: {result.verdict.reason}\n{text}"
            return text, whole
        raise UsageError(f"this path cannot be written as a scenario: {problem}")

    def save_scenario(self, name: str) -> str:
        """Add the path to the spec as a scenario. Return a message."""
        place = pathlib.Path(self.source.path).resolve()
        if place.is_relative_to(library.ROOT) and not place.is_relative_to(pathlib.Path.cwd()):
            name = place.relative_to(library.ROOT / "specs").with_suffix("").as_posix()
            raise UsageError(f"{name} is bundled; copy it first: accordant library --copy {name}")
        text, whole = self.scenario(name)
        replace_text(self.source, whole)
        self.source = Source(self.source.path, whole)
        return f"{text}{self.source.path}: written{self._caveat('scenario')}"

    def save_schedule(self, name: str) -> str:
        """Write the path to `NAME.json`, as a schedule for generated code. Return a message.

        A file of that name is kept, even a schedule: no seed gives its steps back.
        """
        from accordant_runtime.schedule import dumps

        from accordant.pipeline.files.modules import module_of
        from accordant.pipeline.simulation.schedules import schedule_of

        self._check("schedule", name)
        module = module_of(self.one.protocol)
        if (schedule := schedule_of(self.model, self.path.with_starts, module)) is None:
            raise UsageError(
                "this path cannot be written as a schedule, since generated code picks different "
                "values; save it as a scenario"
            )
        text = dumps(module, schedule)
        same = re.compile(rb"\A%b\Z" % re.escape(text.encode()))
        file = schedule_path(pathlib.Path(f"{name}.json"), same)
        write_file(file, text)
        replay = command("simulate", self.source.path, "--replay", str(file))
        return f"{file}: written; run it with {replay}{self._caveat('schedule')}"

    def _caveat(self, kind: str) -> str:
        """Return a line for a counterexample to liveness, of which only the steps are saved."""
        live = [one.name for one in self.model.possibilities]
        live += (one.name for one in self.model.eventualities)
        if (found := self.refutation) is None or found.name not in live:
            return ""
        return f"\nnote: a {kind} is finite, so it cannot show that {found.name} is violated"

    def _check(self, kind: str, name: str) -> None:
        if not re.fullmatch(r"[a-z]\w{0,99}", name):
            raise UsageError(f"a {kind} needs a name, such as `two_leaders`")
        if not self.path.trace.steps:
            raise UsageError("no step was taken")


def _counterexample(one: Compiled, size: str, claim: str, call: Call) -> Reachable:
    """Return the first execution that `verify` finds against a claim, or for a scenario."""
    from accordant.pipeline.verify import report_on
    from accordant.prove.observer import Observer

    if claim and claim not in names_of(one.model):
        raise UsageError(f"--counterexample: {one.model.name} has no claim or scenario `{claim}`")
    sizes = tuple(sizes_of("--size", size).items())
    settings = VerifySettings(only=(claim,) if claim else (), infer=False, size=sizes)

    def stop_at_execution(result: Result) -> None:
        if isinstance(result, FactResult) or (isinstance(result, ScenarioResult) and not claim):
            return
        found = result.execution if isinstance(result, PropertyResult) else result.verdict
        if isinstance(found, Reachable) and claim in ("", found.name):
            raise _Found(found)

    try:
        report = report_on(one, settings, None, Observer(call.advance, stop_at_execution))
    except _Found as stopped:
        return stopped.execution
    raise UsageError(f"--counterexample: none was found; the verdict is `{report.status}`")


class _Found(Exception):
    """Ends verification early."""

    def __init__(self, execution: Reachable) -> None:
        self.execution = execution
