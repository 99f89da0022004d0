"""The page of JSON reports, from their JSON Schema."""

import json
from collections.abc import Iterator, Mapping
from inspect import cleandoc
from typing import Any

from accordant.document.schema import json_schema

from docs.tooling.reference.markdown import anchor, table, with_links


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# JSON Schema of reports"
    yield (
        "`--json` prints a [Document](#document), or a list of them for several inputs. [JSON "
        "reports](tools/formats.md) has an example, and explains the values. This page lists the "
        "keys of every object, as defined in [reports.schema.json](../reports.schema.json). A key "
        "that is not required may be absent."
    )
    definitions = json_schema()["$defs"]
    for name in sorted(definitions, key=lambda name: (name != "Document", name)):
        definition = definitions[name]
        yield f"## {name}"
        if "description" in definition:
            yield with_links(cleandoc(definition["description"]))
        if "properties" not in definition:
            yield f"It is {_type(definition)}."
            continue
        required = definition.get("required", ())
        rows = (
            (f"`{key}`", _type(value), "yes" if key in required else "no")
            for key, value in definition["properties"].items()
        )
        yield table(("key", "type", "required"), rows)


def _type(schema: Mapping[str, Any]) -> str:
    match schema:
        case {"$ref": reference}:
            name = reference.rpartition("/")[2]
            return f"[{name}](#{anchor(name)})"
        case {"anyOf": choices} | {"oneOf": choices}:
            # Older versions of msgspec put null first.
            return " or ".join(sorted(map(_type, choices), key=lambda name: name == "null"))
        case {"enum": values}:
            return " or ".join(f"`{json.dumps(value)}`" for value in values)
        case {"const": value}:
            return f"`{json.dumps(value)}`"
        case {"type": "array", "prefixItems": parts}:
            return f"array ({', '.join(map(_type, parts))})"
        case {"type": "array", "items": items}:
            return f"array of {_grouped(items)}"
        case {"type": "object", "additionalProperties": dict(values)}:
            return f"object of {_grouped(values)}"
        case {"type": name}:
            return str(name)
        case _:
            return "any value"


def _grouped(schema: Mapping[str, Any]) -> str:
    text = _type(schema)
    return f"({text})" if " or " in text else text
