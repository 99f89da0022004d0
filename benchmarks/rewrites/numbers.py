"""Rewrites among `int`, `counter`, `ordered` and `opaque`."""

from accordant.syntax import tree
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import INT, OrderedType, Type

from benchmarks.rewrites.editor import Editor, NotApplicable, every, handlers_of


def counter_to_int(spec: Editor) -> None:
    """Replace counters by integers that stay non-negative."""

    def convert(counter: tree.CounterDeclaration) -> None:
        name = counter.name.text
        type_ = next(one for one in spec.checked.ordereds if one.name == name)
        _bound_inputs(spec, type_)
        spec.put(counter, "")
        for use in _uses(spec, name):
            spec.put(use, "int")
        zeros = (zero for zero in spec.meanings(checked.Zero) if zero.type == type_)
        for word in spec.written(tree.NameExpression, zeros):
            if word.name.text == "zero":
                spec.put(word, "0")
        moves = [move for move in spec.meanings(checked.Neighbour) if move.type == type_]
        for field in spec.written(tree.FieldExpression, moves):
            form = "({} + 1)" if field.field.text == "next" else "max({} - 1, 0)"
            spec.put(field, form, field.subject)
        down = [move for move in moves if move.direction == "previous"]
        for difference in spec.written(tree.BinaryExpression, down):
            spec.put(difference, "max({}, 0)", difference)
        for assign in every(tree.Assign, spec.tree):
            if assign.operator == "-=" and any(move.span == assign.span for move in down):
                spec.put(assign, "{0} := max({0} - {1}, 0)", assign.target, assign.value)
        try:
            spec.result()  # then every quantifier is guarded by values that are not negative
        except NotApplicable:
            _bound_quantifiers(spec, name)

    spec.each(every(tree.CounterDeclaration, spec.tree), convert, "it has no counter")


def int_to_counter(spec: Editor) -> None:
    """Replace `int` by a counter, if all integers start at zero and are never decreased."""
    if not _uses(spec, "int"):
        raise NotApplicable("it declares no `int`")
    if any(_holds(type_, INT) for type_ in _inputs(spec, requests=True)):
        raise NotApplicable("an input can be negative")
    if any(one.operator != "+" for one in spec.meanings(checked.Arithmetic) if _is_run(spec, one)):
        raise NotApplicable("it computes with integers")
    name = spec.fresh("Natural")
    spec.add(f"counter {name}")
    for use in _uses(spec, "int"):
        spec.put(use, name)


def ordered_to_counter(spec: Editor) -> None:
    """Replace ordered types without owners by counters."""
    types = [one for one in every(tree.OrderedDeclaration, spec.tree) if one.owner is None]
    spec.each(
        types, lambda one: spec.put(one, "counter {}", one.name), "it has no unowned ordered type"
    )


def counter_to_ordered(spec: Editor) -> None:
    """Replace counters that are only compared by ordered types."""

    def convert(counter: tree.CounterDeclaration) -> None:
        if any(move.type.name == counter.name.text for move in spec.meanings(checked.Neighbour)):
            raise NotApplicable(f"it counts with `{counter.name.text}`")
        spec.put(counter, "ordered {}", counter.name)

    spec.each(every(tree.CounterDeclaration, spec.tree), convert, "it has no counter")


def opaque_to_int(spec: Editor) -> None:
    """Replace opaque types by integers."""

    def convert(opaque: tree.OpaqueDeclaration) -> None:
        spec.put(opaque, "")
        for use in _uses(spec, opaque.name.text):
            spec.put(use, "int")

    spec.each(every(tree.OpaqueDeclaration, spec.tree), convert, "it has no opaque type")


def _uses(spec: Editor, name: str) -> list[tree.NamedType]:
    return [use for use in every(tree.NamedType, spec.tree) if use.name.text == name]


def _holds(whole: Type, part: Type) -> bool:
    return any(one == part for one in checked.walk(whole))


def _is_run(spec: Editor, node: checked.Arithmetic) -> bool:
    """Whether arithmetic is outside the thresholds and their assumptions."""
    static = spec.checked.quorums, spec.checked.parameters, spec.checked.byzantine
    return not any(one is node for one in checked.walk(static))


def _inputs(spec: Editor, requests: bool) -> list[Type]:
    """Return the types of the values that the environment chooses."""
    one = spec.checked
    fields = [field for timer in spec.meanings(checked.Timer) for field in timer.fields]
    fields += [field for request in one.requests if requests for field in request.fields]
    fields += [field for message in one.messages if one.byzantine for field in message.fields]
    constants = [v.type for v in spec.meanings(checked.Variable) if v.kind == "const"]
    return [*(field.type for field in fields), *constants, *(q.result for q in one.questions)]


def _bound_inputs(spec: Editor, type_: OrderedType) -> None:
    """Make request handlers refuse negative values; no other input may hold the type."""
    unbounded = NotApplicable(f"an input of type `{type_}` could become negative")
    if any(_holds(one, type_) for one in _inputs(spec, requests=False)):
        raise unbounded
    fields = {request.name: request.fields for request in spec.checked.requests}
    for role in every(tree.RoleDeclaration, spec.tree):
        for handler, _ in handlers_of(role):
            event, bounds = handler.event, []
            own = fields[event.name.text] if event.name and event.kind == "request" else ()
            for i, field in enumerate(own):
                if not _holds(field.type, type_):
                    continue
                pattern = event.patterns[i] if i < len(event.patterns) else None
                named = isinstance(pattern, tree.NamePattern) and pattern.name.text != "_"
                if field.type != type_ or role.sequential or pattern is None or not named:
                    raise unbounded
                bounds.append(f"{spec.text(pattern)} >= 0")
            for bound in bounds:
                spec.require(handler, bound)


def _bound_quantifiers(spec: Editor, name: str) -> None:
    """Restrict the quantifiers over a former counter to its values."""
    for quantifier in every(tree.Quantifier, spec.tree):
        binders = [b for b in quantifier.binders if isinstance(b, tree.Binder)]
        bound = [one.text for b in binders if b.type in _uses(spec, name) for one in b.names]
        if bound:
            word = "implies" if quantifier.kind == "forall" else "and"
            bounds = " and ".join(f"0 <= {one}" for one in bound)
            spec.put(quantifier.body, f"{bounds} {word} ({{}})", quantifier.body)
