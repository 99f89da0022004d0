"""`accordant init`: a protocol that is proved, a test of it and a CI file, to begin with."""

import argparse
import os
import re
from pathlib import Path
from string import Template
from typing import Final

from accordant import library
from accordant.command.options import command_line
from accordant.command.origin import installed_requirement
from accordant.command.publish import run_published
from accordant.errors import UsageError

_SKILL_FOLDERS: Final = (".agents/skills", ".claude/skills")
"""Where coding agents look for a project's skills. No one folder is read by all of them."""


def run(options: argparse.Namespace) -> int:
    """Write the files, prove the spec and build it; nothing that is there is written over."""
    name = options.name or options.kind
    if re.fullmatch(r"[a-z][a-z0-9_]*", name) is None:
        raise UsageError(f"`{name}` is not a valid name: use lowercase letters, digits and `_`")
    spec, module = Path(f"{name}.accord"), Path("generated", f"{name}.py")
    files = _files(options.kind, name, module)
    taken = [str(path) for path in (*files, module) if os.path.lexists(path)]
    if taken:
        raise UsageError(f"{taken[0]} already exists; nothing was written")
    requirements, needed = Path("requirements.txt"), installed_requirement()
    if not os.path.lexists(requirements):
        files[requirements] = f"{needed.text}pytest\n"
    agents = Path("AGENTS.md")
    if not os.path.lexists(agents):
        template = Template((library.ROOT_OF_STARTERS / agents).read_text("utf-8"))
        files[agents] = template.substitute(name=name, module=module.as_posix())
    try:
        for path, text in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, "utf-8")
            print(f"{path}: written", flush=True)
    except OSError as error:
        raise UsageError(f"cannot write {error.filename}: {error.strerror}") from None
    for folder in _SKILL_FOLDERS:
        _install_skill(Path(folder, "accordant", "SKILL.md"))
    if agents not in files:
        print(f"{agents}: left unchanged; tell coding agents there to read `accordant guide`")
    if requirements not in files:
        print(f"{requirements}: left unchanged; the workflow needs these lines in it:")
        print(f"{needed.text}pytest")
    if needed.caveat:
        print(f"note: {needed.caveat}; the comment for {requirements} says what to do")
    building = command_line(with_products=False).parse_args(
        ["build", str(spec), "--output", str(module.parent)]
    )
    code = run_published(building.run, building)
    if code == 0:
        print(f"next: `pytest`, then change {spec} and run `accordant verify {spec}`")
    return code


def _install_skill(path: Path) -> None:
    """Copy the skill, unless one is there. The project works without it, so a failure is a note."""
    if os.path.lexists(path):
        print(f"{path}: left unchanged")
        return
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(library.SKILL.read_bytes())
    except OSError as error:
        print(f"note: cannot write {path}: {error.strerror}; the skill is in {library.SKILL}")
    else:
        print(f"{path}: written", flush=True)


def _files(kind: str, name: str, module: Path) -> dict[Path, str]:
    """Return the texts of the files that are named after the protocol."""
    folder = library.ROOT_OF_STARTERS
    title = "".join(part.capitalize() for part in name.split("_"))
    spec = (folder / f"{kind}.accord").read_text("utf-8")
    test = Template((folder / f"{kind}.py.txt").read_text("utf-8"))
    workflow = Template((folder / "ci.yml").read_text("utf-8"))
    return {
        Path(f"{name}.accord"): re.sub(r"\Aprotocol \w+", f"protocol {title}", spec),
        Path(f"test_{name}.py"): test.substitute(module=module.as_posix()),
        Path(".github", "workflows", f"{name}.yml"): workflow.substitute(name=name),
    }
