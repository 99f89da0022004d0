"""How many clients there may be: each takes one of the files that the system lets a process open.

A node that may open no more files cannot write a large value, and ends. So a part is always left
for the node's own files and connections, and for clients that are about to be told to go.
"""

import resource
from typing import Final

_OWN_PART: Final = 4
"""One of so many files is no client's."""


def clients_for(wanted: int) -> int:
    """Raise the process's limit of open files as far as needed and allowed.

    Returns how many clients there can be, `wanted` at most.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    needed = wanted * _OWN_PART // (_OWN_PART - 1) + 1
    if soft != resource.RLIM_INFINITY and soft < needed:
        soft = needed if hard == resource.RLIM_INFINITY else min(needed, hard)
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        except ValueError, OSError:  # macOS has another limit beside it
            soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if soft == resource.RLIM_INFINITY:
        return wanted
    return min(wanted, soft - soft // _OWN_PART)
