"""The address of a Dask scheduler, as users write it. Reading one does not import Dask."""

import re


def scheduler_address(text: str) -> tuple[str, int]:
    """Return the host and port of `dask://HOST:PORT`. Raises `ValueError`."""
    pattern = r"dask://(?:\[([0-9a-fA-F:.]+)\]|([^\s/:\[\]]+)):([0-9]{1,5})/?"
    found = re.fullmatch(pattern, text)
    if found is None or not 0 < int(found[3]) < 65536:
        raise ValueError(
            f"`{text}` is not of the form dask://HOST:PORT, the address of a Dask scheduler"
        )
    return found[1] or found[2], int(found[3])
