"""The one layout: only white space changes, twice is once, and every spec here has it."""

from itertools import islice
from pathlib import Path
from random import Random

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.syntax import parse, tree
from accordant.syntax.format import formatted

from tests.end_to_end.specs import specs
from tests.syntax.sketch import sketch
from tests.thorough import TIMES, examples

ROOT = Path(__file__).parents[2]
SPECS = sorted((ROOT / "specs").rglob("*.accord"))

UNTIDY = """\
protocol   Sample
  \"\"\"What it is.

     More of it.\"\"\"
opaque Value # any
message Take( value:Value ,owner : Node)    # to keep



role Node :
  durable kept:option Value=none # what it has
  count : set(Value,Node)
  # Of the handler.
  on Take(value,_) from sender when(not value in{value}and
                 kept=none ):
     kept:=some value
     # Still in the handler.
  # Of the role.
  on start:
     broadcast Take (
        value
     ) to Node
# Of the property.
safety one:
  forall a,b:Node: a.kept=b.kept
"""

TIDY = """\
protocol Sample
    \"\"\"What it is.

       More of it.\"\"\"
opaque Value                             # any
message Take(value: Value, owner: Node)  # to keep


role Node:
    durable kept: option Value = none  # what it has
    count: set (Value, Node)
    # Of the handler.
    on Take(value, _) from sender when (not value in {value} and
            kept = none):
        kept := some value
        # Still in the handler.
    # Of the role.
    on start:
        broadcast Take(
            value
        ) to Node
# Of the property.
safety one:
    forall a, b: Node: a.kept = b.kept
"""


def laid_out(text: str) -> str:
    diagnostics = Diagnostics()
    result = formatted(Source("test.accord", text), diagnostics)
    assert result is not None, [d.message for d in diagnostics]
    return result


def tree_of(text: str) -> str:
    protocol = parse(Source("test.accord", text), Diagnostics())
    assert isinstance(protocol, tree.Protocol)
    return sketch(protocol)


def test_an_untidy_spec() -> None:
    assert laid_out(UNTIDY) == TIDY
    assert laid_out(TIDY) == TIDY


@pytest.mark.parametrize(
    ("untidy", "tidy"),
    [
        ("xs [ 1 : - 1 ]+[ a,b ]", "xs[1:-1] + [a, b]"),
        ("xs[ : n+1][ i : ]", "xs[:n + 1][i:]"),
        ("{ k :xs[ k : ] for k :T }", "{k: xs[k:] for k: T}"),
        ("m[forall x in[ ] :x]", "m[forall x in []: x]"),
        ("op is Put ( k,_ )", "op is Put(k, _)"),
    ],
)
def test_lists_maps_and_patterns(untidy: str, tidy: str) -> None:
    assert laid_out(f"protocol P\nsafety s: {untidy}\n") == f"protocol P\nsafety s: {tidy}\n"


@pytest.mark.ci
@pytest.mark.slow(
    but=[
        "copies",
        "paxos_half_quorum",
        "paxos_hasty_learner",
        "paxos_volatile_promise",
        "viewstamped_replication",
    ]
)
@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.stem)
def test_specs_have_the_layout(path: Path) -> None:
    text = path.read_text("utf-8")
    assert laid_out(text) == text


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(ROOT.glob("specs/*.accord")), ids=lambda path: path.stem)
def test_only_white_space_changes(path: Path) -> None:
    """However a spec is spaced, its tree stays, and formatting again changes nothing."""
    random = Random(path.stem)
    text = path.read_text("utf-8")
    expected = tree_of(text)
    for _ in range(3):
        keeps_its_tree(text, expected, random)


@pytest.mark.slow
@pytest.mark.parametrize("first", range(8_000_000, 9_000_000, 1_000_000 // TIMES))
def test_only_white_space_changes_in_random_specs(first: int) -> None:
    for seed, text in islice(specs(first), examples(100)):
        keeps_its_tree(text, tree_of(text), Random(seed))


def keeps_its_tree(text: str, expected: str, random: Random) -> None:
    """Format a spec with other spaces in it, and hold it to the tree that it had."""
    parts = text.split('"""')  # every other one is documentation
    for index in range(0, len(parts), 2):
        lines = parts[index].split("\n")
        parts[index] = "\n".join(untidied(line, random) for line in lines)
    result = laid_out('"""'.join(parts))
    assert tree_of(result) == expected
    assert laid_out(result) == result


def untidied(line: str, random: Random) -> str:
    """Return a line with other spaces in it, twice as far in."""
    code, hash, comment = line.partition("#")
    inner = code.lstrip(" ")
    indent = 2 * (len(code) - len(inner))
    words = [word + " " * random.randint(1, 3) for word in inner.split(" ") if word]
    return " " * indent + "".join(words) + hash + comment


def test_a_spec_with_mistakes_is_not_formatted() -> None:
    diagnostics = Diagnostics()
    assert formatted(Source("test.accord", "protocol P\n\nrole :\n"), diagnostics) is None
    assert diagnostics.has_errors


def test_calls_generators_and_keyword_arguments() -> None:
    head = "protocol P\nfrom lib.logs import *\nfunction f(s: set int, key: int): int =\n    "
    tidy = "max(s, key=lambda x: -x % 2) if g(s, key = 1) else sum(x for x in s if x < -1)\n"
    untidy = "max( s,key = lambda x : - x%2 )if g(s,key=1)else sum(x for x in s if x<-1)\n"
    assert formatted(Source("p.accord", head + untidy), Diagnostics()) == head + tidy
