"""Runs any state machine on Raft's log: batches, exactly-once commands, reads and snapshots.

Read `machine` first for the interface, and then `service`.
"""
