"""A job for `accordant mapreduce`, in `words.py`."""

from accordant_common import aliases

aliases.install()  # for the modules that are now in `accordant_runtime.mapreduce`
