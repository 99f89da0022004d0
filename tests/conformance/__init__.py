"""Conformance checking of the logs of other programs."""
