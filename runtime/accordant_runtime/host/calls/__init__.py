"""A node's tasks, and the calls that they make to services.

Read `service_calls` first. The package `services` carries the calls out.
"""
