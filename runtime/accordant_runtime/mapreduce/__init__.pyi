from accordant_runtime.mapreduce.api import Summary, run
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.plan import Progress

__all__ = ["BadInput", "JobFailed", "Progress", "Summary", "run"]
