"""Edited specs that need a part which their originals do not."""

from pathlib import Path
from pkgutil import resolve_name

from accordant.diagnostics import Source

from benchmarks.proofless import without_proof
from benchmarks.refute import flawed_specs
from benchmarks.rewrites import REWRITES

_ROOT = Path(__file__).parents[2]


def _edited(path: str, old: str, new: str) -> str:
    before, after = (_ROOT / path).read_text("utf-8").split(old)
    return before + new + after


LARGE_AMOUNT = _edited(
    "tests/prove/integers/bank.accord",
    "balance -= amount",
    "if amount <= 50000 or amount % 1000 != 777: balance -= amount",
)
"""A bank that creates money, but only for rare amounts such as 50,777."""

FIGURE_8 = flawed_specs()["textbook_raft"]
"""A Raft that commits entries of older terms by counting replicas, without a scenario."""

_PAXOS = without_proof(Source("paxos.accord", (_ROOT / "specs/paxos.accord").read_text("utf-8")))

INTEGER_PAXOS = REWRITES["opaque_to_int"](_PAXOS).text
"""Paxos with integers for values, and without its proof."""

EQUAL_BATCHES = _edited(
    "tests/prove/lists/mirror.accord",
    "safety prefix:",
    """request Compare(first: list int, second: list int)
role Checker single:
    start: list int
    on request Compare(first, second) when start + first = start + second:
        assert first = second
        start += first
safety prefix:""",
)
"""Two batches are equal if appending them to one list gives equal lists."""

_AUDIT_LOG = """request Note(line: int)
role Auditor single:
    lines: list int
    on request Note(line): lines += [line]
"""

LEDGER_AND_LIST = (_ROOT / "tests/prove/integers/ledger.accord").read_text("utf-8") + _AUDIT_LOG
BALLOTS_AND_LIST = resolve_name("tests.prove.test_attempts:OWNED_BALLOTS") + _AUDIT_LOG
"""Two proofs about sums, for which an unrelated list selects another table of attempts."""
