"""Which sets a `shrinks` accepts. An infinite one could lose elements for ever."""

import pytest
from accordant.diagnostics import SpecError

from tests.compiling import model_of

SPEC = """protocol Sets
opaque Job
counter Number
record Row(tries: int, owner: option Job)
request Add(job: Job, tries: int)
ghost others: set Job
ghost copied: set Job
ghost seen: set Job
role Db single never crashes:
    rows: map Job to option Row
    full: map Job to option int = some 0
    flags: map Job to bool
    raised: map Job to bool = true
    tries: map Job to int
    last: Number
    on request Add(job, n):
        rows[job] := some Row(n, some job)
        for one in rows: rows[one].tries += 1
        full[job] := none
        flags[job] := n > 0
        raised[job] := false
        tries[job] := n
        last += 1
        copied := others
        others := {k: Job where k != job}
        seen += job
eventually ends:
    forall j: Job: true leads to j in Db.rows
    proof:
        shrinks STEP
"""

FINITE = [
    "k: Job where k in Db.rows",
    "k: Job where k in Db.rows and Db.rows[k].tries > 0",
    "k: Job where Db.flags[k] or k in Db.rows or k = j",
    "k: Job where k in seen",
    "n: int where j in Db.rows and Db.rows[j].tries < n and n <= 3",
    "k: Job, n: int where k in Db.rows and Db.rows[k].tries < n and n <= 3",
    "n: int where exists k in Db.rows: n = Db.tries[k]",
]
INFINITE = [
    "k: Job where k not in Db.rows",
    "k: Job where Db.full[k] is some",
    "k: Job where Db.raised[k]",
    "k: Job where not Db.flags[k]",
    "k: Job where Db.tries[k] = 0",
    "k: Job where k in others",
    "k: Job where k in copied",
    "k: Job where k in Db.rows or Db.raised[k]",
    "k: Job where j in Db.rows",
    "n: int where j in Db.rows and Db.rows[j].tries < n",
    "n: int where j in Db.rows and (Db.rows[j].tries < n or n <= 3)",
    "n: int where exists k: Job: 0 <= n and n <= Db.tries[k]",
    "m, n: int where 0 <= m and m <= n and n <= m + 1",
    "k: Job, n: int where Db.full[k] = some n",
]


@pytest.mark.parametrize("step", FINITE)
def test_a_finite_set_is_accepted(step):
    (claim,) = model_of(SPEC.replace("STEP", step)).eventualities
    assert [one.kind for one in claim.proof] == ["shrinks"]


@pytest.mark.parametrize("step", INFINITE)
def test_a_set_that_may_be_infinite_is_refused(step):
    with pytest.raises(SpecError) as error:
        model_of(SPEC.replace("STEP", step))
    assert "may have infinitely many values" in error.value.diagnostics[0].message


@pytest.mark.parametrize(
    ("step", "advice"),
    [
        ("k: Job where Db.raised[k]", "and k in s"),
        ("n: int where j in Db.rows and Db.rows[j].tries < n", "and 0 <= n and n <= 10"),
        ("u: Number where Db.last < u", "and u <= t"),
    ],
)
def test_the_advice_makes_the_set_finite(step, advice):
    with pytest.raises(SpecError) as error:
        model_of(SPEC.replace("STEP", step))
    assert f"`{advice}`" in error.value.diagnostics[0].help
    bound = advice.replace(" in s", " in Db.rows").replace("<= t", "<= Db.last")
    model_of(SPEC.replace("STEP", f"{step} {bound}"))
