"""Random small specs whose liveness depends on values that small instances lack."""

from random import Random
from typing import NamedTuple


class Rare(NamedTuple):
    """A spec with code behind a threshold, and the `--size` that is beyond it."""

    text: str
    size: str


class Fair(NamedTuple):
    """A spec with a fair request, and the same spec with a proof that tries one value."""

    text: str
    with_proof: str


def rare_spec(rng: Random) -> Rare:
    limit = rng.randint(4, 6)
    fields, state, gather, measure, size = rng.choice(
        [
            ("", "set Item", "seen += item", "size(seen)", f"Item={limit}"),
            ("", "int", f"if seen < {limit}: seen += 1", "seen", "Item=1"),
            ("(xs: list Item)", "bool", "seen := true", "len(xs)", f"Item=1,list={limit}"),
            ("(n: int)", "bool", "seen := true", "n // 9", f"Item=1,int={9 * limit}"),
        ]
    )
    test = rng.choice([f"{measure} >= {limit}", f"{limit - 1} < {measure}", f"{measure} = {limit}"])
    effect = rng.choice(["disarm finish", "held := true", "send Stop to self", "noted := true"])
    handler = rng.choice(
        [
            f" when {test}: {effect}",
            f":\n        require {test}\n        {effect}",
            f":\n        if {test}: {effect}",
            f":\n        if not ({test}): pass\n        else: {effect}",
        ]
    )
    names = f"({fields[1:].partition(':')[0]})" if fields else ""
    stop = "    on Stop: held := true\n" if "Stop" in effect else ""
    text = f"""protocol Rare
opaque Item
request Begin
request Gather(item: Item)
request Poke{fields}
{"message Stop" if stop else ""}
role Node single never crashes:
    begun: bool
    held: bool
    noted: bool
    done: bool
    seen: {state}
    timer finish
    on request Begin when not begun:
        begun := true
        arm finish
    on request Gather(item):
        {gather}
    on request Poke{names}{handler}
{stop}    on timeout finish when not held: done := true
eventually ends: Node.begun leads to Node.done
"""
    return Rare(text, size)


def fair_spec(rng: Random) -> Fair:
    factor = rng.randint(7, 120)
    number = rng.randint(20, 90)
    test = rng.choice(
        [
            f"n // {factor} = {number}",
            f"n // {number} = {factor} and n % 2 = {factor * number % 2}",
            f"n - {factor * number - 40} = 40",
            f"n * 2 = {2 * number + 1}",
        ]
    )
    handler = rng.choice(
        [
            f" when {test}: done := true",
            f":\n        require {test}\n        done := true",
            f":\n        if {test}: done := true",
            f": done := done or ({test})",
        ]
    )
    text = f"""protocol Fair
request Pay(n: int)
role Node single never crashes:
    done: bool
    on request Pay(n){handler}
eventually ends with fair Pay:
    true leads to Node.done
"""
    return Fair(text, f"{text}    proof:\n        never owed(Node.Pay({factor * number}))\n")
