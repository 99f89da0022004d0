"""Every construct that removes executions has an entry in the list of assumptions.

Each keyword of the language and each field of the model is either in `SHOWN`, with a spec that has
its entry, or in `HARMLESS`, with a reason. So a new one fails here until it is in one of them.
"""

import re
from importlib.resources import files
from typing import Literal, TypeAliasType, get_args, get_origin, get_type_hints

import pytest
from accordant.model.assumptions import of_model, statements
from accordant.model.system import Model
from accordant.syntax.words import KEYWORDS
from msgspec import Struct

from tests.compiling import compile_text, model_of

PLAIN = """protocol P
request Go
message Ping
role Node:
    durable done: bool
    timer retry
    on request Go: arm retry
    on timeout retry: broadcast Ping to Node
    on Ping: done := true
"""
GROUPED = """protocol P
enum G: A, B
service S by G:
    operation f(): bool = true
role N:
    every 5: await S[A].f()
"""
CALLING = """protocol P
opaque Id
request Go
service Db:
    ids: set Id
    operation add(id: Id): ids += id
role Node:
    async on request Go:
        let id = fresh Id
        await Db.add(id)
"""
REGISTER = """protocol P
opaque Id
request Read(id: Id)
output Found(id: Id)
object Register:
    on request Read(id): output Found(id)
role Node:
    on request Read(id): output Found(id)
linearizable atomic: Register by id
"""
ASKING = PLAIN.replace("on Ping:", "on Ping when ask ready:") + "ask ready: bool\n"
RECOVERING = PLAIN + "role Other:\n    on recover: pass\n"


def role(clause):
    return PLAIN.replace("role Node:", f"role Node {clause}:")


def link(clause):
    return PLAIN.replace("message Ping", f"message Ping {clause}")


def live(clauses="", spec=PLAIN):
    return spec + f"eventually ends {clauses}: forall n: Node: true leads to n != n\n"


SHOWN = {
    "never crashes RoleLayout.failure RoleLayout.failure=never_crashes Model.roles": (
        role("never crashes"),
        "a node of Node never crashes",
    ),
    "stops Crashed.stops RoleLayout.failure=stops": (
        role("stops"),
        "a node of Node never returns after a crash",
    ),
    "single RoleLayout.single RoleSort.the Axiom.origin=single": (
        role("single"),
        "there is exactly one Node node",
    ),
    "byzantine Model.byzantine FaultyLayout.limit FaultyLayout.role": (
        PLAIN + "parameter f\nbyzantine at most f + 1 of Node\n",
        "at most f + 1 of the Node nodes are Byzantine, and none can impersonate another node",
    ),
    "parameter Model.assumptions Assumption.condition Axiom.origin=parameter": (
        PLAIN + "parameter f: f > 2\n",
        "f > 2",
    ),
    "total": (PLAIN + "parameter f: total Node > 3 * f\n", "total Node"),
    "assume Action.assumption Action.has_assume": (
        PLAIN.replace(
            "on Ping: done := true", "on Ping:\n        assume not done\n        done := true"
        ),
        "not done",
    ),
    "Model.axioms Axiom.origin Axiom.origin=assumption": (
        PLAIN + "const limit: int\nassume positive: limit > 0\n",
        "limit > 0",
    ),
    "const Model.ghosts VariableLayout.kind=const": (
        PLAIN + "const limit: int\n",
        "all nodes agree on limit",
    ),
    "fifo Model.links LinkLayout.order LinkLayout.order=fifo": (link("fifo"), "fifo links"),
    "once most LinkLayout.order=at_most_once": (link("at most once"), "never duplicated"),
    "reliable LinkLayout.reliable": (link("reliable"), "eventually delivered"),
    "network": (PLAIN + "network fifo\n", "fifo links for all messages"),
    "clocks drift percent Model.clocks ClockLayout.drift ClockLayout.deadlines": (
        PLAIN + "clocks drift 2 percent\n",
        "clocks drift at most 2 percent (monitored), and timers never fire early",
    ),
    "ppm": (PLAIN + "clocks drift 200 ppm\n", "at most 0.02 percent"),
    "ClockLayout.skew": (PLAIN + "clocks drift 0, skew 9\n", "differ by at most 9 ms"),
    "ClockLayout.late": (PLAIN + "clocks drift 0, timers late 5\n", "timers fire at most 5 ms"),
    "ClockLayout.within": (PLAIN + "clocks drift 0, messages within 7\n", "within 7 ms or never"),
    "ask Model.questions": (ASKING, "asking `ready` has no effect"),
    "service operation Model.services": (CALLING, "of Db is a durable, serializable transaction"),
    "await Model.calls CallSite.lands CallSite.delayed": (CALLING, "runs at most once"),
    "Model.public": (CALLING.replace("operation", "public operation"), "only through its public"),
    "fresh Model.draws": (CALLING, "`fresh Id` never gives a value that was used"),
    "linearizable by Model.linearizabilities Linearizability.by": (
        REGISTER,
        "clients do not use one `id` for different requests",
    ),
    "eventually Model.eventualities": (live(), "assumes fairness: crashes and duplicates end"),
    "timer Model.timers": (live(), "armed timers fire"),
    "stable when Eventuality.stable": (live("when stable"), "assumes a stable network"),
    "after every TimerLayout.delay": (live("when stable"), "their declared delays"),
    "CallSite.grouped PublicOperation.grouped VariableLayout.grouped": (
        GROUPED,
        "reach the same instance",
    ),
    "CallSite.unknown": (live(spec=CALLING), "the same arguments gets answers"),
    "CallSite.answered": (live("when stable", CALLING), "calls take no time"),
    "fair with Eventuality.fair": (live("with fair Go"), "assumes a fair `Go`: a node that keeps"),
    "Choice.kind=ask": (
        live("with fair ready", ASKING),
        "a fair `ready`: a question that is asked",
    ),
    "without Eventuality.without": (live("without retry"), "nothing is required of retry"),
    "recover": (live("without recover", RECOVERING), "Node nodes must restart after a crash"),
    "possible Model.possibilities": (
        PLAIN + "possible can: exists n: Node: n.done\n",
        "any request can be made",
    ),
}
"""By keywords, fields and values of fields: a spec, and words in its list of assumptions."""

HARMLESS = {
    "it is part of an expression, a type or a name, and removes nothing by itself": """
        and or not implies iff in is includes true false none some forall exists at before from to
        of sent pending requested invoked linearized list map set option enum record union opaque
        function definition import protocol
        Model.name Model.symbols Model.sorts Model.imports Model.messages Model.requests
        Model.outputs Model.positions Imports.* SignatureLayout.*
        RoleLayout.name RoleLayout.sort RoleLayout.variables VariableLayout.name
        VariableLayout.stored VariableLayout.arity VariableLayout.kind VariableLayout.kind=control
        RoleSort.sort RoleSort.blank OpaqueSort.sort OpaqueSort.blank EnumSort.sort EnumSort.blank
        EnumSort.elements SetSort.sort SetSort.member SetSort.element SetSort.blank IntegerSort.sort
        IntegerSort.parameters IntegerSort.blank ListSort.sort ListSort.element ListSort.blank
        MapSort.sort MapSort.key MapSort.value MapSort.default MapSort.blank Axiom.name
        Axiom.formula
        Assumption.parameter FaultyLayout.faulty LinkLayout.message TimerLayout.name
        TimerLayout.role
        TimerLayout.fields CallSite.role CallSite.task CallSite.label CallSite.service
        CallSite.operation CallSite.keys CallSite.call CallSite.returns CallSite.runs
        PublicOperation.service PublicOperation.operation PublicOperation.request
        PublicOperation.returns PublicOperation.writes Model.row_numbers
    """,
    "it is code: the generated module does the same, which translation validation checks": """
        role state initial on start timeout request message output if elif else for while match case
        break continue return pass let clear send reply broadcast become pick where require arm
        disarm idle procedure async try except until answered
        Model.initial Model.actions Model.tasks Task.name Task.role Task.keys Task.variables
        Task.mailbox Task.scopes Update.* Content.* Effect.* Branch.* Received.* Requested.*
        TimedOut.* Action.name Action.role Action.handler Action.node Action.trigger Action.choices
        Action.contents Action.parameters Action.guard Action.updates Action.conditions
        Action.arming Action.compared Eventuality.compared Possibility.compared
        Action.restarts Action.effects Action.branches Action.questions Action.raises Choice.kind
        Choice.kind=pick Choice.name Choice.variables Choice.among Choice.shape Choice.key
        Choice.path Choice.declined EnumSort.pick_order TimerLayout.armed
    """,
    "it is true of all values that generated code can have": """
        ordered owned counter
        OrderedSort.sort OrderedSort.less OrderedSort.zero OrderedSort.owner OrderedSort.next
        OrderedSort.blank Action.sets Action.fresh Action.above Axiom.origin=order
        Axiom.origin=option Axiom.origin=clock
    """,
    "it is the execution model of every spec, or adds executions to it": """
        durable volatile unreliable setting Model.settings Model.setting_defaults TimerLayout.tuned
        RoleLayout.failure=restarts VariableLayout.kind=durable VariableLayout.kind=volatile
        LinkLayout.order=any Action.loses_timers TimerLayout.crashes Forged.* Possibility.without
    """,
    "it only encodes links or clocks, whose declarations have entries": """
        LinkLayout.pending Ticked.* ClockLayout.units ClockLayout.clocks ClockLayout.starts
        ClockLayout.real ClockLayout.stamps
    """,
    "it defines quorums, and what a proof uses of them is proved": """
        quorum fact survives
        Model.quorums Model.facts QuorumLayout.* Fact.* QuorumSort.sort QuorumSort.member
        QuorumSort.met QuorumSort.base QuorumSort.blank Axiom.origin=quorum Axiom.origin=fact
    """,
    "it states or proves a claim, so it is checked and not assumed": """
        safety invariant assert unreachable ghost object linearize leads always demand proof
        inductive meanwhile choose shrinks scenario expect violation crash forge
        Model.properties Model.scenarios Model.on_demand Model.proved_on_demand Property.*
        Assertion.* Scenario.* ProofStep.* Stage.* Action.assertions Action.is_probe
        VariableLayout.kind=ghost Possibility.name Possibility.formula Eventuality.name
        Eventuality.variables Eventuality.before Eventuality.after Eventuality.names
        Eventuality.always Eventuality.proof Linearizability.name Linearizability.object
        Linearizability.initial Linearizability.operations Linearizability.outputs
        Linearizability.marks Linearizability.lemma Linearizability.stages
        Model.outlines Outline.* Task.ghosts
    """,
}
"""`Class.*` stands for a whole class, whose parts are then not looked at."""


def classified():
    return [name for names in (*SHOWN, *HARMLESS.values()) for name in names.split()]


def inside(hint, within=()):
    """Yield a type and all types that it is made of."""
    yield hint
    if isinstance(hint, TypeAliasType):
        if hint not in within:
            yield from inside(hint.__value__, (*within, hint))
    elif get_origin(hint) is not Literal:
        for argument in get_args(hint):
            yield from inside(argument, within)


def is_structure(hint):
    """Whether a type is a part of the model, and no formula, shape or layout of a variable."""
    if not (isinstance(hint, type) and issubclass(hint, Struct)):
        return False
    name = hint.__name__
    is_formula = hint.__module__ == "accordant.model.term" or name in ("Comparison", "Boolean")
    return not (is_formula or name in ("Leaf", "Product", "Variant", "Pending") or "Stored" in name)


def fields_of(root, whole):
    """Return the fields of all classes that `root` holds, and the values of those with few."""
    found, todo, seen = set(), [root], {root}
    while todo:
        class_ = todo.pop()
        if f"{class_.__name__}.*" in whole:
            found.add(f"{class_.__name__}.*")
            continue
        hints = get_type_hints(class_)
        for field in set(class_.__struct_fields__) - {"span"}:
            name = f"{class_.__name__}.{field}"
            found.add(name)
            for hint in inside(hints[field]):
                if get_origin(hint) is Literal:
                    found.update(f"{name}={value.replace(' ', '_')}" for value in get_args(hint))
                elif is_structure(hint) and hint not in seen:
                    seen.add(hint)
                    todo.append(hint)
    return found


def test_every_keyword_and_field_is_shown_or_harmless():
    names = classified()
    assert sorted(name for name in set(names) if names.count(name) > 1) == []
    assert set(names) == KEYWORDS | fields_of(Model, names)


def test_a_new_field_is_noticed():
    class Rate(Struct):
        kind: Literal["hard limit"]

    class Limited(Struct):
        rates: tuple[Rate | None, ...]

    assert fields_of(Limited, ()) == {"Limited.rates", "Rate.kind", "Rate.kind=hard_limit"}


def test_declarations_without_a_keyword_are_known():
    """Each is a migration, a claim, code, a history, or a default of a shared constant."""
    grammar = files("accordant.syntax").joinpath("grammar.lark").read_text("utf-8")
    assert re.search(r"(?m)^%declare _DEFAULT (.*)$", grammar)[1].split() == [
        *("_END_OUTLINES", "_HISTORY", "_ON_UPGRADE", "_PUBLIC", "_UPGRADE", "_UPGRADES", "PATH")
    ]


def listed(text):
    model = model_of(text)
    return "\n".join(statements(model, checked=(*model.eventualities, *model.possibilities)))


@pytest.mark.parametrize("names", SHOWN, ids=lambda names: names.split()[0])
def test_the_list_has_an_entry(names):
    text, words = SHOWN[names]
    assert words in listed(text)


def test_a_possible_assumes_helpful_answers_and_outcomes():
    claim = "possible can: true\n"
    assert "a question can get any answer" in listed(ASKING + claim)
    assert "a call can have any outcome" in listed(CALLING + claim)


def test_a_plain_spec_assumes_nothing():
    assert listed(PLAIN + "parameter f\n") == ""


def test_a_proof_on_a_stable_network_also_assumes_that_calls_take_no_time():
    model = model_of(live("when stable", CALLING))
    (line,) = (
        line for line in statements(model, model.eventualities) if "calls take no time" in line
    )
    assert "simulate --call-time" in line


@pytest.mark.parametrize("clause", ["stops", "never crashes"])
def test_a_role_that_cannot_restart_is_not_said_to(clause):
    spec = RECOVERING.replace("role Node:", f"role Node {clause}:")
    assert "must restart" not in listed(live("without recover", spec))


@pytest.mark.parametrize(
    ("declaration", "counted"),
    [
        ("parameter f: total Node > 3 * f", ["Node"]),
        ("parameter f: f > 3", []),
        ("parameter f\nbyzantine at most f of Node", []),
        ("const a: Node\nconst b: Node\nassume two: a != b", ["Node"]),
        ("const all: set Node\nassume few: size(all) <= 3 and all = Node", ["Node"]),
        ("const limit: int\nassume positive: limit > 0", []),
    ],
)
def test_which_assumptions_restrict_the_number_of_nodes(declaration, counted):
    model = compile_text(f"{PLAIN}{declaration}\n").model
    assert [role for one in of_model(model) for role in one.counts] == counted


def test_a_handler_that_counts_nodes_restricts_their_number():
    counting = "on Ping:\n        assume size({n: Node where true}) = 3\n        done := true"
    (one,) = of_model(model_of(PLAIN.replace("on Ping: done := true", counting)))
    assert one.counts == ("Node",)
