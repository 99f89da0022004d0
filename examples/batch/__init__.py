"""A job for `accordant mapreduce`, in `words.py`."""
