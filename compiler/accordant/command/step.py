"""`accordant step`: an execution of a small cluster, taken by hand."""

import argparse
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress

from accordant.command.console import Silent, color, progress
from accordant.describe.counterexamples.executions import (
    other_outputs,
    shown_steps,
    trace_diagram,
    trace_text,
)
from accordant.describe.counterexamples.states import Painter, added, changes
from accordant.describe.proofs.verify import lasso_of
from accordant.describe.stepping import beginning
from accordant.errors import UsageError
from accordant.modelcheck.explore import Offer
from accordant.pipeline import Stepper
from accordant.pipeline.context import Call
from accordant.report.text.plurals import plural
lazy from accordant.command.step_web import serve

_SHOWN = 30
"""How many steps are listed at once."""

HELP = (
    "  3              take step 3 of the list\n"
    "  a1 prepare     take the step that matches these words, or list the matches\n"
    "  all            list all steps, including those that change nothing\n"
    "  back [N]       undo one step, or N\n"
    "  state          show the changes since the initial state\n"
    "  properties     show the properties that hold in this state\n"
    "  path           show the steps so far, with a diagram\n"
    "  scenario NAME  print the path as a scenario\n"
    "  save NAME      add that scenario to the spec\n"
    "  schedule NAME  write the path to NAME.json, for `simulate --replay`\n"
    "  quit           exit, as does the end of the input\n"
)


def run(options: argparse.Namespace) -> int:
    """Offer steps, and take those that are read from standard input, to its end."""
    if options.port and not options.web:
        raise UsageError("--port needs --web")
    with progress("searching", enabled=options.counterexample is not None) as bar:
        stepper = Stepper(options.file, options.size, options.counterexample, _Searching(bar))
    if options.web:
        return serve(stepper, options.port)
    session = _Session(stepper)
    session.begin()
    for line in _lines():
        words = line.split()
        if words == ["quit"]:
            break
        session.obey(words)
    return 0


class _Searching(Call):
    def __init__(self, bar: Silent) -> None:
        self._bar = bar

    def advance(self, done: int, total: int | None, message: str) -> None:
        self._bar(done, total, message)


def _lines() -> Iterator[str]:
    """Yield the lines of standard input; on a terminal they can be edited."""
    if not sys.stdin.isatty():
        yield from sys.stdin
        return
    with suppress(ImportError):  # not every system has it
        import readline  # noqa: F401  `input` uses it
    while True:
        try:
            yield input("> ")
        except EOFError:
            print()
            return


class _Session:
    def __init__(self, stepper: Stepper) -> None:
        self.stepper, self.model, self.path = stepper, stepper.model, stepper.path
        self.painter, self._text = stepper.painter, stepper.text
        trace = self.path.trace
        self.plain = Painter(self.model, trace.states[0], trace.named, plain=True)
        self.commands: Mapping[str, Callable[[list[str]], None]] = {
            "all": lambda _: self._list(self._offers, all_=True),
            "back": self._back,
            "state": lambda _: self._state(),
            "properties": lambda _: self._properties(),
            "path": lambda _: self._path(),
            "scenario": lambda words: print(stepper.scenario(" ".join(words))[0], end=""),
            "save": lambda words: print(stepper.save_scenario(" ".join(words))),
            "schedule": lambda words: print(stepper.save_schedule(" ".join(words))),
            "help": lambda _: print(HELP, end=""),
        }

    @property
    def _offers(self) -> list[Offer]:
        return [offer for _, offer in self.stepper.offers]

    def begin(self) -> None:
        """Say what there is, and offer the first steps."""
        print(f"{self.stepper.source.path}: {self.model.name}")
        start = self.path.trace.states[0]
        for line in self.painter.elements(start):
            print(f"  {line}")
        for place, value in self.painter.constants(start).items():
            print(f"  {place} = {value}")
        if self.path.trace.steps:
            self._path()
        if self.path.trace.steps or self.stepper.refutation:
            self._verdict()
        print("choose a step by its number or by words from it; `help` lists the commands")
        self._list(self._offers)

    def obey(self, words: list[str]) -> None:
        """Do what a line says. What can't be done is told, and changes nothing."""
        if not words:
            self._list(self._offers)
        elif words[0] in self.commands:
            try:
                self.commands[words[0]](words[1:])
            except UsageError as error:
                print(error)
        else:
            self._choose(words)

    # --- steps ------------------------------------------------------------------------------

    def _list(self, offers: list[Offer], *, all_: bool = False) -> None:
        """List steps by their numbers among all that are offered."""
        numbers = {id(offer): n for n, offer in enumerate(self._offers, 1)}
        telling = offers if all_ else [offer for offer in offers if self.path.changes(offer)]
        shown = telling if all_ else telling[:_SHOWN]
        for offer in shown:
            print(f"{numbers[id(offer)]:5}  {self._text(offer)}")
        if len(telling) > len(shown):
            print(f"       and {len(telling) - len(shown)} more: `all` lists them")
        elif len(offers) > len(telling):
            count = plural(len(offers) - len(telling), "step")
            print(f"       and {count} that would change nothing: `all` lists them")
        if not offers:
            print("       no step is enabled")

    def _choose(self, words: list[str]) -> None:
        offers = self._offers
        if len(words) == 1 and words[0].isdecimal():
            number = int(words[0])
            if not 1 <= number <= len(offers):
                print(f"there is no step {number}; there are {len(offers)}")
                return
            self._take(offers[number - 1])
            return
        wanted = [word.lower() for word in words]
        found = [offer for offer in offers if _has(self._text(offer), wanted)]
        changing = [offer for offer in found if self.path.changes(offer)]
        if len(changing or found) == 1:
            self._take((changing or found)[0])
        elif found:
            self._list(changing or found, all_=True)
        else:
            print(f"no step matches `{' '.join(words)}`; `help` lists the commands")

    def _take(self, offer: Offer) -> None:
        state, text = self.path.trace.states[-1], self._text(offer)
        before = self.plain.picture(state)
        number = len(self.path.trace.steps) + 1
        self.path.take(offer)
        after = self.plain.picture(offer.after)
        if self.model.calls:  # an outcome may complete the line of its call, as in `path`
            shown = shown_steps(self.model, self.path.trace)
            number, last = next((n, s) for n, s in enumerate(shown, 1) if number - 1 in s.steps)
            text = text if last.call is None else str(last.text)
        print(f"{number}. {text}")
        for change in (c for c in changes(before, after) if not self.plain.of_task(c.place)):
            print(f"     {change}  (was {change.before})")
        records = added(before, after)
        for record in (*records, *other_outputs(self.plain, offer.step, state, records)):
            print(f"     {record}")
        self._verdict()
        self._list(self._offers)

    def _back(self, words: list[str]) -> None:
        if words and not words[0].isdecimal():
            raise UsageError("`back` takes a number of steps")
        shown = shown_steps(self.model, self.path.trace, self.stepper.refutation)
        count = min(int(words[0]) if words else 1, len(shown))
        kept = beginning(self.model, self.path.trace, shown[: len(shown) - count])
        self.path.back(len(self.path.trace.steps))
        for step, after in zip(kept.steps, kept.states[1:], strict=True):
            self.path.take(Offer(step, after))
        left = plural(len(shown_steps(self.model, self.path.trace)), "step")
        print(f"{plural(count, 'step')} back, {left} left")
        self._list(self._offers)

    # --- the state --------------------------------------------------------------------------

    def _verdict(self) -> None:
        """Say in a line which properties hold."""
        broken, found = self.path.broken(), self.stepper.refutation
        if found is not None and found.name not in broken:  # no single state violates it
            how = "" if found.endless is None else lasso_of(self.model, found, found.endless).text
            broken |= {f"{found.name} ({how})" if how else found.name}
        if not broken:
            names = [p.name for p in self.model.properties if p.kind == "safety"]
            others = len(self.model.properties) - len(names)
            more = [plural(others, "invariant")] if others else []
            print(f"   holds: {', '.join([*names, *more]) or 'nothing is claimed of a state'}")
            return
        red, plain = ("\x1b[1;31m", "\x1b[0m") if color(sys.stdout) else ("", "")
        print(f"   {red}violated: {', '.join(sorted(broken))}{plain}")

    def _properties(self) -> None:
        broken = self.path.broken()
        for property_ in self.model.properties:
            word = "broken" if property_.name in broken else "holds"
            print(f"  {property_.kind:<9} {property_.name:<42} {word}")

    def _state(self) -> None:
        told = self.painter.lines(self.painter.picture(self.path.trace.states[-1]))
        print("\n".join(f"  {line}" for line in told or ["as in the initial state"]))

    def _path(self) -> None:
        trace = self.path.trace
        found = self.stepper.refutation
        print(trace_text(self.model, trace, found))
        if trace.steps:
            print(f"\n{trace_diagram(self.model, trace, found=found)}")


def _has(text: str, words: list[str]) -> bool:
    return all(word in text.lower() for word in words)
