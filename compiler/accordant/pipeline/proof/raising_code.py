"""The assertions that a liveness claim relies on, if `--only` has left them out.

In the model a step goes on past an assertion that fails, whereas generated code raises there. So a
claim may hold in the model, although the running node never gets to its goal.
"""

from __future__ import annotations

from collections.abc import Set
from typing import NamedTuple

from msgspec.structs import replace

from accordant.model.claims import assertions_of, assertions_of_code
from accordant.model.liveness.found_steps import without_outlines
from accordant.modelcheck.shallow import first_look
from accordant.pipeline.proof.induction import Induction
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.verdict import Finding, PropertyResult, Proved


class LeftOut(NamedTuple):
    """The assertions that are `refuted`, and `notes` on those that are only assumed."""

    refuted: tuple[PropertyResult, ...] = ()
    notes: tuple[Finding, ...] = ()


def assertions_left_out(induction: Induction, covered: Set[str]) -> LeftOut:
    """Try to prove, and else to refute, the assertions of code that are not `covered`."""
    model = induction.model
    if not (names := assertions_of_code(model) - covered):
        return LeftOut()
    induction.progress(0, 1, "checking that no step raises")
    bare = without_outlines(model.without_instances, {one.name for one in assertions_of(model)})
    work = work_of(replace(bare, properties=(), linearizabilities=()), induction.axioms, only=names)
    answers = induction.solve(work)
    names &= {one.obligation.name for one in answers if not isinstance(one.outcome, Proved)}
    unproved = {one.name: one for one in assertions_of(model) if one.name in names}
    if not unproved:
        return LeftOut()
    found = first_look(model, list(unproved), seed=induction.options.seed)
    refuted = (PropertyResult(unproved[name], "refuted", one) for name, one in found.items())
    notes = (
        Finding("note", "assumed_assertion", name, _assumed(name), one.span)
        for name, one in unproved.items()
        if name not in found
    )
    return LeftOut(tuple(refuted), tuple(notes))


def _assumed(name: str) -> str:
    return f"liveness was checked as if `{name}` never failed; verify the whole spec to prove that"
