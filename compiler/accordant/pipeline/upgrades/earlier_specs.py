"""The earlier versions that `verify` checks a spec against, found without compiling it."""

from pathlib import Path

from accordant.options.settings import UpgradeSettings


def earlier_specs(settings: UpgradeSettings, path: Path, content: bytes | None) -> tuple[Path, ...]:
    """Return those of `--from`, or else of `upgrades from`. Most specs need no parser."""
    if settings.previous or content is None or b"upgrades" not in content:
        return settings.previous
    from accordant_common.text_files import TextError, decode

    from accordant.diagnostics import Diagnostics
    from accordant.syntax.parser import parse, source_of

    try:
        parsed = parse(source_of(str(path), decode(content)), Diagnostics())
    except TextError:
        return ()
    return () if parsed is None else tuple(path.parent / line.path for line in parsed.previous)
