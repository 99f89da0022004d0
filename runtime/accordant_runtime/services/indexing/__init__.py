"""The indexes that answer a service's searches, in SQL tables or in memory.

Read `indexes` first.
"""
