"""A node's timers, and the monitors of what a spec assumes about time.

Read `timers` first. The clock behind `now` is `host.node_clock`.
"""
