"""Which older versions a module opens directly, given the proof of their chain."""

from pathlib import Path

import pytest
from accordant.frontend import compile_within
from accordant.options.settings import UpgradeSettings
from accordant.pipeline.upgrades.plan import plan_of
from accordant.pipeline.upgrades.records import recorded

_SPEC = """\
protocol Tally
{head}
request Go
service Store:
    total: int
    operation add(): total += {step}
role Client:
    async on request Go: await Store.add()
"""
_CHAIN = 'upgrades from "v1.accord" by stop\nupgrades from "v2.accord" by stop\n'
_WEAK = "parameter N: N > 0"
_STRONG = "parameter N: N > 5"
_FREE = "const limit: int"
_ASSUMED = f"{_FREE}\nassume large: limit > 5"


@pytest.mark.regression
@pytest.mark.parametrize(
    ("heads", "skips"),
    [
        ((_WEAK, _WEAK, _WEAK), True),
        ((_WEAK, _STRONG, _STRONG), True),
        ((_STRONG, _STRONG, _WEAK), True),
        ((_WEAK, _STRONG, _WEAK), False),
        ((_FREE, _ASSUMED, _ASSUMED), True),
        ((_FREE, _ASSUMED, _FREE), False),
    ],
)
def test_no_version_is_skipped_that_assumes_more_than_the_others(
    heads: tuple[str, str, str], skips: bool, tmp_path: Path
) -> None:
    for step, head in enumerate((*heads[:2], _CHAIN + heads[2]), 1):
        (tmp_path / f"v{step}.accord").write_text(_SPEC.format(head=head, step=step))
    plan = plan_of(compile_within(tmp_path / "v3.accord", 60), UpgradeSettings())
    assert plan is not None
    assert len(recorded(plan, "stop")) == 1 + skips
