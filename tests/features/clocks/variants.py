"""The specs of these tests, and edits of them."""

from pathlib import Path

from accordant.frontend import Compiled

from tests.compiling import compile_text

FOLDER = Path(__file__).parent / "specs"
NAMES = sorted(path.stem for path in FOLDER.glob("*.accord"))


def variant(name: str, old: str = "", new: str = "", more: str = "") -> Compiled:
    """Return a spec with one text replaced, and with further declarations."""
    text = (FOLDER / f"{name}.accord").read_text("utf-8")
    assert old in text
    return compile_text(text.replace(old, new) + more)
