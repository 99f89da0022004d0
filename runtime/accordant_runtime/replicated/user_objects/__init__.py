"""A user's Python object as a state machine.

Read `objects` first.
"""
