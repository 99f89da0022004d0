"""Which instances is a liveness claim checked in, and what do they show together?

`instance_check` checks one, `fitting` finds the bounds with which it decides the claim, and
`surveying` goes through all.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.survey.instance_check import with_sets
lazy from accordant.modelcheck.liveness.survey.surveying import Prober, Survey, Verdict, with_ticks
