"""A submitted request as the texts of its row: its name in the spec, and its fields as plain JSON.

Rows outlive versions of a spec. A field that a row lacks gets its declared default. A field that
this version lacks is an error, since a newer one has written it and should run it.
"""

import json
from typing import Any

from accordant_runtime.calls import client_requests
from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message, Module, field_defaults
from accordant_runtime.plain_json import PlainCodec, find_name
from accordant_runtime.services.sql.tables import dumps
from accordant_runtime.types import ClassShape, Types


class SubmissionCodec(PlainCodec):
    """Converts the packed requests of a module."""

    def __init__(self, module: Module) -> None:
        super().__init__(module)
        self._requests = client_requests(module)
        self._defaults = field_defaults(module)

    def to_row(self, request: Message) -> tuple[str, str]:
        """Return the columns `request` and `fields`."""
        return self.name(request), dumps(self.encode_fields(request))

    def from_row(self, name: str, fields: str) -> Message:
        """Return the request of a row. Raises `CodecError`, whose message may quote the row."""
        if name not in self._requests:
            known = ", ".join(self._requests)
            raise CodecError(f"no request is called {name!r:.80}; there are: {known}")
        try:
            data = json.loads(fields)
        except (ValueError, RecursionError) as error:
            raise CodecError(f"`fields` is not JSON: {error}") from None
        if not isinstance(data, dict):
            raise CodecError("`fields` should be a JSON object")
        return self.decode_fields(self._requests[name], data)

    def _record(self, shape: ClassShape, data: Json) -> Any:
        if not isinstance(data, dict):
            return super()._record(shape, data)
        given = {}
        for key, value in data.items():
            name = find_name(key, shape.names)
            if name is None:
                raise CodecError(f"`{shape.make.__name__}` has no field {key!r:.80}")
            given[name] = value
        for name, default in self._defaults.get(shape.make, {}).items():
            if name not in given:
                given[name] = self.encode(shape.parts[shape.names.index(name)], default)
        return super()._record(shape, given)


def takes_requests(module: Module, role: str) -> bool:
    """Whether a role has a handler for a request that could be submitted."""
    types, code = Types(module), module.ROLES[role]
    return any(types.handlers(code, class_) for class_ in client_requests(module).values())
