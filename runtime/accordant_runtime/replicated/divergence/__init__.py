"""Notices when the replicas of an object differ, or could come to differ.

Read `audit` first.
"""
