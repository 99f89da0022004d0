"""What links, clocks, quorums of a set, shared constants and objects become in the checked tree."""

from pathlib import Path

import pytest
from accordant.diagnostics import Code, Diagnostics, Source
from accordant.syntax import digest
from accordant.syntax.format import formatted
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import INT, MapType, QuorumType, TupleType

from tests.compiling import compile_spec
from tests.typecheck.loading import checked_file, checked_text, codes_of

LINKED = """
{top}
record Entry(key: int, value: int)
request Go
message Put(entry: Entry)
message Add(amount: int) {words}
role Node never crashes:
    on request Go:
        send Put(Entry(1, 2)) to self
        send Add(1) to self
    on Put(_): pass
    on Add(_): pass
"""


def linked(formula: str) -> str:
    return LINKED.format(top="network fifo", words="") + f"safety s: {formula}\n"


def only[Node](kind: type[Node], tree: object) -> Node:
    (found,) = (node for node in checked.walk(tree) if isinstance(node, kind))
    return found


@pytest.mark.parametrize(
    ("top", "words", "order", "reliable"),
    [
        ("", "", "any", False),
        ("", "reliable", "any", True),
        ("network at most once", "", "at most once", False),
        ("network reliable fifo", "", "fifo", True),
        ("network fifo, reliable", "at most once", "at most once", True),
        ("network fifo", "reliable", "fifo", True),
        ("network fifo, reliable", "unreliable", "any", False),
        ("network fifo, reliable", "fifo, unreliable", "fifo", False),
    ],
)
def test_a_message_overrides_the_network(top: str, words: str, order: str, reliable: bool) -> None:
    message = checked_text(LINKED.format(top=top, words=words)).messages[1]
    assert (message.order, message.reliable) == (order, reliable)


def test_a_sum_binds_new_names_and_compares_known_ones() -> None:
    spec = checked_text(linked("forall b: Node: sum(x for pending Add(x) from a to b) >= 0"))
    total = only(checked.PendingSum, spec.properties)
    assert [(b.name, str(b.type)) for b in total.bindings] == [("x", "int"), ("a", "Node")]
    assert total.condition is None


def test_an_argument_that_depends_on_the_copy_becomes_a_condition() -> None:
    for formula in ("size(pending Put(Entry(1, _)))", "sum(1 for pending Add(_) from a to a)"):
        total = only(checked.PendingSum, checked_text(linked(f"{formula} = 0")).properties)
        names = [
            local.binding for local in checked.walk(total.event) if isinstance(local, checked.Local)
        ]
        assert names == list(total.bindings)
        assert total.condition is not None


@pytest.mark.parametrize(
    ("first", "second", "equations"),
    [("", "", 0), ("from a", "to b", 0), ("from a to b", "from a to b", 0), ("to a", "to b", 1)],
)
def test_both_sides_of_before_are_on_one_link(first: str, second: str, equations: int) -> None:
    formula = f"forall a, b: Node: pending Add(_) {first} before pending Put(_) {second}"
    properties = checked_text(linked(formula)).properties
    ahead = only(checked.Ahead, properties)
    ends = (ahead.first.sender, ahead.first.receiver)
    assert None not in ends
    assert ends == (ahead.second.sender, ahead.second.receiver)
    assert sum(isinstance(n, checked.Compare) for n in checked.walk(properties)) == equations


def test_old_reaches_the_pattern() -> None:
    spec = checked_text(linked("old(size(pending Add(_))) >= 0"))
    assert only(checked.PendingSum, spec.properties).event.old


@pytest.mark.parametrize(
    ("formula", "codes"),
    [
        ("forall x: int: pending Add(x) implies x > 0", []),
        ("forall x: int: not repeated(pending Add(x))", []),
        ("forall x, y: int: pending Add(x) before pending Add(y) implies x <= y", []),
        ("forall x: int: size(pending Add(x)) <= 1", []),
        ("all(x > 0 for pending Add(x))", []),
        ("sum(x for x: int where pending Add(x)) >= 0", []),
        ("sum(v for n: Node for pending Put(e) to n where e is Entry(_, v)) >= 0", []),
        ("forall x: int: pending Add(x)", [Code.UNGUARDED_INTEGER]),
        ("forall x: int: size(pending Add(x)) >= 1", [Code.UNGUARDED_INTEGER]),
        ("forall x: int: pending Add(_) implies x > 0", [Code.UNGUARDED_INTEGER]),
        ("sum(x for pending Add(x) for k: int) >= 0", [Code.UNBOUNDED_SUM]),
        ("sum(size(pending Add(_)) for k: int) >= 0", [Code.UNBOUNDED_SUM]),
    ],
)
def test_pending_copies_guard_like_histories(formula: str, codes: list[Code]) -> None:
    assert codes_of(linked(formula)) == codes


@pytest.mark.parametrize(("network", "codes"), [("fifo", [Code.STARVED_TIMER]), ("reliable", [])])
def test_reliable_messages_need_no_resending(network: str, codes: list[Code]) -> None:
    spec = f"""
        network {network}
        request Write(item: int)
        message Carry(item: int)
        role Node never crashes:
            backlog: set int
            timer resend
            on request Write(item):
                backlog += item
                arm resend
            on timeout resend:
                for item in backlog: send Carry(item) to self
                arm resend
            on Carry(item): backlog -= item
    """
    assert codes_of(spec) == codes


@pytest.mark.parametrize(
    ("written", "drift"),
    [("0", (0, 1)), ("1 percent", (1, 100)), ("0.5 percent", (1, 200)), ("200 ppm", (1, 5000))],
)
def test_drift_is_an_exact_fraction(written: str, drift: tuple[int, int]) -> None:
    spec = checked_text(f"clocks drift {written}\nrole Node\n")
    assert spec.clocks is not None
    assert spec.clocks.drift == drift
    assert spec.integers


@pytest.mark.parametrize("written", ["100 percent", "1000000 ppm", "0.5"])
def test_drift_is_below_one_and_has_a_unit(written: str) -> None:
    assert codes_of(f"clocks drift {written}\nrole Node\n") == [Code.BAD_CLOCKS]


def test_a_function_of_a_role_reads_the_clock_of_its_node() -> None:
    spec = checked_text("""
        clocks drift 0
        role Node:
            until: int
            function holds(): bool = now < until
        safety s: forall n: Node: not n.holds()
    """)
    call = only(checked.Call, spec.properties)
    assert isinstance(only(checked.Now, call.value).node, checked.Local)


def test_a_name_takes_precedence_over_the_clock() -> None:
    spec = checked_text("""
        clocks drift 0
        request Tick(now: int)
        role Node:
            seen: int
            on request Tick(now): seen := now
    """)
    assert not any(isinstance(node, checked.Now) for node in checked.walk(spec))


def test_each_quorum_of_a_set_has_its_own_guard() -> None:
    spec = checked_text("""
        quorum Majority of Node: 2 * size > total
        role Node:
            config: set Node
        safety s: forall n: Node: exists p, q: Majority of n.config: n in p and n in q
    """)
    _, *quorums = (n for n in checked.walk(spec.properties) if isinstance(n, checked.Quantified))
    assert len(quorums) == 2
    for quantifier in quorums:
        (binding,), body = quantifier.bindings, quantifier.body
        assert isinstance(binding.type, QuorumType)
        assert binding.type.relative
        assert isinstance(body, checked.Logical)
        assert body.operator == "and"
        assert isinstance(body.left, checked.QuorumOf)
        assert body.left.quorum == checked.Local(binding, binding.span)


def test_a_constant_function_is_a_map_and_leaves_its_name_free() -> None:
    spec = checked_text("""
        const leader(view: int, shard: int): Node
        request Go
        role Node:
            leader: option Node
            on request Go: leader := some leader(shard=2, view=1)
    """)
    (constant,) = spec.constants
    assert constant.type == MapType(TupleType((INT, INT)), spec.roles[0].type)
    assert spec.ghosts == ()
    key = only(checked.Lookup, spec.roles).key
    assert [n.value for n in checked.walk(key) if isinstance(n, checked.IntValue)] == [1, 2]


def test_a_shared_constant_can_be_imported(tmp_path: Path) -> None:
    (tmp_path / "lib.accord").write_text("protocol Lib\nconst limit: int\nconst spare: int\n")
    path = tmp_path / "main.accord"
    path.write_text("protocol Main\nimport lib\nrole Node:\n    left: int = limit\n")
    assert [c.name for c in compile_spec(str(path)).protocol.constants] == ["limit"]


STORE = """
request Get(id: int)
output Got(id: int)
object Store:
    on request Get(id): output Got(id)
linearizable atomic: Store {by}
role Server:
    on request Get(key):
        {mark}
        output Got(key)
"""


@pytest.mark.parametrize(
    ("by", "mark", "operation"),
    [
        ("", "linearize", checked.SelfNode),
        ("by id", "linearize", checked.Local),
        ("by id", "linearize key + 1", checked.Arithmetic),
        ("by id", "linearize(key)", checked.Local),
        ("by id", "if invoked Get(key): linearize", checked.Local),
    ],
)
def test_a_mark_names_its_operation(by: str, mark: str, operation: type) -> None:
    found = only(checked.Linearize, checked_text(STORE.format(by=by, mark=mark)).roles)
    assert (found.claim, type(found.operation)) == ("atomic", operation)


def test_an_object_is_not_a_role() -> None:
    spec = checked_file("tests/specs/all_systems.accord")
    assert [str(role.type) for role in spec.roles] == ["Server", "Client"]
    assert [str(role.type) for role in spec.objects] == ["Counter"]
    (claim,) = spec.linearizables
    assert [(e.name, e.roles) for e in claim.requests] == [("Add", (spec.roles[1].type,))]
    assert [(e.name, e.roles) for e in claim.outputs] == [("Added", (spec.roles[1].type,))]


NAMES = """\
protocol Names
request Go(object: int, network: int)
ghost invoked: bool
role Node:
    pending: set int
    clocks: int
    procedure linearize(once: int): pending += once
    procedure linearized(fifo: int): clocks := fifo
    on request Go(object, network):
        clocks := network +
            object
        linearize(clocks)
        linearized(sum(drift for drift in pending where drift > 0))
eventually e: invoked leads to true
"""


def test_specs_that_use_the_words_as_names_keep_their_meaning_and_hash() -> None:
    spec = checked_text(NAMES.removeprefix("protocol Names\n"))
    statements = [type(statement) for statement in spec.roles[0].handlers[0].body]
    assert statements == [checked.Assign, checked.Perform, checked.Perform]
    before_they_were_keywords = "a60d0e6969e02e9be3ca2e8f44a457b0e02a7ce99d928992e6a2bf3399a42c3a"
    assert digest(Source("names", NAMES)) == before_they_were_keywords


def test_the_formatter_keeps_the_new_forms() -> None:
    tidy = (Path(__file__).parents[1] / "specs" / "all_systems.accord").read_text("utf-8")
    untidy = tidy.replace("fifo, reliable", "fifo ,reliable").replace(" 0.5 ", "   0.5  ")
    untidy = untidy.replace(") at most", ")at  most").replace("Majority of", "Majority  of")
    assert formatted(Source("spec", untidy), Diagnostics()) == tidy
