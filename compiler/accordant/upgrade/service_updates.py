"""Old code that updates a field of a record keeps the fields that were added later.

`row.status := s` builds a record from the other fields of `row`, and the embedding gives an added
field its default there. A late call of the old version would then reset that field in a newer row.
In fact it never runs, since old code cannot read such a row.

So the added fields are copied too. That changes no real step: whenever old code has evaluated a
field of `row`, the added fields of `row` have their defaults.
"""

from typing import Any

from msgspec.structs import replace

from accordant.typecheck.tree import checked, terms, types, walk
from accordant.upgrade.extension import Extension


def keeping_added_fields(handler: checked.Handler, extension: Extension) -> checked.Handler:
    """Return an old handler of a service, in composed types, whose updates keep added fields."""
    old_fields = {
        new: dict(old.fields).keys()
        for old, new in extension.images.items()
        if isinstance(old, types.RecordType)
    }

    def rule(node: Any) -> Any:
        if not isinstance(node, checked.RecordValue) or node.type not in old_fields:
            return node
        wholes = (part.subject for part in node.parts if isinstance(part, checked.FieldOf))
        source = next((whole for whole in wholes if whole.type == node.type), None)
        if source is None:
            return node
        fields = zip(node.type.fields, node.parts, terms.parts_of(source), strict=True)
        known = old_fields[node.type]
        parts = (own if name in known else copied for (name, _), own, copied in fields)
        return replace(node, parts=tuple(parts))

    return walk.mapped(handler, rule)
