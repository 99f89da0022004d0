"""Chooses the hypotheses that an obligation gets, and records which ones its proof used.

Read `relevance` first, and then `selection`.
"""
