"""A spec's service as a state machine, and the client by which nodes call it.

Read `service_machine` first.
"""
