"""Evaluation of a proof's invariant on stored rows, for `audit` and for `--unproved-upgrade`.

`verdicts.py` is the entry, and says why a pass means that the proof applies. `tables.py` holds the
rows. `search.py` looks for the rows that break one clause, with the help of the other files.
"""
