"""Chooses the finite instances that a check looks at: their sizes, constants and initial states.

Read `scope` first, and then `enumeration`.
"""
