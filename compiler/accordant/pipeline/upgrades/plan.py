"""Which versions `verify --from` and `build --from` are about, and what is asked of them."""

from dataclasses import dataclass
from difflib import get_close_matches
from itertools import pairwise
from pathlib import Path

from accordant_common.text_files import printable
lazy from accordant_runtime.load import load

from accordant.diagnostics import Code, Diagnostic, Diagnostics, SpecError
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_within, is_built_from
from accordant.options.settings import MODES, Mode, UpgradeSettings
from accordant.syntax import parse, tree


@dataclass(frozen=True, slots=True)
class Plan:
    """An upgrade to `new`; `old` is oldest first. Without a `mode`, all modes are checked.

    If it `has_modules`, a version was named by its module and not by its spec.
    """

    old: tuple[Compiled, ...]
    new: Compiled
    mode: Mode | None
    has_modules: bool = False

    @property
    def earlier(self) -> tuple[Mode | None, ...]:
        """The modes that the specs declare for the earlier upgrades of a chain."""
        return tuple(_declared(later, one) for one, later in pairwise(self.old))

    def declared(self, old: Compiled) -> Mode | None:
        """Return the mode that the new spec declares for the upgrade from one of the versions."""
        return _declared(self.new, old)

    @property
    def arguments(self) -> str:
        """The arguments that name this upgrade on the command line."""
        parts = [self.new.source.path, *(f"--from {one.source.path}" for one in self.old)]
        return " ".join(parts + ([f"--mode {self.mode}"] if self.mode else []))


def plan_of(new: Compiled, settings: UpgradeSettings) -> Plan | None:
    """Return the upgrade that the options name, or else the spec's `upgrades from` lines."""
    declared = {Path(new.source.path).parent / line.path: line for line in _lines(new)}
    paths = settings.previous or tuple(declared)
    if not paths:
        if settings.mode is not None:
            raise UsageError("--mode needs --from")
        return None
    for path, line in declared.items():
        if not settings.previous and not path.is_file():
            message = f"there is no file {path}"
            advice = "the path is relative to this spec"
            raise SpecError((Diagnostic(Code.CANNOT_READ, message, line.span, advice),))
    old = tuple(_compiled(path, settings.timeout) for path in paths)
    for one in old:
        if one.protocol.name != new.protocol.name:
            raise UsageError(
                f"{one.source.path} is protocol {one.protocol.name}, so it is not a version of "
                f"{new.protocol.name}"
            )
    modules = any(path.suffix == ".py" for path in paths)
    return Plan(old, new, settings.mode or _declared(new, old[-1]), modules)


def version_section(old: Compiled) -> str:
    """Return the section of the proof file for an earlier version."""
    return f"version {printable(Path(old.source.path).name)}"


def _declared(new: Compiled, old: Compiled) -> Mode | None:
    """Return the mode that a spec's `upgrades from` line names for a version."""
    folder = Path(new.source.path).parent
    modes = {(folder / line.path).resolve(): _mode(line) for line in _lines(new)}
    return modes.get(Path(old.source.path).resolve())


def _lines(one: Compiled) -> tuple[tree.Previous, ...]:
    parsed = parse(one.source, Diagnostics()) if one.protocol.previous else None
    return () if parsed is None else parsed.previous


def _mode(line: tree.Previous) -> Mode | None:
    if line.mode is None:
        return None
    for mode in MODES:
        if mode == line.mode.text:
            return mode
    close = get_close_matches(line.mode.text, MODES, 1) or MODES
    advice = "write " + " or ".join(f"`by {mode}`" for mode in close)
    message = f"`{line.mode.text}` is not a mode of upgrading"
    raise SpecError((Diagnostic(Code.UNKNOWN_NAME, message, line.mode.span, advice),))


def _compiled(path: Path, seconds: float) -> Compiled:
    """Compile a spec, or the spec that a module was built from."""
    if path.suffix != ".py":
        return compile_within(path, seconds)
    module = load(path)
    place = path.parent / module.SPEC
    one = compile_within(place, seconds) if place.is_file() else None
    if one is None or not is_built_from(module, one):
        raise UsageError(
            f"--from: {place} is no longer the spec that {path} was built from; "
            "name a copy of that spec, for example from version control"
        )
    return one
