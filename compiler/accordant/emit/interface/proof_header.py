"""What the header of a module says of its proof: whether there is one, and on what it rests."""

import textwrap
from collections.abc import Collection, Mapping, Sequence

from accordant.emit.python.text import WIDTH
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.walk import all_statements


def claims(protocol: checked.Protocol, model_checked: Collection[str] = ()) -> bool:
    """Whether there is anything to prove of a protocol, besides what is only `model_checked`."""
    marked = any(claim.name not in model_checked for claim in protocol.linearizables)
    proofs = any(
        property_.kind not in ("possible", "eventually") for property_ in protocol.properties
    )
    asserts = any(isinstance(statement, checked.Assert) for statement in _statements(protocol))
    return proofs or marked or asserts or bool(protocol.facts)


def proof_text(
    protocol: checked.Protocol,
    model_checked: Collection[str],
    budgets: Mapping[str, str] = {},
    left_open: Collection[str] = (),
) -> str:
    """Return what is proved of a verified spec, given the claims that were only model checked."""
    proved = claims(protocol, model_checked)
    skipped = [property_.name for property_ in protocol.properties if property_.on_demand]
    if not (model_checked or skipped or budgets or left_open):
        return "yes" if proved else "nothing, since the spec claims nothing"
    excepted = ["linearizability"] * bool(model_checked)
    count = len(skipped) + len(left_open)
    excepted += [f"{count} liveness claim{'s' * (count > 1)}"] * bool(count)
    verdict = f"yes, except for {' and '.join(excepted)}" if excepted else "yes"
    lines = [verdict if proved else "nothing"]
    if names := ", ".join(f"`{name}`" for name in model_checked):
        lines.append(
            f"The linearizability of {names} is model checked in small instances, not proved"
        )
    lines += (f"`{name}` is model checked with {budget}" for name, budget in budgets.items())
    lines += (f"Left open: `{name}` is neither proved nor refuted" for name in left_open)
    lines += (f"Not checked: `{name}` is `on demand`" for name in skipped)
    return ".\n".join(lines)


def claims_text(protocol: checked.Protocol) -> str:
    """Return a line that names the claims, after a line end; empty if there is none.

    Invariants are lemmas, and are named only if there is no `safety` property.
    """
    stated = [one for one in protocol.properties if one.kind != "invariant"]
    if not any(one.kind == "safety" for one in stated):
        stated = [one for one in protocol.properties if one.name.isidentifier()]
    claimed = [one.name for one in stated]
    claimed += (one.name for one in protocol.linearizables)
    claimed += (one.name for one in protocol.scenarios)
    names = ", ".join(f"`{name}`" for name in claimed)
    return names and "\n" + textwrap.fill(f"Claims: {names}.", WIDTH, break_long_words=False)


def assumed_text(assumptions: Sequence[str]) -> str:
    """Return the paragraph that lists what the verdicts assume; empty if there is nothing."""
    items = [
        textwrap.fill(
            one, WIDTH, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False
        )
        for one in assumptions
    ]
    return "\n".join(["Assumed, not proved:", *items, "", ""]) if items else ""


def _statements(protocol: checked.Protocol) -> list[checked.Statement]:
    handlers = (handler for role in protocol.roles for handler in role.handlers)
    return [statement for handler in handlers for statement in all_statements(handler.body)]
