"""Runs the user's code with the right context variables.

asyncio gives a callback the context of whoever has scheduled it. A node batches the work of many
callers, so it names the context wherever their work meets, and wherever it calls the user's code.

- Adapters and answers to `ask` get a copy of the caller's variables, if `call` or `request` has
  started their handler in this process. That also holds after a queue, a retry or an `await`.
- A `where` predicate and a lock's `on_loss` see those of the code that gave them.
- All other code sees none: that for timers, messages, recovery, submitted requests and remote
  clients, factories, and the methods of applications and of replicated classes.

See docs/backend/adapters.md#context-variables.
"""

import types
from collections.abc import Callable, Coroutine, Generator
from contextvars import Context
from typing import Any

from accordant_runtime.django_connections import call_on_loop


def call_in_copy[T](context: Context, function: Callable[..., T], *arguments: object) -> T:
    """Call the user's code on the event loop. No other code sees the variables that it sets."""
    return context.copy().run(call_on_loop, function, *arguments)


@types.coroutine
def await_in[T](context: Context, work: Coroutine[Any, Any, T]) -> Generator[Any, Any, T]:
    """Await a coroutine in another context, but in the current task.

    A task of its own would break the context managers that must exit in the task that entered them.
    """
    resume: Callable[[Any], Any] = work.send
    given: object = None
    while True:
        try:
            awaited = context.run(resume, given)
        except StopIteration as end:
            result: T = end.value
            return result
        try:
            given = yield awaited
            resume = work.send
        except BaseException as error:
            given = error
            resume = work.throw
