"""`accordant step`: an execution of a small cluster, taken by hand."""

from __future__ import annotations

import argparse
import pathlib
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress

from accordant import library
from accordant.command.console import color
from accordant.describe.clocks import readings
from accordant.describe.executions import describe_step, shown_steps, trace_diagram, trace_text
from accordant.describe.scenario import scenario_text
from accordant.describe.states import Painter, added, changes
from accordant.diagnostics import Code, Source, SpecError
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_source
from accordant.model.system import Ticked
from accordant.modelcheck.interactive import NoInstance, Offer, Path, small_scope
from accordant.modelcheck.scenarios.search import decide
from accordant.pipeline.sizes import instance_sizes
from accordant.pipeline.spec_file import replace_text
from accordant.report.text.plurals import plural
from accordant.verdict import Reachable

_SHOWN = 30
"""How many steps are listed at once."""

_CHECKING = 10.0
"""Seconds for which it is looked whether an execution fits a scenario that was made of one."""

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
    "  quit           exit, as does the end of the input\n"
)


def run(options: argparse.Namespace) -> int:
    """Offer steps, and take those that are read from standard input, to its end."""
    one = compile_file(options.file)
    try:
        path = Path(one.model, small_scope(one.model, instance_sizes(options.size, one.model)))
    except NoInstance as error:
        raise UsageError(f"--size: {error}") from None
    session = _Session(one, path)
    session.begin()
    for line in _lines():
        words = line.split()
        if words == ["quit"]:
            break
        session.obey(words)
    return 0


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
    def __init__(self, one: Compiled, path: Path) -> None:
        self.one = one
        self.model = one.model
        self.path = path
        self.painter = Painter(one.model, path.trace.states[0])
        self.plain = Painter(one.model, path.trace.states[0], plain=True)
        self.commands: Mapping[str, Callable[[list[str]], None]] = {
            "all": lambda _: self._list(self.path.offers, all_=True),
            "back": self._back,
            "state": lambda _: self._state(),
            "properties": lambda _: self._properties(),
            "path": lambda _: self._path(),
            "scenario": lambda words: print(self._scenario(words)[0], end=""),
            "save": self._save,
            "help": lambda _: print(HELP, end=""),
        }

    def begin(self) -> None:
        """Say what there is, and offer the first steps."""
        print(f"{self.one.source.path}: {self.model.name}")
        start = self.path.trace.states[0]
        for line in self.painter.elements(start):
            print(f"  {line}")
        for place, value in self.painter.constants(start).items():
            print(f"  {place} = {value}")
        print("choose a step by its number or by words from it; `help` lists the commands")
        self._list(self.path.offers)

    def obey(self, words: list[str]) -> None:
        """Do what a line says. What can't be done is told, and changes nothing."""
        if not words:
            self._list(self.path.offers)
        elif words[0] in self.commands:
            try:
                self.commands[words[0]](words[1:])
            except UsageError as error:
                print(error)
        else:
            self._choose(words)

    # --- steps ------------------------------------------------------------------------------

    def _text(self, offer: Offer) -> str:
        text = str(describe_step(self.painter, offer.step, self.path.trace.states[-1]))
        if not isinstance(offer.step.action.trigger, Ticked):
            return text
        clocks = readings(self.path.model, offer.after, self.painter.naming)
        return f"{text}, until {', '.join(f'{place} = {value}' for place, value in clocks)}"

    def _list(self, offers: list[Offer], *, all_: bool = False) -> None:
        """List steps by their numbers among all that are offered."""
        numbers = {id(offer): n for n, offer in enumerate(self.path.offers, 1)}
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
        offers = self.path.offers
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
        before, text = self.plain.picture(self.path.trace.states[-1]), self._text(offer)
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
        for record in added(before, after):
            print(f"     {record}")
        self._verdict()
        self._list(self.path.offers)

    def _back(self, words: list[str]) -> None:
        if words and not words[0].isdecimal():
            raise UsageError("`back` takes a number of steps")
        count = self.path.back(int(words[0]) if words else 1)
        left = plural(len(shown_steps(self.model, self.path.trace)), "step")
        print(f"{plural(count, 'step')} back, {left} left")
        self._list(self.path.offers)

    # --- the state --------------------------------------------------------------------------

    def _verdict(self) -> None:
        """Say in a line which properties hold."""
        broken = self.path.broken()
        if not broken:
            names = [p.name for p in self.model.properties if p.kind == "safety"]
            others = len(self.model.properties) - len(names)
            more = [plural(others, "invariant")] if others else []
            print(f"   holds: {', '.join([*names, *more]) or 'nothing is claimed'}")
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
        print(trace_text(self.model, trace))
        if trace.steps:
            print(f"\n{trace_diagram(self.model, trace)}")

    # --- the scenario -----------------------------------------------------------------------

    def _scenario(self, words: list[str]) -> tuple[str, str]:
        """Return the path as a scenario, and the spec with it. It is made sure that it happens."""
        if len(words) != 1 or not re.fullmatch(r"[a-z]\w*", words[0]):
            raise UsageError("a scenario needs a name, such as `save two_leaders`")
        if not self.path.trace.steps:
            raise UsageError("no step was taken")
        name, problem = words[0], ""
        broken = self.path.broken()
        shown = [p.name for p in self.model.properties if p.name in broken]
        for mark in ("", "_"):
            text = scenario_text(
                self.model, self.path.trace, name, shown[0] if shown else None, mark
            )
            whole = f"{self.one.source.text.rstrip()}\n\n{text}"
            try:
                model = compile_source(Source(self.one.source.path, whole)).model
            except SpecError as error:
                problem = error.diagnostics[0].message
                if error.diagnostics[0].code is Code.SHADOWED_NAME:
                    continue
                break
            scenario = next(s for s in model.scenarios if s.name == name)
            result = decide(model, scenario, _CHECKING)
            if not isinstance(result.verdict, Reachable):
                print(f"the scenario could not be reproduced: {result.verdict.reason}")
            return text, whole
        raise UsageError(f"this path cannot be written as a scenario: {problem}")

    def _save(self, words: list[str]) -> None:
        place = pathlib.Path(self.one.source.path).resolve()
        if place.is_relative_to(library.ROOT) and not place.is_relative_to(pathlib.Path.cwd()):
            name = place.relative_to(library.ROOT / "specs").with_suffix("").as_posix()
            raise UsageError(f"{name} is bundled; copy it first: accordant library --copy {name}")
        text, whole = self._scenario(words)
        replace_text(self.one.source, whole)
        self.one = compile_source(Source(self.one.source.path, whole))
        print(text, end="")
        print(f"{self.one.source.path}: written")


def _has(text: str, words: list[str]) -> bool:
    return all(word in text.lower() for word in words)
