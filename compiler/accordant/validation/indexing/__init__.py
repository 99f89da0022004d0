"""Validates the code that searches a service's indexes, against the runtime's contract.

Read `searches` first: it states that contract.
"""
