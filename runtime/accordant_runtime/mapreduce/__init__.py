"""A user's `map` and `reduce` over text files, on the generated `map_reduce` or on Dask.

The output depends only on the job, the inputs, their encoding and the size of their parts. So it is
the same for any number of workers, tasks and partitions, wherever they run and whichever die.

docs/products/mapreduce.md describes the public names. Each is imported on first use.
"""

lazy from accordant_runtime.mapreduce.api import Summary, run
lazy from accordant_runtime.mapreduce.errors import BadInput, JobFailed
lazy from accordant_runtime.mapreduce.plan import Progress

__all__ = ["BadInput", "JobFailed", "Progress", "Summary", "run"]
