"""Services, async handlers and `fresh`: checked as written, then rewritten into plain handlers.

`statements` checks sequential code into `control` statements, `segments` cuts it at each `await`,
and `rewrite` and `services` make handlers of the pieces. No `Control` leaves the checker.

For `await Store.pay(id)`, the first piece ends with an output, which stands for the call. The next
handles a request, which stands for its outcome. `Store` becomes a `single` role. Ghost variables,
the *mailbox*, record whether the call has run and what it returned; only such an answer can arrive.
`model/calls.py` says which parts stand for a call.

A bug here would affect the model and the module alike. Only `interpreter` can detect it, since it
runs tasks directly.
"""
