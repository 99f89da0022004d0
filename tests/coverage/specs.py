"""Small specs with known holes, and a way to ask for their coverage."""

from pathlib import Path

import accordant

HERE = Path(__file__).parent

TILL = """\
protocol Till
enum Stage: Open, Shut
request Sell(amount: int)
request Close
output Sold(amount: int)
role Till:
    durable stock: int = 5
    durable sold: int
    durable stage: Stage = Open
    on request Sell(amount) when amount > 0 and amount <= stock:
        stock -= amount
        sold += amount
        output Sold(amount)
    on request Close:
        stage := Shut
safety never_oversold: forall t: Till: t.stock >= 0
"""

CONSERVED = "safety conserved: forall t: Till: t.stock + t.sold = 5\n"

FLAG = """\
protocol Flag
request Raise
role Pole:
    durable up: bool
    durable seen: bool
    on request Raise:
        up := true
        seen := true
safety never_lowered: forall p: Pole: old(p.up) implies p.up
"""


def written(text, name="spec.accord"):
    Path(name).write_text(text, "utf-8")
    return Path(name)


def covered(text, **options):
    return accordant.coverage(written(text), **{"jobs": 1} | options)


def outcomes(result):
    """Return the outcome of each edit, by its words."""
    return {edit["text"]: edit["outcome"] for edit in result.data["edits"]}


def found(result, outcome="unclaimed"):
    return {edit.text for edit in result.edits if edit.outcome == outcome}
