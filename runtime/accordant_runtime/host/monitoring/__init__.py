"""What a node tells its operator: logs, metrics, health and traces.

Read `statistics` first for metrics, and `logger` for logs.
"""
