"""One run of the translation validator, under a time limit and through the cache."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from msgspec import structs

from accordant.cache import Cache, default_directory, key_of
from accordant.deadline import Deadline, OutOfTime, limited
from accordant.emit.identity import spec_hash
from accordant.emit.interface.upgrades import Previous
from accordant.frontend import Compiled
from accordant.interrupts import interruptible
from accordant.pipeline.context import Call
from accordant.typecheck.tree import checked
from accordant.validation.result import Check, Status, Validation
lazy from accordant.prove.light import keep_memory
lazy from accordant.validation.upgrade_code import UpgradeCode
lazy from accordant.validation.validator import validate

_ROUNDING: Final = 0.05
"""The solver's timer counts whole milliseconds on another clock, so it may fire a little early."""


@dataclass(frozen=True, slots=True)
class Validated:
    """The verdicts on a module. Unless it ran `out_of_time`, they are the same in every run."""

    checks: tuple[Check, ...]
    out_of_time: bool = False

    @property
    def status(self) -> Status:
        """The worst verdict."""
        return Validation(self.checks).status

    def shifted(self, lines: int) -> Validated:
        """Return the verdicts for the same code under a header that is longer by `lines`."""
        checks = (replace(c, line=None if c.line is None else c.line + lines) for c in self.checks)
        return replace(self, checks=tuple(checks))


def validated(
    source: str,
    one: Compiled,
    seconds: float,
    cached: bool,
    call: Call,
    upgrades: Sequence[Previous] = (),
) -> Validated:
    """Validate the text of a module against a spec's model, with its code for `upgrades`."""
    if not cached:
        return _run(source, one, upgrades, seconds, call)
    # A model is a function of its checked protocol, and `Cache` adds Accordant's own sources.
    protocols = [one.protocol]
    for previous in upgrades:
        protocols += filter(None, (previous.protocol, previous.migration))
    cache = Cache(default_directory())
    key = key_of("validation", source, *map(_program, protocols))
    found = cache.get(key, Validated)
    if found is None:
        found = _run(source, one, upgrades, seconds, call)
        if not found.out_of_time:
            cache.put(key, found)
    return found


def _program(protocol: checked.Protocol) -> checked.Protocol:
    return structs.replace(protocol, source=None, imports=())


def upgrade_code(upgrades: Sequence[Previous]) -> Iterator[UpgradeCode]:
    """Yield the code that a module runs at its `upgrades`."""
    for previous in upgrades:
        version = spec_hash(previous.protocol)
        yield UpgradeCode(version, "old", previous.protocol)
        if previous.migration is not None:
            yield UpgradeCode(version, "migration", previous.migration)


def _run(
    source: str, one: Compiled, upgrades: Sequence[Previous], seconds: float, call: Call
) -> Validated:
    keep_memory()  # each query has a solver of its own
    deadline, done = Deadline(seconds), dict[str, Check]()

    def progress(check: Check) -> None:
        if check.title not in done or done[check.title].status == "validated":
            done[check.title] = check
        call.advance(len(done), None, f"validating {check.title}")

    def work() -> Validation:
        code = tuple(upgrade_code(upgrades))
        return validate(
            source, one.protocol, one.model, upgrades=code, seconds=seconds, progress=progress
        )

    try:
        with interruptible(give_up=None):
            checks = limited(seconds, work).checks
    except OutOfTime:  # a part has several verdicts, so none is known to be complete
        found = (check for check in done.values() if check.status != "validated")
        rest = Check("", "the remaining parts", "undecided", "the time limit was reached")
        return Validated((*found, rest), out_of_time=True)
    complete = all(check.status == "validated" for check in checks)
    return Validated(checks, not complete and deadline.remaining < _ROUNDING)
