"""What `invariant F` in a handler covers, and that it changes no code."""

import re

import pytest
from accordant.diagnostics import SpecError
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant.interpreter import Machine
from accordant.pipeline.checks.interpreted import spec_of

from tests.compiling import compile_text

HEAD = """protocol P
opaque Id
counter Seq
union Order: Put(id: Id), Drop
request Go(id: Id, order: Order)
output Done(id: Id)
ask allowed(): bool
service Db:
    last: Seq
    seen: set Id
    operation read(): Seq = last
    operation find(): option Id:
        if seen = {}: return none
        pick id in seen
        return some id
    operation add(id: Id): seen += id
definition is_past(seq: Seq): seq <= Db.last
role Node:
    mine: Seq
    procedure note(seq: Seq):
        invariant is_past(seq)
    async procedure twice(seq: Seq):
        await Db.read()
        invariant is_past(seq)
        await sleep(5)
    async on request Go(id, order):
"""


def text_of(body):
    return HEAD + "".join(f"        {line}\n" for line in body.split("\n"))


def covered(body):
    """Return the awaits that each outline of the task's own body covers."""
    outlines = compile_text(text_of(body)).model.outlines
    return [list(one.awaits) for one in outlines if one.span.line > HEAD.count("\n")]


SCOPES = {
    "the rest of its block": (
        "await Db.read()\ninvariant true\nawait Db.add(id)\nawait sleep(1)",
        [["Db.add", "sleep"]],
    ),
    "not what follows its block": (
        "if mine = 0:\n    invariant true\n    await Db.read()\nawait Db.add(id)",
        [["Db.read"]],
    ),
    "inner blocks": (
        "invariant true\ntry: await Db.read()\nexcept Unknown: await Db.add(id)",
        [["Db.read", "Db.add"]],
    ),
    "not the except block": (
        "try:\n    invariant true\n    await Db.read()\nexcept Unknown: await Db.add(id)",
        [["Db.read"]],
    ),
    "not the next pass of a loop": (
        "while true:\n    await Db.read()\n    invariant true\n    await Db.add(id)",
        [["Db.add"]],
    ),
    "the procedures that are called later": (
        "await twice(mine)\ninvariant true\nawait twice(mine)",
        [["Db.read_2", "sleep_2"]],
    ),
    "nothing after its end": (
        "invariant true\nawait Db.read()\nend invariant\nawait Db.add(id)",
        [["Db.read"]],
    ),
    "nothing, if it ends at once": ("invariant true\nend invariant\nawait Db.read()", [[]]),
    "what follows an earlier end": (
        "invariant true\nend invariant\ninvariant true\nawait Db.read()",
        [[], ["Db.read"]],
    ),
    "what follows the block of an end": (
        "invariant true\nif mine = 0:\n    end invariant\n    await Db.read()\nawait Db.add(id)",
        [["Db.add"]],
    ),
    "nothing, if an inner block ends it": (
        "invariant true\nif mine = 0:\n    end invariant\n    await Db.read()",
        [[]],
    ),
}


@pytest.mark.parametrize("name", SCOPES)
def test_an_outline_covers(name):
    body, awaits = SCOPES[name]
    assert covered(body) == awaits
    spec = compile_text(text_of(body))
    claimed = {claim.name for claim in Machine(spec_of(spec)).claims()}
    own = [one for one in spec.protocol.outlines if one.span.line > HEAD.count("\n")]
    assert [one.waiting in claimed for one in own] == [bool(one) for one in awaits]


def test_an_end_in_a_parallel_loop_gets_advice_that_compiles():
    with pytest.raises(SpecError) as raised:
        covered("for other in [id]: end invariant")
    assert [one.help for one in raised.value.diagnostics] == ["move it out"]


def test_end_is_still_a_name():
    body = "let end = mine\ninvariant end = end\nend invariant\nmine := end"
    assert covered(body) == [[]]


def test_the_outline_of_a_procedure_is_one_claim_about_all_its_calls():
    spec = compile_text(text_of("await twice(mine)\nawait Db.add(id)\nawait twice(zero)"))
    (outline,) = spec.model.outlines
    assert outline.awaits == ("sleep", "sleep_2")
    names = [claim.name for claim in spec.model.properties]
    assert names == [outline.waiting] == ["invariant at line 24 while waiting"]
    assert [claim.name for claim in Machine(spec_of(spec)).claims()] == names


UNCHANGED = {
    "a local that code does not read": (
        "let seq = await Db.read()\ninvariant is_past(seq)\nawait Db.add(id)"
    ),
    "a local without a default": "await Db.read()\nawait Db.read()\ninvariant id in Db.seen",
    "a local that code reads at another await": (
        "await Db.read()\ninvariant id in Db.seen\nawait Db.read()\noutput Done(id)"
    ),
    "a local of the same name as one that code keeps": (
        "if mine = 0:\n    let a = await Db.read()\n    invariant is_past(a)\n    await sleep(1)\n"
        "else:\n    let a = await Db.find()\n    await sleep(1)\n    if a is some b: output Done(b)"
    ),
    "a name of a pattern": (
        "if order is Put(key):\n    await Db.read()\n    invariant key in Db.seen\n    mine := 0"
    ),
    "an if around it": (
        "let found = await Db.find()\nawait sleep(1)\nif found is some b: invariant b in Db.seen"
    ),
    "a last elif around it": (
        "let found = await Db.find()\nawait sleep(1)\nif mine = 0: mine := 1\n"
        "elif found is some b: invariant b in Db.seen"
    ),
    "a procedure that only claims": "let seq = await Db.read()\nawait sleep(1)\nnote(seq)",
    "before a fresh value": "invariant mine >= 0\nlet other = fresh Id\nawait Db.add(other)",
    "before a question": "await Db.read()\ninvariant mine >= 0\nif ask allowed(): mine := 0",
    "its end": "invariant mine >= 0\nawait sleep(1)\nend invariant\nawait Db.add(id)",
    "the next value of a counter": "invariant is_past(mine + 1)\nawait sleep(1)",
}


@pytest.mark.slow(only=["a local that code does not read"])
@pytest.mark.parametrize("name", UNCHANGED)
def test_an_outline_changes_no_code_and_no_guard(name):
    body = UNCHANGED[name]
    bare = re.sub(r"^( *)(.*invariant |end invariant|note\().*", r"\1# nothing", body, flags=re.M)
    outlined, plain = (compile_text(text_of(one)) for one in (body, bare))
    assert len(outlined.model.outlines) > len(plain.model.outlines)
    assert spec_hash(outlined.protocol) == spec_hash(plain.protocol)
    modules = [emit(one.protocol, spec_path="p.accord", proved=False) for one in (outlined, plain)]
    if name in ("an if around it", "a last elif around it", "a procedure that only claims"):
        modules = [re.sub("LEGACY_SHA256.*", "", one) for one in modules]  # it hashes tokens
    assert modules[0] == modules[1]
    guards = [[action.guard for action in one.model.actions] for one in (outlined, plain)]
    assert guards[0] == guards[1]


PLAIN = """protocol Plain
opaque Id
request Go(id: Id)
role Node:
    seen: set Id
    procedure inner(id: Id):
        # inner
        seen += id
    procedure outer(id: Id): inner(id)
    on request Go(id):
        # handler
        outer(id)
"""


@pytest.mark.parametrize("place", ["# inner", "# handler"])
@pytest.mark.parametrize("more", ["", "    count: int\n"])
def test_the_integers_of_an_outline_are_not_in_the_module(place, more):
    texts = (PLAIN + more, PLAIN.replace(place, "invariant size(seen) != -77") + more)
    plain, outlined = (compile_text(text).protocol for text in texts)
    assert emit(outlined, spec_path="p", proved=False) == emit(plain, spec_path="p", proved=False)


def test_a_local_that_only_an_outline_reads_is_a_ghost_that_formulas_can_read():
    body = "let seq = await Db.read()\ninvariant is_past(seq)\nawait Db.add(id)"
    spec = compile_text(text_of(body) + "invariant past: forall n: Node: is_past(n.Go.seq)\n")
    (task,) = spec.model.tasks
    assert (task.variables, task.ghosts) == (("Go.awaits", "Go.id"), ("Go.seq",))
