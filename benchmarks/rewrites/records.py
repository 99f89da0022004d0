"""Rewrites between records and separate variables or fields."""

from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.tree import types

from benchmarks.rewrites.editor import Editor, NotApplicable, every
from benchmarks.rewrites.variables import Variable, name_in, stored

_DEFAULTS: dict[type, str] = {
    types.BoolType: "false",
    types.IntType: "0",
    types.OrderedType: "zero",
    types.OptionType: "none",
    types.SetType: "{}",
    types.ListType: "[]",
}


def variables_to_record(spec: Editor) -> None:
    """Gather a role's durable variables in one record, and its volatile ones in another."""

    def gather(site: tuple[tree.RoleDeclaration, str]) -> None:
        role, kind = site
        variables = [
            one
            for one in stored(spec, role)
            if one.declaration.kind == kind and not one.in_loop
            if not isinstance(one.type, types.MapType)
            if one.declaration.initial or type(one.type) in _DEFAULTS
        ]
        if len(variables) < 2:
            raise NotApplicable("no two variables fit in a record")
        record, name = spec.fresh(role.name.text + kind.title()), spec.fresh(f"{kind}_data")
        fields = (f"{one.name}: {one.declaration.type.span.text}" for one in variables)
        spec.add(f"record {record}({', '.join(fields)})")
        initial = (spec.text(v.declaration.initial or _DEFAULTS[type(v.type)]) for v in variables)
        durable = "durable " * (kind == "durable")
        spec.add(f"{durable}{name}: {record} = {record}({', '.join(initial)})", role)
        for one in variables:
            spec.put(one.declaration, "")
            for use in one.uses:
                spec.put(name_in(use), f"{name}.{one.name}")

    sites = [(role, kind) for role in spec.roles for kind in ("durable", "volatile")]
    spec.each(sites, gather, "it has no role")


def record_to_variables(spec: Editor) -> None:
    """Replace a variable that is a record, or a map to records, by one variable per field."""
    sites = [
        (role, variable, record)
        for role in spec.roles
        for variable in stored(spec, role)
        for record in every(tree.RecordDeclaration, spec.tree)
        if str(variable.type.value if isinstance(variable.type, types.MapType) else variable.type)
        == record.name.text
    ]
    spec.each(sites, lambda site: _scatter(spec, *site), "no variable is a record or a map to one")


def _scatter(
    spec: Editor, role: tree.RoleDeclaration, variable: Variable, record: tree.RecordDeclaration
) -> None:
    declaration = variable.declaration
    if any(clear.variable.text == variable.name for clear in every(tree.Clear, role)):
        raise NotApplicable(f"`clear` is applied to `{variable.name}`")
    names = {f.name.text: spec.fresh(f"{variable.name}_{f.name.text}") for f in record.fields}
    key = declaration.type.key if isinstance(declaration.type, tree.MapType) else None
    spec.put(declaration, "")
    for field in record.fields:
        text = "durable " * (declaration.kind == "durable") + f"{names[field.name.text]}: "
        text += (f"map {spec.text(key)} to " if key else "") + spec.text(field.type)
        if declaration.initial:
            text += f" = ({spec.text(declaration.initial)}).{field.name.text}"
        spec.add(text, role)
    entries = {entry.subject: entry for entry in every(tree.IndexExpression, spec.tree)}
    selections = {one.subject: one for one in every(tree.FieldExpression, spec.tree)}
    assignments = {one.target: one for one in variable.assignments}
    for use in variable.uses:
        if key and use not in entries:
            raise NotApplicable(f"the map `{variable.name}` is used as a whole")
        whole, indices = (entries[use], entries[use].indices) if key else (use, ())
        node = [use.subject] if isinstance(use, tree.FieldExpression) else []
        keys = ", ".join(f"{{{i}}}" for i in range(len(indices)))
        form = f"{{{len(indices)}}}." * len(node) + "%s" + (f"[{keys}]" if key else "")
        places = {field: form % name for field, name in names.items()}
        if selection := selections.get(whole):
            spec.put(selection, places[selection.field.text], *indices, *node)
        elif assignment := assignments.get(whole):
            if variable.name in mentions(indices):
                raise NotApplicable(f"`{variable.name}` is assigned at a key that it holds")
            value = spec.fresh("whole")
            lines = (f"\n{place} := {value}.{field}" for field, place in places.items())
            template = f"let {value} = {{{len(indices)}}}" + "".join(lines)
            spec.put(assignment, template, *indices, assignment.value)
        else:
            spec.put(whole, f"{record.name.text}({', '.join(places.values())})", *indices, *node)


def fields_to_record(spec: Editor) -> None:
    """Give each message with several fields one field, a record of them."""

    def pack(message: tree.SignatureDeclaration) -> None:
        name, record = message.name.text, spec.fresh(f"{message.name.text}Body")
        spec.add(f"record {record}({', '.join(spec.texts(message.fields))})")
        links = " ".join(word.text for word in message.links)
        spec.put(message, f"message {name}(body: {record}) {links}".strip())
        for made in every(tree.Message, spec.tree):
            if made.name.text == name:
                holes = ", ".join(["{}"] * len(made.arguments))
                spec.put(made, f"{name}({record}({holes}))", *made.arguments)
        for event in every(tree.Event, spec.tree):
            if event.kind == "message" and event.name and event.name.text == name:
                for pattern in event.patterns[:1]:
                    spec.put(pattern, f"{record}({{}}", pattern)
                for pattern in event.patterns[-1:]:
                    spec.put(pattern, "{})", pattern)
        for sent in every(tree.SentExpression, spec.tree):
            if sent.message.text == name and sent.arguments:
                holes = ", ".join(["{}"] * len(sent.arguments))
                inner = f"{record}({holes})" if any(sent.arguments) else "_"
                ends = {" from ({})": sent.sender, " to ({})": sent.receiver}
                given = {form: end for form, end in ends.items() if end}
                arguments = [one or "_" for one in sent.arguments] if any(sent.arguments) else []
                template = f"{sent.kind} {name}({inner}){''.join(given)}"
                spec.put(sent, template, *arguments, *given.values())

    declared = every(tree.SignatureDeclaration, spec.tree)
    messages = [
        one
        for one in declared
        if one.kind == "message" and len(one.fields) > 1
        if not any(field.default for field in one.fields)
    ]
    spec.each(messages, pack, "no message has two fields without defaults")
