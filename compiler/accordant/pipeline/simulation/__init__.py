"""The command `simulate` in all its forms.

Read `command` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.simulation.command import simulate
lazy from accordant.pipeline.simulation.constants import constants_of
lazy from accordant.pipeline.simulation.schedules import schedule_of
