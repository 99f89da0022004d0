"""Which roles may gain and lose nodes, and the line that is blamed for the others."""

import re
from pathlib import Path

import pytest
from accordant.diagnostics import Source
from accordant.emit.interface.open_roles import fixed_roles
from accordant.emit.scopes import build_names
from accordant.frontend import compile_source
from accordant_runtime.load import load
from accordant_runtime.roster import open_roles

SPEC = """protocol P
message Ping
message Note fifo
{top}
role A:
    seen: set B
    n: int
    on start:
        {code}
    on Ping from b: seen += b
role B:
    on start: broadcast Ping to A
    on Note: reply Ping
"""
MAJORITY = "quorum Q of B: 2 * size > total"


@pytest.mark.parametrize(
    ("top", "code", "line"),
    [
        ("", "n := size(seen)", None),
        (MAJORITY, "n := 1 if seen includes Q of seen else 0", None),
        ("ghost all: set B", "all := B", None),
        ("const first: set B default B", "seen := first", None),
        (MAJORITY, "n := 1 if seen includes Q else 0", 9),
        ("", "seen := B", 9),
        ("", "n := size({b: B where b in seen})", 9),
        ("", "broadcast Note to B", 9),
        ("", "assume forall b: B: b not in seen", 9),
        ("const home(i: int): B", "seen += home(n)", 4),
        ("const first: set B\nassume whole: forall b: B: b in first", "n := 1", 5),
        ("parameter f: total(B) > 2 * f", "n := 1", 4),
        ("byzantine at most 1 of B", "n := 1", 4),
    ],
)
def test_a_role_is_fixed_by_the_line_that_depends_on_all_its_nodes(
    top: str, code: str, line: int | None
) -> None:
    text = SPEC.format(
        top=top, code=f"{code}\n        for peer in seen:\n            send Note to peer"
    )
    protocol = compile_source(Source("p.accord", text)).protocol
    found = {
        r: int(why.split()[1]) for r, why in fixed_roles(protocol, build_names(protocol)).items()
    }
    assert found == ({} if line is None else {"B": line})


@pytest.mark.parametrize("path", sorted(Path("generated").glob("[a-z]*.py")), ids=lambda p: p.stem)
def test_code_only_broadcasts_to_an_open_role_or_tests_a_sender(path: Path) -> None:
    module = load(path)
    for role in open_roles(module):
        field = rf"cluster\.{module.CLUSTER_FIELDS[role]}\b"
        harmless = rf"(broadcast\(\s*|not in )self\.{field}|{field}\[0\]"
        code = re.sub(harmless, "", path.read_text().partition("def broken_assumptions")[0])
        assert not re.search(field, code)
