"""Which package may import which, and rules that hold for every file."""

import ast
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from importlib import import_module
from pathlib import Path
from typing import TypeAliasType

import pytest

from tests.packages import (
    COMMON,
    MAY_IMPORT,
    MODULES,
    NAMES,
    PACKAGES,
    ROOT,
    ROOTS,
    TIERS,
    dotted,
    full,
    room,
    within,
)

LIBRARIES = {
    "lark": ("accordant.syntax",),
    "ruff_api": ("accordant.emit",),
    "z3": (
        *("accordant.modelcheck", "accordant.prove", "accordant.validation"),
        *("accordant.proofcheck", "accordant.certify"),
    ),
    "cvc5": ("accordant.proofcheck",),
    "pysat": ("accordant.modelcheck", "accordant.prove", "accordant.inference"),
    "cryptography": ("accordant_runtime.host",),
    "redis": ("accordant_runtime.cluster",),
    "pygls": ("accordant.editor",),
    "lsprotocol": ("accordant.editor",),
    "mcp": ("accordant.mcp_server.server",),
    "distributed": ("accordant_common.workers", "accordant_runtime.mapreduce.on_dask"),
}
"""The libraries that one room alone may know."""


SEARCHES = tuple(map(full, ("finite", "native", "modelcheck", "inference", "prove", "pipeline")))
"""The packages whose folders have an entry module: their `__init__.py`."""

MOST_FILES = 35


def folder(name: str) -> str:
    """Return the package that a module is in; for a package, itself."""
    return name if NAMES[name].name == "__init__.py" else name.rpartition(".")[0]


def is_entry(name: str) -> bool:
    return name in NAMES and folder(name) == name and room(name) in SEARCHES


@cache
def listed(entry: str) -> dict[str, str]:
    """Return the full name of everything that an entry module lists, by its name there."""
    return {name.rpartition(".")[2]: name for _, name in imported(NAMES[entry])}


def defined(name: str) -> str:
    """Return the full name of what is imported through an entry module, where it is defined."""
    entry, _, own = name.rpartition(".")
    return listed(entry).get(own, name) if is_entry(entry) else name


def module(name: str) -> str:
    """Return the module that has what is imported as `name`: itself, or what it is in."""
    name = defined(name)
    return name if name in NAMES else name.rpartition(".")[0]


@cache
def imports(path: Path) -> tuple[tuple[int, str], ...]:
    """Return the line and the full name of everything that a file imports, wherever it does."""
    return tuple(imported(path))


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Walk a tree, but not its expressions, which are most of it."""
    for block in ("body", "handlers", "cases", "orelse", "finalbody"):
        for statement in getattr(node, block, ()):
            yield statement
            yield from statements(statement)


def imported(path: Path) -> Iterator[tuple[int, str]]:
    for node in statements(ast.parse((ROOT / path).read_text("utf-8"))):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path}:{node.lineno}: a relative import"
            assert node.module is not None
            yield from ((node.lineno, f"{node.module}.{alias.name}") for alias in node.names)


def test_every_room_is_on_the_map() -> None:
    packages = {dotted(path) for path in MODULES if path.name == "__init__.py"}
    assert {name for name in packages if name.count(".") < 2 and COMMON not in name} <= set(
        MAY_IMPORT
    )
    assert {room(name) for name in NAMES} == set(MAY_IMPORT)


@pytest.mark.parametrize("page", ["ARCHITECTURE.md", "CONTRIBUTING.md"])
def test_the_map_names_files_that_are_there(page: str) -> None:
    text = (ROOT / page).read_text("utf-8")
    files = {"/" + str(path.relative_to(ROOT)) for path in tracked()}
    named = re.findall(r"`([\w/.]+\.(?:py|lark|accord|toml))`", text)
    assert named
    assert [name for name in named if not any(f.endswith("/" + name) for f in files)] == []


def test_the_map_is_short() -> None:
    assert len((ROOT / "ARCHITECTURE.md").read_text("utf-8").split()) <= 4_500


def test_the_map_names_folders_that_are_there() -> None:
    named = re.findall(r"`([\w/]+/)`", (ROOT / "ARCHITECTURE.md").read_text("utf-8"))
    files = "\n".join(f"/{path.relative_to(ROOT)}" for path in tracked())
    assert named
    assert [name for name in named if f"/{name}" not in files] == []


def test_every_package_is_in_one_tier() -> None:
    listed = [package for tier in TIERS for package in tier]
    assert sorted(listed) == sorted(MAY_IMPORT.keys() - {"accordant", "generated"})


def test_only_one_package_may_import_from_a_later_tier() -> None:
    core, searches, tools = TIERS
    upward = {
        (package, other)
        for tier, later in ((core, searches | tools), (searches, tools))
        for package in tier
        for other in MAY_IMPORT[package] & later
    }
    assert upward == {("accordant.searches", "accordant.modelcheck")}


def test_the_core_uses_few_names_of_the_searches() -> None:
    names = imports(NAMES["accordant.searches"])
    assert {room(name) for _, name in names} == MAY_IMPORT["accordant.searches"]
    assert len(names) <= 30


@pytest.mark.ci
def test_arrows_run_one_way() -> None:
    wrong = [
        f"{path}:{line} imports {name}: ARCHITECTURE.md does not allow that"
        for path in MODULES
        if dotted(path) not in PACKAGES  # these only list the public names of their parts
        for own in [room(dotted(path))]
        for line, name in imports(path)
        if name.split(".")[0] in (*PACKAGES, "generated", "tests")
        if name.split(".")[0] == "tests" or room(name) not in {own, COMMON, *MAY_IMPORT[own]}
    ]
    assert wrong == []


@pytest.mark.ci
def test_no_modules_import_each_other() -> None:
    """What one module has to say of another's type can stand in a third, below both."""
    needs = {
        name: {needed for _, found in imports(path) if (needed := module(found)) != name}
        for name, path in NAMES.items()
        if not is_entry(name)
    }
    try:
        TopologicalSorter(needs).prepare()
    except CycleError as circle:
        pytest.fail(" -> ".join(reversed(circle.args[1])))


def between_folders() -> Iterator[tuple[str, str, str]]:
    """Yield each import of another folder that has an entry module: where, from where, and what."""
    for name, path in NAMES.items():
        for line, found in imports(path) if name.startswith("accordant.") else ():
            if any(within(found, package) for package in SEARCHES):
                source = found.rpartition(".")[0]
                if folder(source) != folder(name):
                    yield f"{path}:{line}", folder(name), found


@pytest.mark.ci
def test_a_folder_is_used_only_through_its_entry_module() -> None:
    wrong = [
        f"{place}: import {found} from its folder, whose __init__.py must list it"
        for place, _, found in between_folders()
        for source, _, own in [found.rpartition(".")]
        if not is_entry(source) or not (own in listed(source) or own.isupper())
    ]
    assert wrong == []


@pytest.mark.ci
def test_an_entry_module_lists_only_what_other_folders_use() -> None:
    used = {found for _, _, found in between_folders()}
    names = [(entry, *pair) for entry in filter(is_entry, NAMES) for pair in listed(entry).items()]
    assert [name for entry, own, name in names if f"{entry}.{own}" not in used] == []
    assert [name for entry, _, name in names if folder(module(name)) != entry] == []
    # Importing a module of the same name would replace the listed name.
    assert [
        n for entry, own, n in names if n != f"{entry}.{own}" and f"{entry}.{own}" in NAMES
    ] == []


@pytest.mark.ci
def test_no_folders_import_each_other() -> None:
    needs: dict[str, set[str]] = {}
    for _, own, found in between_folders():
        if room(own) in SEARCHES:
            needs.setdefault(own, set()).add(folder(module(found)))
    try:
        TopologicalSorter(needs).prepare()
    except CycleError as circle:
        pytest.fail(" -> ".join(reversed(circle.args[1])))


def test_no_folder_is_large() -> None:
    sizes = Counter(path.relative_to(ROOT).parent for path in tracked())
    large = {str(path): size for path, size in sizes.items() if size > MOST_FILES}
    assert {name: size for name, size in large.items() if name.startswith(ROOTS)} == {}


def reachable(package: str, without: str = "") -> set[str]:
    """Return the modules that a package imports, directly or not, also inside functions."""
    found = {name for name in NAMES if within(name, package)}
    pending = list(found)
    while pending:
        name = pending.pop()
        only_lists = name in PACKAGES or is_entry(name)  # each name is loaded when it is used
        own = () if only_lists else imports(NAMES[name])
        needed = {name.rpartition(".")[0], *(module(one) for _, one in own)}
        needed.discard(without)
        pending += (needed & NAMES.keys()) - found
        found |= needed & NAMES.keys()
    return found


@pytest.mark.parametrize(
    ("package", "others"),
    [
        ("proofcheck", ("prove", "inference", "cache", "certify")),
        ("pipeline.check_proof", ("prove", "inference")),
    ],
)
def test_the_proof_checker_shares_no_code_with_the_prover(
    package: str, others: tuple[str, ...]
) -> None:
    found = reachable(f"accordant.{package}")
    assert "accordant.model.term" in found
    assert {name for name in found for other in others if within(name, full(other))} == set()


def test_check_proof_searches_for_hints_only_to_renew_an_old_certificate() -> None:
    found = reachable("accordant.pipeline.check_proof", without="accordant.certify.renewal")
    assert not any(within(name, "accordant.certify") for name in found)


def test_the_runtime_imports_nothing_from_the_compiler() -> None:
    """Whatever the tables allow: the runtime is also installed alone."""
    found = reachable("accordant_runtime") | reachable(COMMON)
    assert "accordant_runtime.host.host" in found
    assert {name for name in found if within(name, "accordant")} == set()


def test_reports_are_functions_of_documents_and_import_no_engine() -> None:
    found = {room(name) for name in reachable("accordant.report") if not within(name, COMMON)}
    allowed = {"report", "document", "diagnostics", "errors", "library", "version", "accordant"}
    assert found <= set(map(full, allowed))


def test_the_engines_of_a_proof_import_no_wording() -> None:
    proof = ROOT / "compiler/accordant/pipeline/proof"
    lemmas = ("claims", "extended_proof", "unfinished_report")
    deciding = [*proof.glob("obligations/*.py"), *(proof / f"lemmas/{n}.py" for n in lemmas)]
    deciding += proof.glob("stages/*.py")
    wording = re.compile(r"from accordant\.(describe|report)\b")
    assert [path.name for path in deciding if wording.search(path.read_text("utf-8"))] == []


def test_libraries_keep_to_their_rooms() -> None:
    wrong = [
        f"{path}:{line} imports {name}"
        for path in MODULES
        for line, name in imports(path)
        for library, rooms in LIBRARIES.items()
        if within(name, library) and not any(within(dotted(path), p) for p in rooms)
    ]
    assert wrong == []


def test_generated_code_needs_the_standard_library_alone() -> None:
    library = {"__future__", "collections", "dataclasses", "enum", "typing"}
    generated = [path for path in MODULES if path.parts[0] == "generated"]
    found = {path: {name.split(".")[0] for _, name in imports(path)} for path in generated}
    assert found
    assert {path: names for path, names in found.items() if not names <= library} == {}


# --- every file ------------------------------------------------------------------------------


def tracked() -> list[Path]:
    """Return the files under version control; where there is none, those a checkout has."""
    try:
        listed = subprocess.run(
            ["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, check=True, text=True
        ).stdout
    except OSError, subprocess.CalledProcessError:
        return [ROOT / path for path in MODULES]
    return [ROOT / name for name in listed.split("\0") if name and (ROOT / name).is_file()]


PYTHON = [path for path in tracked() if path.suffix == ".py"]


def test_what_is_to_be_on_the_disk_is_synced_in_one_way() -> None:
    """On macOS `fsync` alone leaves it in the drive's cache."""
    found = [dotted(path) for path in MODULES if "os.fsync(" in (ROOT / path).read_text("utf-8")]
    assert found == ["accordant_common.files"]


RENAMES = {
    # Its renames take a lock, or are fenced by it.
    "accordant_runtime.services.buckets.directory": {
        "(own / _DRAFT).rename",
        "path.rename",
        "prepared.rename",
    },
    "accordant_common.files": {"os.replace"},
    # These move what exists already: whole directories, and SQLite's log.
    "accordant_runtime.cluster.backup": {
        "self._fresh.rename",
        "path.rename",
        "shutil.move",
        "data.rename",
    },
    "accordant_runtime.cluster.recovery": {"(old / APPLICATION).rename", "(new / file).rename"},
    "accordant_runtime.cluster.cluster": {"data.rename"},
    "accordant_runtime.storage.wal": {"kept.replace"},
    # A new file for a bug report, which replaces nothing.
    "accordant.heuristics": {"tempfile.NamedTemporaryFile"},
    # Not about files.
    "accordant.editor.server": {"session.rename"},
}


def renames(path: Path) -> Iterator[str]:
    """Yield the calls in a module that rename a file or create a temporary one."""
    functions = r"os\.(replace|renames?)|shutil\.move|tempfile\.(mks?temp|NamedTemporaryFile)"
    yield from (name for _, name in imports(path) if re.fullmatch(functions, name))
    text = (ROOT / path).read_text("utf-8")
    if not re.search(r"\.(replace|renames?|move|mks?temp|NamedTemporaryFile)\b", text):
        return
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            if not re.search("replace|rename|move|temp|Temp", node.func.attr):
                continue
            name = ast.unparse(node.func)
            of_path = node.func.attr in ("replace", "rename") and len(node.args) == 1
            if re.fullmatch(functions, name) or (of_path and not node.keywords):
                yield name


def test_there_is_one_atomic_write() -> None:
    """Everything else uses `accordant_common.files`."""
    found = {name: set(renames(path)) - RENAMES.get(name, set()) for name, path in NAMES.items()}
    assert {name: calls for name, calls in found.items() if calls} == {}
    assert list(renames(NAMES["accordant_common.files"])) == ["os.replace"]


def test_every_module_has_a_docstring() -> None:
    documented = re.compile(r'(#.*\n|\n)*r?"""')
    assert [str(path) for path in PYTHON if not documented.match(path.read_text("utf-8"))] == []


FOREIGN = re.compile(
    r"(?<![\w.])/(?:work|root|tmp/venv|home/\w+|Users/\w+)(?:/|\b)"
    r"|https?://[^\s/]*(?:pypi|pythonhosted|npmjs|crates\.io|proxy|mirror)[^\s]*"
    r"|--index-url|--extra-index-url|--trusted-host"
)
"""A place on one developer's machine, or where to get packages from: neither is the project's."""


@pytest.mark.ci
def test_no_file_speaks_of_the_machine_it_was_written_on_or_of_two_that_were_merged() -> None:
    found = []
    for path in tracked():
        if path == Path(__file__):
            continue
        try:
            text = path.read_text("utf-8")
        except UnicodeDecodeError:
            continue
        for number, line in enumerate(text.splitlines(), 1):
            if FOREIGN.search(line) or line.startswith(("<<<<<<< ", ">>>>>>> ")):
                found.append(f"{path.relative_to(ROOT)}:{number}: {line.strip()}")
    assert found == []


def trees_with(text: str) -> Iterator[tuple[Path, ast.Module]]:
    for path in MODULES:
        if text in (source := (ROOT / path).read_text("utf-8")):
            yield path, ast.parse(source)


@pytest.mark.ci
def test_no_field_has_the_type_of_a_lazy_import() -> None:
    """`dataclass`, `Struct` and their like evaluate the annotations, and so would import it."""
    found = []
    for path, tree in trees_with("\nlazy "):
        imported = (one for one in tree.body if getattr(one, "is_lazy", False))
        lazy = {alias.asname or alias.name for one in imported for alias in one.names}
        classes = (one for one in tree.body if isinstance(one, ast.ClassDef))
        members = (m for one in classes if one.bases or one.decorator_list for m in one.body)
        for field in (one for one in members if isinstance(one, ast.AnnAssign)):
            if lazy & {one.id for one in ast.walk(field.annotation) if isinstance(one, ast.Name)}:
                found.append(f"{path}:{field.lineno}: import it under TYPE_CHECKING")
    assert found == []


@pytest.mark.ci
def test_get_args_sees_all_members_of_a_union() -> None:
    """Of an alias that a `type` statement defines, it returns none, without an error."""
    checked = 0
    for path, tree in trees_with("get_args("):
        names = vars(import_module(dotted(path)))
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "get_args":
                if ast.unparse(node.args[0]).partition(".")[0] not in names:
                    continue  # a local variable, with a user's annotation
                members = eval(ast.unparse(node), names)
                assert members, f"{path}:{node.lineno}"
                assert TypeAliasType not in map(type, members), f"{path}:{node.lineno}"
                checked += 1
    assert checked
