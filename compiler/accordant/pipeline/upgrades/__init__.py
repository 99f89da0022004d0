"""What the commands do with several versions of a spec.

Read `plan` first, and then `modes`.
"""
