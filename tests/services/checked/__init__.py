"""Right and wrong adapters for `check-adapter`. Its processes import them, so they import little.

Each imports its spec's module from the folder into which `write_module` has put it.
"""

from pathlib import Path

HERE = Path(__file__).parent


def write_module(name: str, folder: Path) -> Path:
    """Generate the module `NAME_module` of a spec in this folder, without a proof."""
    from accordant.emit import emit
    from accordant.frontend import compile_file

    path = folder / f"{name}_module.py"
    protocol = compile_file(HERE / f"{name}.accord").protocol
    path.write_text(emit(protocol, spec_path=f"{name}.accord", proved=False))
    return path
