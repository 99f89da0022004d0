"""`step`, for the terminal and the browser: where a path starts, and how it is saved."""

import pathlib
import re
from itertools import zip_longest

from msgspec import structs
lazy from accordant_runtime.schedule import dumps

from accordant import library
from accordant.describe.common import command
from accordant.describe.counterexamples.clocks import readings
from accordant.describe.counterexamples.executions import describe_step
from accordant.describe.counterexamples.scenario import scenario_text, transcript
from accordant.describe.counterexamples.states import Painter
from accordant.diagnostics import Code, Source, SpecError
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_source, demanding
from accordant.model.claims import names_of
from accordant.model.system import Model, Started, Ticked
from accordant.modelcheck.explore import NoInstance, Offer, Path, small_scope
from accordant.modelcheck.linearizability import decide_scenario
from accordant.modelcheck.scenarios import decide, is_late
from accordant.options.kinds import sizes_of
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import Call, instance_sizes
from accordant.pipeline.files import replace_text, schedule_path
from accordant.pipeline.saving import write_file
from accordant.syntax import load
from accordant.verdict import FactResult, PropertyResult, Reachable, Result, ScenarioResult
lazy from accordant.pipeline.files import module_of
lazy from accordant.pipeline.simulation import schedule_of
lazy from accordant.pipeline.verify import report_on
lazy from accordant.prove.obligations import Observer

_CHECKING = 5.0
"""The time limit, in seconds, for checking that a new scenario happens."""


class Stepper:
    """A spec, and a path through one of its instances."""

    def __init__(self, file: pathlib.Path, size: str, claim: str | None, call: Call) -> None:
        """Start in an initial state, or after a counterexample to `claim` ("" for any claim)."""
        one, self._size, self._claim = compile_file(file), size, claim
        self.source, self.one = one.source, demanding(one, [claim or ""])
        self.model = model = self.one.model
        sizes = instance_sizes(size, model)
        self.found = None if claim is None else _counterexample(self.one, size, claim, call)
        try:
            self.path = Path(model, self.found.trace if self.found else small_scope(model, sizes))
        except NoInstance as error:
            raise UsageError(f"--size: {error}") from None
        self.painter = Painter(model, self.path.trace.states[0], self.path.trace.named)
        self._listed: list[Offer] | None = None
        self._offers: list[tuple[str, Offer]] = []

    @property
    def refutation(self) -> Reachable | None:
        """The counterexample that was opened, if the path is just that."""
        if self.found is None or any(one.name == self.found.name for one in self.model.scenarios):
            return None
        return self.found if self.path.trace.steps == self.found.trace.steps else None

    @property
    def _is_timed(self) -> bool:
        return any(isinstance(step.action.trigger, Ticked) for step in self.path.trace.steps)

    def text(self, offer: Offer) -> str:
        """Return an enabled step in words."""
        text = str(describe_step(self.painter, offer.step, self.path.trace.states[-1]))
        if not isinstance(offer.step.action.trigger, Ticked):
            return text
        clocks = readings(self.model, offer.after, self.painter.naming)
        return f"{text}, until {', '.join(f'{place} = {value}' for place, value in clocks)}"

    @property
    def offers(self) -> list[tuple[str, Offer]]:
        """The enabled steps in words. Of those that read and end alike there is one."""
        if self._listed is not self.path.offers:
            found: dict[object, tuple[str, Offer]] = {}
            for offer in self.path.offers:
                text = self.text(offer)
                found.setdefault((text, offer.after.fingerprint()), (text, offer))
            self._listed, self._offers = self.path.offers, [*found.values()]
        return self._offers

    @property
    def is_outdated(self) -> bool:
        """Whether the spec, or a file that it imports, was edited since it was read."""
        try:
            return any(
                load(source.path).text != source.text
                for source in (self.source, *self.one.protocol.imports)
            )
        except SpecError:
            return True

    def reopened(self) -> Stepper:
        """Read the spec again. If it has no such counterexample now, start in an initial state."""
        file = pathlib.Path(self.source.path)
        try:
            return Stepper(file, self._size, self._claim, Call())
        except _NoCounterexample:
            fresh = Stepper(file, self._size, None, Call())
            fresh._claim = self._claim
            return fresh

    def scenario(self, name: str) -> tuple[str, str]:
        """Return the path as a scenario, and the spec with it.

        Raises `UsageError` unless the execution that `verify` finds for it is the path.
        It tries only some amounts of time, so the scenario may have to leave its times open.
        """
        self._check("scenario", name)
        broken = self.path.broken()
        violated = next((p.name for p in self.model.properties if p.name in broken), None)
        if found := self.refutation:
            checked = (one.name for one in self.model.linearizabilities)
            violated = violated or next((n for n in checked if n == found.name), None)
        # A violation may not imply the path's choices, which a formula can do.
        ways = (violated, False), (None, False), (violated, self._is_timed)
        for expected, open_times in dict.fromkeys(ways):
            text, whole, model = self._written(name, violated, expected, open_times)
            if text.endswith("expect true\n"):
                problem = "it has no effect that a scenario could expect"
            elif not (problem := self._deviation(model, name, expected, open_times)):
                return text, whole
        raise UsageError(
            f"this path cannot be written as a scenario: {problem}\n"
            "nothing was written; a schedule can keep the exact choices and times"
        )

    def _written(
        self, name: str, violated: str | None, expected: str | None, open_times: bool
    ) -> tuple[str, str, Model]:
        """Return the path as a scenario, the spec with it, and the model of that."""
        spec = self.source.text
        while not spec.endswith("\n\n"):
            spec += "\n"
        for mark in ("", "_"):
            path = self.path
            text = scenario_text(
                self.model, path.trace, name, expected, mark, path.instead_of, open_times
            )
            if violated != expected:
                text = f"# A bug, which violates {violated}. Delete this once it is fixed.\n{text}"
            whole = f"{spec}{text}"
            try:
                return text, whole, compile_source(Source(self.source.path, whole)).model
            except SpecError as error:
                problem = error.diagnostics[0]
                if problem.code is not Code.SHADOWED_NAME:
                    break
        raise UsageError(f"this path cannot be written as a scenario: {problem.message}")

    def _deviation(self, model: Model, name: str, violated: str | None, open_times: bool) -> str:
        """Return why the execution that is found for a scenario is not the path, if it is not."""
        scenario = next(s for s in model.scenarios if s.name == name)
        if claim := next((c for c in model.linearizabilities if c.name == violated), None):
            verdict = decide_scenario(model, claim, scenario, _CHECKING).verdict
        else:
            # Novelty search comes last, so `verify` would first spend all its time on a late one.
            result = decide(model, scenario, _CHECKING, like=self.path.trace)
            if result.status == "unknown" and not is_late(result):
                result = decide(model, scenario, _CHECKING)
            verdict = result.verdict
        if not isinstance(verdict, Reachable):
            if self._is_timed:  # its reason is about other times than those of the path
                return "`verify` tries only some amounts of time, and would not find it again"
            return f"`verify` would not find it again ({verdict.reason})"
        trace, own = verdict.trace, self.path.trace
        # In a scenario, the nodes without a `start` line start first.
        starts = [sum(isinstance(s.action.trigger, Started) for s in t.steps) for t in (trace, own)]
        first = max(0, starts[0] - starts[1])
        trace = structs.replace(trace, states=trace.states[first:], steps=trace.steps[first:])
        steps = (
            describe_step(self.painter, step, before)
            for step, before in zip(own.steps, own.states, strict=False)
            if not isinstance(step.action.trigger, Ticked)
        )
        both = transcript(model, trace, open_times), transcript(self.model, own, open_times)
        for theirs, ours, step in zip_longest(*both, steps):
            if theirs != ours:
                where = f"at `{step}`" if step else "after its end"
                return f"`verify` would confirm another path, which differs {where}"
        return ""

    def save_scenario(self, name: str) -> str:
        """Add the path to the spec as a scenario. Return a message."""
        place = pathlib.Path(self.source.path).resolve()
        if place.is_relative_to(library.ROOT) and not place.is_relative_to(pathlib.Path.cwd()):
            name = place.relative_to(library.ROOT / "specs").with_suffix("").as_posix()
            raise UsageError(f"{name} is bundled; copy it first: accordant library --copy {name}")
        if self.is_outdated:
            raise UsageError(f"{self.source.path} was edited after this path began; not written")
        text, whole = self.scenario(name)
        replace_text(self.source, whole)
        self.source = Source(self.source.path, whole)
        timed = "\nnote: a scenario does not say how much time passes; a schedule does"
        timed *= self._is_timed
        return f"{text}{self.source.path}: written{self._caveat('scenario')}{timed}"

    def save_schedule(self, name: str) -> str:
        """Write the path to `NAME.json`, as a schedule for generated code. Return a message.

        A file of that name is kept, even a schedule: no seed gives its steps back.
        """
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
            raise UsageError(
                f"a {kind} needs a name such as `two_leaders`: a lower-case letter, and then up to "
                "99 letters, digits or underscores"
            )
        if not self.path.trace.steps:
            raise UsageError("no step was taken")


def _counterexample(one: Compiled, size: str, claim: str, call: Call) -> Reachable:
    """Return the first execution that `verify` finds against a claim, or for a scenario."""
    if claim and claim not in names_of(one.model):
        raise _NoCounterexample(
            f"--counterexample: {one.model.name} has no claim or scenario `{claim}`"
        )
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
    raise _NoCounterexample(f"--counterexample: none was found; the verdict is `{report.status}`")


class _NoCounterexample(UsageError):
    """The spec has no execution to open."""


class _Found(Exception):
    """Ends verification early."""

    def __init__(self, execution: Reachable) -> None:
        self.execution = execution
