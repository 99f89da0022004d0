"""The earlier versions that `verify` checks a spec against, found without compiling it."""

from pathlib import Path

lazy from accordant_common.text_files import TextError, decode

from accordant.options.settings import UpgradeSettings
lazy from accordant.diagnostics import Diagnostics
lazy from accordant.syntax.parser import parse, source_of


def earlier_specs(settings: UpgradeSettings, path: Path, content: bytes | None) -> tuple[Path, ...]:
    """Return those of `--from`, or else of `upgrades from`. Most specs need no parser."""
    if settings.previous or content is None or b"upgrades" not in content:
        return settings.previous
    try:
        parsed = parse(source_of(str(path), decode(content)), Diagnostics())
    except TextError:
        return ()
    return () if parsed is None else tuple(path.parent / line.path for line in parsed.previous)
