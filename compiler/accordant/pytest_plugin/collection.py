"""Specs as tests of pytest: one for each claim, and one for the spec as a whole.

A spec is verified once, by the first of its tests, as `accordant verify` does it: with the same
cache, so what was proved here or there is known to both. What no test stands for is told by the
last one; so a file's tests pass only if the command would end with exit code 0, apart from
the undecided claims that `accordant_leave_open` names.
"""

import os
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any

import pytest

from accordant.api.functions import results_of_verify
from accordant.api.results import outcomes_of, part_of
from accordant.command.arguments import settings_of
from accordant.command.options import command_line
from accordant.deadline import OutOfTime
from accordant.diagnostics import SpecError
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import known_names
from accordant.report.ci.outcome import FAILING, Outcome
from accordant.report.html.file import page_file
lazy from accordant.diagnostics.render import render

WHOLE = "as a whole"
"""The name of the test for what no other test of a spec stands for. No claim can have it."""

type Claim = tuple[str, str, int]
"""The rule and the name of an outcome, and the line of what it is about."""


class Refused(Exception):
    """A claim that is not shown to be so; the message is for people."""


class SpecFile(pytest.File):
    """The tests of one spec."""

    claims: tuple[Claim, ...] = ()

    def collect(self) -> Iterator[pytest.Item]:
        """Yield a test for each claim. What is wrong with the spec itself is told at once."""
        try:
            one = compile_file(self._named)
            self.claims, self._sizes = tuple(_claims(one)), known_names(one.model)
        except SpecError as error:
            raise self.CollectError(render(error.diagnostics, color=False)) from None
        for claim in self.claims:
            yield ClaimItem.from_parent(self, name=claim[1], claim=claim)
        yield ClaimItem.from_parent(self, name=WHOLE, claim=None)

    @property
    def _named(self) -> Path:
        """The path as someone would type it here, by which reports are remembered."""
        return Path(os.path.relpath(self.path))

    @cached_property
    def outcomes(self) -> dict[Claim, Outcome]:
        """What `accordant verify` says of the spec. Raises `Refused` if it says nothing."""
        arguments = ["verify", *self.config.getini("accordant_options"), str(self._named)]
        try:
            options = command_line(with_products=False).parse_args(arguments)
            with page_file(options.report, "verify") as page:
                # The options are shared by all specs, which have different sizes.
                settings = settings_of(VerifySettings, options)
                size = tuple(pair for pair in settings.size if pair[0] in self._sizes)
                settings = settings.leaving_open(self.config.getini("accordant_leave_open"))
                (result,) = results_of_verify(options.files, replace(settings, size=size))
                page.end(partial(part_of, result))
        except UsageError as error:
            raise Refused(f"accordant_options: {error}") from None
        except OutOfTime as error:
            raise Refused(f"unknown: {error}") from None
        return {_key(outcome): outcome for outcome in outcomes_of(result)}


class ClaimItem(pytest.Item):
    """The test of one claim; without a claim, of all that no other test stands for."""

    def __init__(self, *, claim: Claim | None, **others: Any) -> None:
        super().__init__(**others)
        self.claim = claim
        if self.config.pluginmanager.hasplugin("xdist"):
            # With `--dist loadgroup` one process verifies the spec for all of its tests.
            self.add_marker(pytest.mark.xdist_group(str(self.path)))

    @property
    def _file(self) -> SpecFile:
        assert isinstance(self.parent, SpecFile)
        return self.parent

    def runtest(self) -> None:
        """Pass if the claim is shown to be so."""
        found = self._file.outcomes
        if self.claim is not None:
            outcome = found.get(self.claim)
            if outcome is None:
                raise Refused(f"{self.name}: no verdict was reported")
            if outcome.result == "unchecked":
                pytest.skip(outcome.message)
            is_named = self.name in self.config.getini("accordant_leave_open")
            is_liveness = outcome.rule in ("eventually", "possible")
            if is_named and is_liveness and outcome.result == "unknown":
                pytest.skip(f"left open: {outcome.message}")
            _judge([outcome])
            return
        _judge(outcome for key, outcome in found.items() if key not in self._file.claims)

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        """Return what is wrong in the words of the spec, and no traceback."""
        if isinstance(excinfo.value, Refused):
            return str(excinfo.value)
        return super().repr_failure(excinfo)

    def reportinfo(self) -> tuple[Path, int | None, str]:
        """Return the place of the claim, and how the test is called."""
        return self.path, self.claim[2] - 1 if self.claim else None, self.name


def _judge(outcomes: Iterable[Outcome]) -> None:
    """Raise `Refused` with all that is not well."""
    wrong = [outcome for outcome in outcomes if outcome.result in FAILING]
    if wrong:
        raise Refused("\n\n".join(map(_text, wrong)))


def _text(outcome: Outcome) -> str:
    place = "" if outcome.place is None else f"{outcome.place.file}:{outcome.place.line}: "
    return "\n\n".join(filter(None, (place + outcome.message, outcome.details)))


def _key(outcome: Outcome) -> Claim:
    return outcome.rule, outcome.name, 0 if outcome.place is None else outcome.place.line


def _claims(one: Compiled) -> Iterator[Claim]:
    """Yield what is known of each claim before there is a verdict, in the order of the spec."""
    model, found = one.model, list[Claim]()
    for fact in model.facts:
        found.append(("fact", fact.name, fact.span.line if fact.span else 0))
    for property_ in model.properties:
        line = property_.span.line if property_.span else 0
        found.append((property_.kind, property_.name, line))
    for action in model.actions:
        for assertion in action.assertions:
            line = assertion.span.line if assertion.span else 0
            found.append(("assertion", assertion.name, line))
    for possibility in model.possibilities:
        line = possibility.span.line if possibility.span else 0
        found.append(("possible", possibility.name, line))
    for eventuality in model.eventualities:
        line = eventuality.span.line if eventuality.span else 0
        found.append(("eventually", eventuality.name, line))
    found += (("on_demand", name, span.line) for name, span in model.on_demand)
    for claim in model.linearizabilities:
        found.append(("linearizable", claim.name, claim.span.line if claim.span else 0))
    for scenario in model.scenarios:
        found.append(("scenario", scenario.name, scenario.span.line if scenario.span else 0))
    yield from sorted(dict.fromkeys(found), key=lambda claim: claim[2])
