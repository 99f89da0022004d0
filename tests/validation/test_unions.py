"""A set of unions with many fields, one of them a list, is validated like any other."""

import pytest
from accordant.emit import emit
from accordant.validation.validator import validate

from tests.compiling import compile_text

SPEC = """protocol P
opaque Key
counter Slot
union Command: Put(key: Key, n: int), Move(a: Key, b: Key, n: int), Batch(ns: list int), Noop
record Vote(slot: Slot, command: Command)
request Cast(slot: Slot, command: Command)
request Report(seen: set Vote)
role N:
    votes: set Vote
    end: Slot = zero
    on request Cast(slot, command): votes += Vote(slot, command)
    on request Report(seen): end := max({vote.slot for vote in seen}, default=zero)
"""
VOTE = "self.votes.add(Vote(slot, command))"


@pytest.mark.ci
@pytest.mark.slow(but=["no counter"])
@pytest.mark.parametrize(
    "wrong",
    [None, "Vote(slot, Noop() if command == Batch(()) else command)", "Vote(-1, command)"],
    ids=["right", "the empty list is no unused field", "no counter"],
)
def test_a_wide_union_in_a_set(wrong):
    one = compile_text(SPEC)
    text = emit(one.protocol, spec_path="p.accord", proved=False)
    assert VOTE in text
    text = text.replace(VOTE, f"self.votes.add({wrong})") if wrong else text
    assert (validate(text, one.protocol, one.model).status == "validated") == (wrong is None)


OPTIONAL = f"""protocol P
opaque K
opaque V
record R(n: int, {", ".join(f"f{number}: option V" for number in range(12))})
service S:
    rows: map K to option R
    operation put(k: K, r: R):
        if r.n >= 0: rows[k] := some r
"""
PUT = "self.rows[k] = r"


@pytest.mark.slow
@pytest.mark.parametrize("wrong", [False, True])
def test_a_row_with_many_optional_fields(wrong):
    one = compile_text(OPTIONAL)
    text = emit(one.protocol, spec_path="p.accord", proved=False)
    assert PUT in text
    fields = "".join(f"r.f{number}, " for number in range(11))
    text = text.replace(PUT, f"self.rows[k] = R(r.n, {fields}None)") if wrong else text
    assert validate(text, one.protocol, one.model).status == ("differs" if wrong else "validated")
