"""The work of validating a service grows linearly with the fields of its rows."""

import pytest
from accordant.validation import logic

from tests.features.data.tools import validation

TYPES = ("int", "bool", "option int", "Stage")
SPEC = """protocol Wide
opaque Id
enum Stage: New, Paid, Done
record Row({fields})
service S:
    rows: map Id to option Row
    public operation add(k: Id, r: Row):
        if k not in rows and r.f0 >= 0: rows[k] := some r
    public operation pay(k: Id):
        if k in rows:
            rows[k].f0 += 1
            rows[k].f3 := Paid
    public operation total(): int = sum(rows[k].f0 for k in rows where rows[k].f1)
"""


@pytest.mark.ci
def test_twice_the_fields_take_about_twice_the_terms(monkeypatch):
    make, made = logic._term, []

    def counting(*parts, **named):
        made[-1] += 1
        return make(*parts, **named)

    monkeypatch.setattr(logic, "_term", counting)
    for width in (20, 40):
        made.append(0)
        fields = ", ".join(f"f{n}: {TYPES[n % len(TYPES)]}" for n in range(width))
        assert validation(SPEC.format(fields=fields)) == "validated"
    assert made[0] < made[1] < 3 * made[0]
