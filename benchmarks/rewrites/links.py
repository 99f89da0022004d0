"""Rewrites that strengthen the links, which only removes executions."""

from benchmarks.rewrites.editor import Editor, NotApplicable


def fifo(spec: Editor) -> None:
    """Declare `network fifo`."""
    _declare(spec, "fifo")


def at_most_once(spec: Editor) -> None:
    """Declare `network at most once`."""
    _declare(spec, "at most once")


def _declare(spec: Editor, order: str) -> None:
    if not spec.checked.messages:
        raise NotApplicable("it has no messages")
    if spec.tree.networks or any(message.order != "any" for message in spec.checked.messages):
        raise NotApplicable("it declares its links")
    spec.add(f"network {order}")
