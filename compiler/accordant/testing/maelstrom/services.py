"""The nodes that Maelstrom itself provides: key-value stores and a timestamp oracle.

All are linearizable here, which is one of the behaviours that the weaker ones may have.
"""

import json
from itertools import count
from typing import Final

from accordant_runtime.codec import Json
from accordant_runtime.history.values import shown

NAMES: Final = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")


class Services:
    """Their state in one run."""

    def __init__(self) -> None:
        self._values: dict[tuple[str, str], Json] = {}
        self._timestamps = count()

    def answer(self, service: str, body: Json) -> Json:
        """Carry out a request; return the body of the reply."""
        key, values = (service, shown(body.get("key"))), self._values
        match service == "lin-tso", body:
            case True, {"type": "ts"}:
                return {"type": "ts_ok", "ts": next(self._timestamps)}
            case False, {"type": "write", "key": _, "value": value}:
                values[key] = value
                return {"type": "write_ok"}
            case False, {"type": "read", "key": _} if key in values:
                return {"type": "read_ok", "value": values[key]}
            case False, {"type": "cas", "key": _, "from": old, "to": new} if (
                key in values or body.get("create_if_not_exists")
            ):
                if shown(values.get(key, old)) != shown(old):
                    return _error(22, f"the value is {json.dumps(values[key])}")
                values[key] = new
                return {"type": "cas_ok"}
            case False, {"type": "read" | "cas", "key": _} if key not in values:
                return _error(20, "the key does not exist")
        return _error(10, f"{service} does not support this request")


def _error(code: int, text: str) -> Json:
    return {"type": "error", "code": code, "text": text}
