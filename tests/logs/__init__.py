"""Trace validation for the logs of other programs."""
