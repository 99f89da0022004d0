"""Tests of unmodified Maelstrom programs, which run in real time and have messages of their own.

`network` connects the processes, and `services` are Maelstrom's own nodes. `run` is the clients'
part of one run, and `convergence` checks their answers against the spec.
"""
