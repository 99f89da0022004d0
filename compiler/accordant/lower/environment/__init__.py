"""Adds a spec's environment to its model: links, clocks and Byzantine nodes.

Read `links` first for the network, and `clocks` for time.
"""
