"""Which cluster a node belongs to, and who else is in it.

Read `members` first.
"""
