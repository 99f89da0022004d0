"""The manual by topic. A topic is a page or a section, named after its heading."""

import re
from typing import Final

from accordant import library

_PAGES: Final = {
    "reference/specs/language.md": r"#{2,3} .*",
    "reference/specs/liveness.md": r"# .*",
    "reference/specs/model-checking.md": r"### The stable network",
    "quick-start.md": r"# .*",
    "concepts.md": r"# .*",
    "protocols/protocol.md": r"# .*",
    "protocols/failed-proof.md": r"# .*",
    "protocols/protocol-testing.md": r"# .*",
    "protocols/protocol-running.md": r"# .*",
    "protocols/protocol-progress.md": r"# .*",
    "backend/services.md": r"# .*",
    "backend/service-proofs.md": r"# .*",
    "backend/claims.md": r"# .*",
    "backend/progress.md": r"# .*",
    "backend/testing.md": r"# .*",
    "backend/running.md": r"# .*",
    "backend/own-tables.md": r"# .*",
    "backend/from-code.md": r"# .*",
    "backend/isolation.md": r"# .*",
    "protocols/proof-recipes.md": r"# .*",
}
"""The pages that pyproject.toml installs, and their headings that are topics."""

_FENCE_OR_HEADING: Final = re.compile(r"^```(?s:.*?)^```$|^(#+) (.*)$", re.MULTILINE)


def topics() -> dict[str, tuple[str, str]]:
    """Return the heading and the text of each topic by its name. The text includes subsections."""
    found = {}
    for page, wanted in _PAGES.items():
        text = (library.ROOT / "docs" / page).read_text("utf-8")
        headings = [one for one in _FENCE_OR_HEADING.finditer(text) if one[1]]
        for index, one in enumerate(headings):
            if re.fullmatch(wanted, one[0]):
                ends = (h.start() for h in headings[index + 1 :] if len(h[1]) <= len(one[1]))
                name = "-".join(_words(one[2].partition(":")[0].removeprefix("The ")))
                found[name] = one[2], text[one.start() : next(ends, None)].rstrip() + "\n"
    return found


def section(topic: str) -> str:
    """Return the topic of that name, or else all with these words in their heading.

    Raises `LookupError`, whose message lists the topics.
    """
    known, words = topics(), _words(topic)
    for name in ("-".join(words), "-".join(words) + "s"):
        if name in known:
            return known[name][1]
    texts = [
        text
        for heading, text in known.values()
        if words
        and all(re.search(rf"\b{w.removesuffix('s') or w}", heading.lower()) for w in words)
    ]
    if texts:
        return "\n".join(one for one in texts if sum(one in other for other in texts) == 1)
    mention = re.compile(rf"(?<![^\W_]){re.escape(topic)}s?(?![^\W_])", re.IGNORECASE)
    near = [name for name, (_, text) in known.items() if words and mention.search(text)]
    listed = f"{'these mention it:' if near else 'the topics are'} {', '.join(near or known)}"
    raise LookupError(f"there is no topic {topic!r}; {listed}")


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.lower())
