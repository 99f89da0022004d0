"""Checks what a spec says of its environment: links, clocks, faults, quorums and settings.

Each file handles one kind of declaration. `links` is a typical one to read first.
"""
