"""The shape of every command that can lose data.

It computes a `Plan` without changing anything, and has it approved, which shows it. Once clients
can no longer change what the plan rests on, it computes the plan again. It then carries out exactly
that plan, or nothing.

A plan's id is a hash of all that it says and rests on. So an operator can also approve, in a later
run, just the plan that a refusal has shown.
"""

import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass
from hashlib import sha256

from accordant_runtime.sharded.errors import DataLoss
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.results import Loss, Plan
from accordant_runtime.sharded.session import Session


def plan_of(
    session: Session,
    command: str,
    steps: Sequence[str],
    losses: Sequence[Loss] = (),
    basis: Iterable[object] = (),
) -> Plan:
    """Return a plan. `basis` has, as JSON values, what its losses depend on but do not show."""
    doubts = [Loss("origin", text) for text in session.doubts().values()] if steps else []
    losses = [*doubts, *losses]
    # A copy has the same instance and contents, and on another machine even the same URL.
    seen = session.partners.partners.member(session.directory.declaration.label)
    store = [session.directory.instance, seen.sighting.incarnation if seen else session.urls.shown]
    whole = [store, command, steps, [*map(asdict, losses)], [*basis]]
    id = sha256(json.dumps(whole).encode()).hexdigest()[:12]
    return Plan(id, command, tuple(steps), tuple(losses), session.urls.shown)


@dataclass(frozen=True, slots=True)
class Approval:
    """What an operator allows: the `plan` that is named, or else any loss if `accept_loss`.

    That is not enough for an unclear origin, since a drill on a copy accepts losses as a rule.
    """

    accept_loss: bool = False
    plan: Plan | str | None = None
    show: Callable[[Plan], object] | None = None

    @property
    def may_accept_loss(self) -> bool:
        """Whether some plan with losses would be approved."""
        return self.accept_loss or self.plan is not None

    def check(self, plan: Plan) -> None:
        """Raise `DataLoss` unless a plan is allowed."""
        if self.plan is not None:
            require_same(self.plan, plan)
        elif any(loss.kind == "origin" for loss in plan.losses):
            raise DataLoss(f"nothing was done, since this may be a copy\n{plan}", plan)
        elif plan.losses and not self.accept_loss:
            raise DataLoss(f"nothing was done, since data would be lost\n{plan}", plan)

    def approve(self, plan: Plan) -> None:
        """Show a plan that is about to be carried out. Raises `DataLoss` unless it is allowed."""
        self.check(plan)
        if self.show is not None:
            self.show(plan)
            return
        for loss in plan.losses:
            log.warning("%s", loss.text)


def require_same(seen: Plan | str, plan: Plan) -> None:
    """Raise `DataLoss` unless a plan is the one that was seen."""
    id = seen.id if isinstance(seen, Plan) else seen
    if id != plan.id:
        raise DataLoss(f"nothing was done, since the plan is no longer {id}\n{plan}", plan)
