"""The parts of a module that tell its users how to run it: events, tables, checks and the header.

Read `prelude` first, and then `driver`.
"""
