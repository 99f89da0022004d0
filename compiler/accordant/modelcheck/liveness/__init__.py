"""Liveness checking: fair cycles in the state graphs of finite instances.

The search for a fair lasso refines strongly connected components, as for Streett conditions. It
removes the steps that send a message which the component never delivers, and decomposes the rest
again. States hold only what the claim and the guards depend on (`model/slicing.py`).

For a stable network, the graph has an unstable phase, and then a phase that counts the messages in
flight. The reductions that keep it finite are in `modelcheck/liveness/stable/`, each with its
soundness argument.

These graphs have no clocks. Where guards or the claim read one, only `concrete` applies, which can
only refute.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.eventually import decide_eventually
lazy from accordant.modelcheck.liveness.possible import decide_possible
lazy from accordant.modelcheck.liveness.probe import Probe
