"""Refutes an `eventually` with concrete times, which need no zones and no bounds on integers.

`search` walks to deep states and lets the faults end. If the goal then stays away, `recurrence` has
Z3 show that it does so for ever. Only that confirmation has to be right for a verdict; its argument
is in that module. Finding nothing says nothing.
"""
