"""A concert that is never oversold: by a fact that says that there is a quorum, and without one."""

import pytest
from accordant.pipeline.proof.lemmas.claims import VerifyOptions

from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.runtime.building import model_of


@pytest.mark.slow
@pytest.mark.parametrize("name", ["seats", "seats_in_one_step"])
def test_it_is_proved(name: str) -> None:
    report = decide_claims(
        model_of(ROOT / f"tests/specs/{name}.accord"), VerifyOptions(timeout=300.0)
    )
    assert report.status == "proved"
