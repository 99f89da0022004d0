"""The novelty search in C, on real values: a state holds only the rows that exist.

`printer.py` prints the plans of `finite/fast` as C, and `values.py` translates values both ways.
The hand-written search is the same for all specs, so it is compiled once.
`modelcheck/novelty/library.py` loads it. Read `search.c` first.
"""
