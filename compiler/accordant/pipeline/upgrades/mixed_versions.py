"""The module that runs several versions of a spec, for the simulator and trace validation."""

import atexit
import json
import shutil
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from itertools import pairwise
from pathlib import Path

from accordant_runtime.contract import Module
from accordant_runtime.load import load, locate
from accordant_runtime.schedule import Schedule
from accordant_runtime.versions import upgrades

from accordant.conformance.versions import incarnations
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant.emit.interface.upgrades import legacy_hash
from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.options.settings import MODES, Mode, UpgradeSettings
from accordant.pipeline.upgrades.plan import Plan, plan_of
from accordant.pipeline.upgrades.records import previous
from accordant.upgrade import Composed, Incompatible, compose
from accordant.upgrade.conversions import check_direct_conversions


@dataclass(frozen=True, slots=True)
class Mixed:
    """A composition, and the module that runs the code of its versions; `path` is a temporary file.

    `arguments` are the options that name the upgrade on the command line.
    """

    composed: Composed
    module: Module
    path: Path
    arguments: str


def upgrade_of(new: Compiled, old: Sequence[Path], mode: Mode | None) -> Plan:
    """Return the upgrade that `--from` and `--mode` name, or else the spec's `upgrades from`."""
    plan = plan_of(new, UpgradeSettings(previous=tuple(old), mode=mode))
    if plan is None:
        raise UsageError("name the earlier version with --from")
    return plan


def for_simulation(plan: Plan, built: Module | None, replay: Path | Schedule | None) -> Mixed:
    """Return the mixed module for a campaign, or for the schedule to `replay`.

    Without a mode it is that of the schedule, or else the most that `built` says was proved.
    """
    if plan.mode is None and (wanted := _hash_of(replay)):
        for composed in _compositions(plan, MODES):
            if spec_hash(composed.protocol) == wanted:
                return _mixed(composed, built)
    entry = None if built is None else upgrades(built).get(spec_hash(plan.old[-1].protocol))
    modes: tuple[Mode, ...] = ("rolling", "stop")
    if entry is not None and entry.proved == "stop":
        modes = ("stop",)
    elif entry is not None and entry.rollback:
        modes = ("rollback",)
    return _mixed(next(_compositions(plan, modes)), built)


def for_traces(
    files: Sequence[Path],
    new: Compiled,
    built: Module,
    old: Sequence[Path] = (),
    mode: Mode | None = None,
    *,
    properties: bool = True,
) -> tuple[Module, Compiled]:
    """Return the module and the spec to check traces against; `built` is the module of `new`.

    If the traces have other versions, these are `old` or the spec's `upgrades from`. Without a
    `mode`, it is the one that the traces show. A full stop conforms to the rolling model too, but
    the `properties` need not hold there.
    """
    if not (old or new.protocol.previous):
        return built, new  # the reader reports a version that is not known
    runs = [run for file in files for run in incarnations(file)]
    ran = {run.sha256 for run in runs}
    if ran <= _hashes(new):
        return built, new
    plan = upgrade_of(new, old, mode)
    known = [*plan.old, new]
    order = {sha: index for index, one in enumerate(known) for sha in _hashes(one)}
    if unknown := sorted(ran - order.keys()):
        raise UsageError(
            f"a node ran the version {unknown[0][:12]}, which is none of those given; "
            "name its spec with --from"
        )
    first, last = min(map(order.__getitem__, ran)), max(map(order.__getitem__, ran))
    if first == last:
        return load(_written(_text(known[first]))), known[first]
    changes = [order[b.sha256] - order[a.sha256] for a, b in pairwise(runs) if a.path == b.path]
    ended = max(run.end for run in runs if order[run.sha256] < last)
    stopped = ended < min(run.start for run in runs if order[run.sha256] == last)
    entry = upgrades(built).get(spec_hash(known[last - 1].protocol))
    stopped = stopped and (properties if entry is None else entry.proved != "rolling")
    modes: tuple[Mode, ...] = ("stop", "rolling") if stopped else ("rolling", "stop")
    modes = ("rollback",) if any(change < 0 for change in changes) else modes
    plan = Plan(tuple(known[first:last]), known[last], plan.mode)
    mixed = _mixed(next(_compositions(plan, modes)), built if known[last] is new else None)
    return mixed.module, mixed.composed


def _hashes(one: Compiled) -> set[str]:
    return {spec_hash(one.protocol), legacy_hash(one.protocol)}


def _hash_of(replay: Path | Schedule | None) -> object:
    """Return the hash in a schedule. What is wrong with its file is reported when it is read."""
    if isinstance(replay, Path):
        with suppress(OSError, ValueError, AttributeError, RecursionError):
            return json.loads(replay.read_bytes()).get("spec_sha256")
    return replay.spec_sha256 if isinstance(replay, Schedule) else None


def _compositions(plan: Plan, modes: Iterable[Mode]) -> Iterator[Composed]:
    """Yield the compositions in the plan's mode, or else in `modes`; raise if there is none."""
    errors, tried = [], (plan.mode,) if plan.mode else tuple(modes)
    for mode in tried:
        try:
            yield compose(plan.old, plan.new, mode)
        except Incompatible as error:
            errors.append(error)
    if len(errors) == len(tried):
        raise errors[0]


def _mixed(composed: Composed, built: Module | None) -> Mixed:
    """Write and load the module. It runs `built` itself if that has the conversions."""
    specs = [version.compiled for version in composed.versions]
    check_direct_conversions([one.protocol for one in specs])
    texts = [_text(one, before) for before, one in zip([None, *specs], specs, strict=False)]
    if built is not None and spec_hash(specs[-2].protocol) in upgrades(built):
        texts[-1] = locate(built).read_text(encoding="utf-8")
    versions = [(text, dict(v.names)) for text, v in zip(texts, composed.versions, strict=True)]
    parts = "flag", "born", "upgrade", "rollback", "stop", "migrated"
    changes = [{part: getattr(step, part) for part in parts} for step in composed.steps]
    path = _written(
        f"{_text(composed)}\n"
        "from accordant_runtime.simulation.mixed import mix as _mix\n"
        f"_mix(globals(), {versions!r}, {changes!r})\n"
    )
    options = [f"--from {one.source.path}" for one in specs[:-1]]
    arguments = " ".join([*options, f"--mode {composed.steps[-1].mode}"])
    return Mixed(composed, load(path), path, arguments)


def _text(one: Compiled, before: Compiled | None = None) -> str:
    entries = () if before is None else (previous(before, one, proved=None),)
    return emit(one.protocol, spec_path=Path(one.source.path).name, proved=False, upgrades=entries)


def _written(text: str) -> Path:
    path = _directory() / f"mixed_{sha256(text.encode()).hexdigest()[:16]}.py"
    path.write_text(text, encoding="utf-8")
    return path


@cache
def _directory() -> Path:
    """Return a directory that lasts as long as the process, since results render lazily."""
    path = Path(tempfile.mkdtemp(prefix="accordant-"))
    atexit.register(shutil.rmtree, path, ignore_errors=True)
    return path
