"""The specs of these tests, and edits of them."""

from pathlib import Path

FOLDER = Path(__file__).parent / "specs"


def text_of(name: str, old: str = "", new: str = "", invariants: bool = True) -> str:
    """Return a spec with one text replaced, with or without its invariants."""
    text = (FOLDER / f"{name}.accord").read_text("utf-8")
    assert old in text
    return (text if invariants else text.partition("\ninvariant")[0]).replace(old, new)
