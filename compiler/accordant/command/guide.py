"""`accordant guide`: the language on a few pages, or a topic of its reference."""

import argparse

from accordant import library
from accordant.errors import UsageError
from accordant.library.topics import section


def run(options: argparse.Namespace) -> int:
    """Print the guide or a topic."""
    topic = " ".join(options.topic)
    try:
        print(section(topic) if topic else library.GUIDE.read_text("utf-8"), end="")
    except LookupError as error:
        raise UsageError(str(error)) from None
    return 0
