"""Keeping the copies of a system's databases apart from their originals (docs/operators/copies.md).

A copy has all that its original has, so nothing inside it tells them apart. But each database can
record where it and its partners were seen (records.py). A database that is no longer there has been
restarted, promoted, moved or copied. standing.py gathers the evidence, and rule.py decides. A
process uses no copy together with an original (partners.py).
"""
