"""Advice for a failed inference: code that the searches cannot read, and how to write it."""
