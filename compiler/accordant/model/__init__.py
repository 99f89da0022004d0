"""The language of the middle: a protocol as a transition system of first-order terms.

Read `system` first, and then `term`.
"""
