"""The novelty search in C, on real values: a state holds only the rows that exist.

`printer.py` prints the plans of `finite/fast` as C, and `values.py` translates values both ways.
The hand-written search is the same for all specs, so it is compiled once. A spec's own code is
compiled without optimization, which takes a quarter of the time.
`modelcheck/bugs/library.py` loads it. Read `search.c` first.
"""

# mypy: implicit-reexport

lazy from accordant.native.concrete.printer import (
    LARGEST,
    Numbering,
    Printer,
    Unit,
    columns_of,
    sparse_columns,
)
lazy from accordant.native.concrete.sets import with_set_keys
lazy from accordant.native.concrete.values import Table, Values, rows_of
