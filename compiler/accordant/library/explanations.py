"""The long form of each diagnostic: what it means, a spec that shows it, and how to mend that.

The text is diagnostics.md, beside this file. A section is a code and its title, then text; its
first example gives the diagnostic, and the second does not.
"""

import re
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

PAGE: Final = Path(__file__).with_name("diagnostics.md")


@dataclass(frozen=True, slots=True)
class Explanation:
    """One section of the page: `text` is Markdown, without links, which lead to other pages."""

    code: str
    title: str
    text: str

    @property
    def plain(self) -> str:
        """The text for a terminal, where examples are indented."""
        lines, within = [], False
        for line in self.text.splitlines():
            if line.startswith("```"):
                within = not within
            else:
                lines.append(f"    {line}".rstrip() if within else line)
        return f"{self.code}: {self.title}\n\n" + "\n".join(lines) + "\n"


@cache
def explanations() -> dict[str, Explanation]:
    """Return the explanations by code, in the order of the page."""
    page = re.sub(r"\[([^]]+)\]\([^)]+\)", r"\1", PAGE.read_text("utf-8"))
    parts = re.split(r"^## ([EW]\d{3}): (.*)\n", page, flags=re.MULTILINE)
    sections = zip(parts[1::3], parts[2::3], parts[3::3], strict=True)
    return {code: Explanation(code, title, text.strip()) for code, title, text in sections}
