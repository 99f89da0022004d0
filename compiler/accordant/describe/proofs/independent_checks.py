"""The result of the proof checker as a part of a document."""

from accordant.document.proofs import Checker, Unconfirmed
from accordant.proofcheck.whole import Checked


def checker(checked: Checked) -> Checker:
    """Return the counts, and the obligations that are not confirmed."""
    return Checker(
        status=checked.status,
        solver=checked.solver,
        solver_version=checked.release,
        obligations=sum(map(len, checked.parts.values())),
        confirmed=len(checked.having("confirmed")),
        undecided=[
            Unconfirmed(part, v.name, v.reason, v.cause) for part, v in checked.having("undecided")
        ],
        rejected=[Unconfirmed(part, v.name, v.reason) for part, v in checked.having("rejected")],
    )
