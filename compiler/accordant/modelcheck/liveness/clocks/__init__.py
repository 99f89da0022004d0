"""Liveness where steps or claims read clocks: graphs of zones, and real times for their lassos.

Read `timed` first.
"""
