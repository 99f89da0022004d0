"""Checking the place where a service runs against the service's declaration.

`plan` lets the declaration choose the cases, and `schedules` runs each with every disturbance that
the `relay` can make. `judges` decide with `history` whether the declaration explains what was
seen. They use only the real order of calls and answers, so a schedule that goes otherwise than
intended tests less, but never makes a violation. `check` puts these together.
"""
