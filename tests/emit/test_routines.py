"""Functions and procedures stay functions and methods, and mean what they expand to."""

from accordant.emit.identity import spec_hash
from accordant.model.text import show

from tests.compiling import compile_text
from tests.emit.building import loaded

module = loaded("tests/emit/specs/routines.accord")
CLUSTER = module.Cluster(("a", "b"), slack=4)

HEAD = """protocol P
counter Index
request Go(a: int)
message Put(a: int, index: Index)
role R:
    durable top: int
    durable last: Index
    on Put(_, _): top := 0
"""
INLINE = f"""{HEAD}
    on request Go(a) when max(a, top) < 10:
        top := max(a, top)
        broadcast Put(a, last.next) to R
"""
EXTRACTED = f"""{HEAD}
    function above(x: int): int = max(x, top)
    procedure raise(x: int):
        top := above(x)
        broadcast Put(x, after(last)) to R
    on request Go(a) when above(a) < LIMIT: raise(a)
function after(i: Index): Index = i.next
const LIMIT = 10
"""


def test_functions_are_in_the_module_if_code_calls_them() -> None:
    assert module.clamp(7, 0, 5) == 5
    assert module.allowed(8, CLUSTER)
    assert not module.allowed(9, CLUSTER)
    assert not hasattr(module, "all_weight")
    assert not hasattr(module.Worker, "count")


def test_a_procedure_adds_to_the_effects_of_its_caller() -> None:
    node = module.Worker("a", CLUSTER)
    persist, *effects = node.request(module.Add("x", 1))
    written = {(write.variable, write.keys): write.value for write in persist.writes}
    assert len(written) == len(persist.writes)
    assert written == {("next", ()): 3, ("items", ("x",)): True, ("weight", ("x",)): 3}
    assert effects == [
        module.Send("a", module.Carry("x", 2)),
        module.Send("b", module.Carry("x", 2)),
        module.Arm(module.ResendTimer(), 150, 300, if_idle=True),
    ]


def test_extracting_routines_changes_neither_the_model_nor_the_hash() -> None:
    inline, extracted = compile_text(INLINE), compile_text(EXTRACTED)
    assert show(inline.model) == show(extracted.model)
    assert spec_hash(inline.protocol) == spec_hash(extracted.protocol)


def test_a_change_in_a_routine_changes_the_hash() -> None:
    hashes = {
        spec_hash(compile_text(EXTRACTED.replace(old, new)).protocol)
        for old, new in (("", ""), ("max(", "min("), ("= 10", "= 11"), ("above(x)", "x"))
    }
    assert len(hashes) == 4


def test_each_call_has_its_own_assertion() -> None:
    text = EXTRACTED.replace("top := above(x)", "assert x > 0").replace(
        ": raise(a)", ":\n        raise(a)\n        raise(a + 1)"
    )
    names = [a.name for action in compile_text(text).model.actions for a in action.assertions]
    assert names == [f"assert at line 12, called at line {line}" for line in (15, 16)]
