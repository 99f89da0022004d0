"""The values that each sort has in a finite instance, and its fixed relations.

Read `rigid` first.
"""
