"""Clocks with a bounded skew."""
