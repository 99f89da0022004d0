"""Trace validation for logs of other programs, which show only some steps and some values.

`rotation` finds and orders the files, and `files` reads their lines with the help of `unpack`.
`events` finds the spec's events in them, and `nodes` finds the cluster. The lines are kept in a
`spool` on disk. `order` sorts the lines by causality. `execution_search` looks for an execution of
the model that explains them, with the `moves` that `handlers`, `network`, `values`, `variables` and
`unsynced` allow. `decide` runs searches up to a verdict, and `forgetting` drops their old states.
`explain` and `guards` describe a line that is not explained, and `check` puts these parts together.
"""
