"""An answer says how far its verdict reaches."""

from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant.document.schema import decode
from accordant.mcp_server.reach import reach

from tests.command.running import ONCE, WEAK

PROOF = "Proved for any size that the spec's roles and parameters allow"
POSSIBLE = f"{ONCE}\npossible stored: forall s: Store: s.kept != none\n"
ON_DEMAND = f"{ONCE}\neventually late on demand: forall s: Store: true leads to s.kept != none\n"
PING = """protocol Ping
message Ping
role Client single:
    timer again
    on start: arm again
    on recover: arm again
    on timeout again:
        send Ping to Server
        arm again
role Server single:
    heard: bool
    on Ping: heard := true
eventually answered when stable: forall s: Server: true leads to s.heard
"""


@pytest.mark.ci
def test_a_proof_names_its_claims_and_assumptions() -> None:
    Path("x.accord").write_text(f"{ONCE}\nconst keeper: set Store\nassume one: keeper != {{}}\n")
    text = reach(decode(accordant.verify("x.accord", jobs=1).data))
    assert text.startswith(f"{PROOF}: one_value, what_is_told_is_kept. Assumed: ")
    assert "keeper != {}" in text


@pytest.mark.ci(but=["kept"])
@pytest.mark.parametrize(
    ("spec", "options", "expected", "proves"),
    [
        (WEAK, {"infer": False, "search": 0.1}, "Neither proved nor refuted: one_value.", False),
        (ONCE, {"only": "Store.on_request_put"}, "before the step, and not proved", False),
        (POSSIBLE, {"size": "Store=1,Value=1"}, "stored is not proved, and holds only", True),
        (ON_DEMAND, {}, "Not checked: late.", True),
        (ONCE[: ONCE.index("safety")], {}, "no claims, so nothing is established", False),
    ],
    ids=["open", "kept", "model checked", "on demand", "no claims"],
)
def test_what_verify_has_not_proved_is_named(
    spec: str, options: dict[str, Any], expected: str, proves: bool
) -> None:
    Path("x.accord").write_text(spec)
    text = reach(decode(accordant.verify("x.accord", jobs=1, **options).data))
    assert expected in text
    assert (f"{PROOF}: one_value, what_is_told_is_kept." in text) == (PROOF in text) == proves


@pytest.mark.slow
def test_a_liveness_claim_is_named_with_what_it_assumes() -> None:
    Path("x.accord").write_text(PING)
    document = accordant.verify("x.accord", jobs=1, infer=False).data
    text = reach(decode(document))
    (claim,) = document["eventualities"]
    assert "answered when stable is not proved" in text
    assert claim["assumes"]
    assert all(one in text.partition("Assumed: ")[2] for one in claim["assumes"])


@pytest.mark.ci
@pytest.mark.parametrize(("values", "status"), [(2, "holds"), (1, "unknown")])
def test_model_checking_is_no_proof(values: int, status: str) -> None:
    result = accordant.explore("once.accord", size={"Store": 1, "Value": values})
    text = reach(decode(result.data))
    assert result.status == status
    assert "This is no proof" in text
    assert f"All reachable states were checked with: 1 Store, {values} Value." in text
    assert ("Could not have failed in these: one_value" in text) == (status == "unknown")
