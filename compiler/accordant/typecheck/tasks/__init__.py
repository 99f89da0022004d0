"""Services, async handlers and `fresh`: checked as written, then rewritten into plain handlers.

`statements` checks sequential code into `control` statements, `segments` cuts it at each `await`,
and `rewrite` and `services` make handlers of the pieces. No `Control` leaves the checker.
"""
