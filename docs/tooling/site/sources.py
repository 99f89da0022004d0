"""Makes Sphinx's sources from docs/, and from the files outside it that pages link to.

Those files appear under repository/, so the same link works in the repository and on the site. A
Markdown file becomes a page, whose links are followed in turn. A source file becomes a page with
its highlighted text, and a folder a page that lists its files. A link to a missing file is left as
it is, and Sphinx reports it.

The navigation is read from docs/contents.md. Each heading of level two is a section, and each list
item that begins with a link is a page. An item of a numbered list keeps its number.
"""

import posixpath
import re
from pathlib import Path

_INDEX = "docs/index.md"
_CONTENTS = "docs/contents.md"
_COPIED = (".png", ".svg")
_LANGUAGES = {".accord": "accord", ".py": "python", ".toml": "toml", ".json": "json"}
_CODE_OR_LINK = re.compile(
    r"^ *(?P<fence>```+)(?s:.*?)^ *(?P=fence)$|`[^`\n]+`|(?<=\]\()(?P<path>[^)\s#:]+)(?=[)#])",
    re.MULTILINE,
)
_ENTRY = re.compile(r"^(?:- |(\d+\. ))\[([^]]+)\]\(([^)#]+)\)", re.MULTILINE)
_WHOLE_WIDTH = "---\nhide-toc: true\n---\n"
_NOT_IN_NAVIGATION = "---\norphan: true\n---\n"
_NOT_SEARCHED = "---\norphan: true\nnosearch: true\n---\n"


def write_sources(root: Path, sources: Path) -> None:
    """Write the sources for the repository at `root` into a new folder."""
    unwritten = {page.relative_to(root).as_posix() for page in root.glob("docs/**/*.md")}
    written: set[str] = set()
    while unwritten:
        path = unwritten.pop()
        written.add(path)
        target = sources / _on_site(path)
        target.parent.mkdir(parents=True, exist_ok=True)
        if path.endswith(_COPIED):
            target.write_bytes((root / path).read_bytes())
        elif path.endswith(".md"):
            text, linked = _page(root, path)
            target.write_text(text, "utf-8")
            unwritten |= linked - written
        else:
            target.write_text(_listing(root, path), "utf-8")


def _on_site(path: str) -> str:
    """Return the source that stands for a path in the repository."""
    inside = path.removeprefix("docs/") if path.startswith("docs/") else f"repository/{path}"
    return inside if path.endswith((".md", *_COPIED)) else f"{inside}.md"


def _page(root: Path, page: str) -> tuple[str, set[str]]:
    """Return a page with the links that it has on the site, and the paths that it links to."""
    linked = set()

    def moved(found: re.Match[str]) -> str:
        if found["path"] is None:
            return found[0]
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), found["path"]))
        if path.startswith(("..", "/")) or not (root / path).exists():
            return found[0]
        linked.add(path)
        return posixpath.relpath(_on_site(path), posixpath.dirname(_on_site(page)) or ".")

    text = _CODE_OR_LINK.sub(moved, (root / page).read_text("utf-8"))
    if page == _INDEX:
        text = _WHOLE_WIDTH + text + _navigation(_page(root, _CONTENTS)[0])
    elif page == "README.md":  # its title is that of the front page
        text = _NOT_IN_NAVIGATION + re.sub(r"\A# .*", "# Overview", text)
    elif not page.startswith("docs/"):
        text = _NOT_IN_NAVIGATION + text
    return text, linked


def _navigation(contents: str) -> str:
    trees = []
    for section in re.split(r"(?m)^## ", contents)[1:]:
        title = section.partition("\n")[0]
        pages = "".join(f"{n}{name} <{link}>\n" for n, name, link in _ENTRY.findall(section))
        trees.append(f"\n```{{toctree}}\n:hidden:\n:caption: {title}\n\n{pages}```\n")
    return "".join(trees)


def _listing(root: Path, path: str) -> str:
    """Return the page that shows a source file or a folder."""
    source = root / path
    if source.is_dir():
        names = sorted(one.name for one in source.iterdir() if not one.name.startswith((".", "__")))
        body = "This folder of the repository has:\n\n" + "\n".join(f"- `{one}`" for one in names)
    else:
        language = _LANGUAGES.get(source.suffix, "text")
        body = f"````{language}\n{source.read_text('utf-8').rstrip()}\n````"
    return f"{_NOT_SEARCHED}# {path}\n\n{body}\n"
