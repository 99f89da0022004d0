"""A job reads only specs in the server's folder."""

from pathlib import Path

import pytest
from accordant.errors import UsageError
from accordant.mcp_server.folder import confined

OTHER = "../project2/other.accord"


@pytest.fixture(autouse=True)
def links(folder: Path) -> None:
    Path("link.accord").symlink_to(OTHER)
    Path("beside").symlink_to("../project2")
    Path("../project2/back.accord").symlink_to(folder / "once.accord")
    Path("lib").mkdir()
    Path("lib/indirect.accord").write_text("protocol Indirect\nimport deep\n")
    Path("lib/deep.accord").symlink_to(f"../{OTHER}")


@pytest.mark.parametrize(
    "name",
    [
        OTHER,
        "../project2/missing.accord",
        "link.accord",
        "beside/other.accord",
        "beside/../other.accord",
        "beside/back.accord",
    ],
)
def test_a_path_that_leads_out_is_refused(name: str, folder: Path) -> None:
    for path in (name, str(folder / name)):
        with pytest.raises(UsageError, match="is outside the server's folder"):
            confined(path)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("import link", "x.accord:2: link.accord is outside"),
        ("from beside.other import Private", "x.accord:2: beside/other.accord is outside"),
        ("import lib.indirect", "lib/indirect.accord:2: lib/deep.accord is outside"),
        (f'upgrades from "{OTHER}"', f"x.accord:2: {OTHER} is outside"),
        ('upgrades from "lib/indirect.accord"', "lib/deep.accord is outside"),
        ('upgrades from "old.py"', "x.accord:2: old.py is not a spec"),
    ],
)
@pytest.mark.parametrize("rest", ["", "role :\n"], ids=["valid", "with a syntax error"])
def test_a_file_that_a_spec_names_is_checked(line: str, message: str, rest: str) -> None:
    Path("x.accord").write_text(f"protocol X\n{line}\n{rest}", "utf-8-sig")
    with pytest.raises(UsageError, match=message):
        confined("x.accord")


@pytest.mark.parametrize("name", ["paxos", "module.py", "", "a\0.accord"])
def test_only_specs_are_accepted(name: str) -> None:
    with pytest.raises(UsageError, match=r"is not a (spec|path)"):
        confined(name)


def test_links_and_cycles_within_the_folder_are_left_to_the_compiler(folder: Path) -> None:
    Path("again").symlink_to(".")
    Path("x.accord").write_text("protocol X\nimport again.x\nimport missing\nimport once\n")
    for name in ("x.accord", "lib/../x.accord", "again/x.accord", str(folder / "x.accord")):
        assert confined(name) == Path(name)
