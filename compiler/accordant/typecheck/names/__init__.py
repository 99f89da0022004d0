"""Name resolution: what a spec declares, and what each name and written type refers to.

Read `declarations` first. It collects the names that `symbols` then holds with their types.
"""
