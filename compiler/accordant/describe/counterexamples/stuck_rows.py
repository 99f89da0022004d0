"""The rows that services have for the values whose goal never comes, such as a stuck job."""

import re

from accordant.describe.counterexamples.states import Painter
from accordant.model.system import Model
from accordant.verdict import Endless, Reachable


def stuck_rows(model: Model, found: Reachable, endless: Endless) -> dict[str, dict[str, str]]:
    """Return for each value of the claim's variables the places that have it as a key.

    Each place has its value in the state in which the loop begins.
    """
    trace = found.trace
    if not model.services:
        return {}
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    rows: dict[str, dict[str, str]] = {}
    for place, value in painter.picture(trace.states[endless.again]).places.items():
        if re.split(r"[.\[]", place)[0] not in model.services or value == "none":
            continue
        keys = re.findall(r"\[([^\]]*)\]", place)
        parts = {*keys, *(part for key in keys for part in key.strip("()").split(", "))}
        for name in (str(name) for _, name in endless.values if str(name) in parts):
            rows.setdefault(name, {})[place] = value
    return rows
