"""The faults that a test can inject into links, disks and calls.

Read `nemesis` first for random faults, and `steering` for chosen ones.
"""
