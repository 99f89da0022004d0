"""What the commands do with several versions of a spec.

Read `plan` first, and then `modes`.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.upgrades.earlier_versions import earlier_specs
lazy from accordant.pipeline.upgrades.mixed_versions import (
    Mixed,
    for_simulation,
    for_traces,
    upgrade_of,
)
lazy from accordant.pipeline.upgrades.modes import check_upgrade, upgrade_document
lazy from accordant.pipeline.upgrades.plan import Plan, plan_of, version_section
lazy from accordant.pipeline.upgrades.records import recorded
lazy from accordant.pipeline.upgrades.verdicts import Checked
