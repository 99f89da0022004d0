"""Rewrites between the states of a role and a variable."""

from accordant.syntax import tree
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import BOOL, EnumType

from benchmarks.rewrites.editor import Editor, NotApplicable, every
from benchmarks.rewrites.variables import Variable, stored


def states_to_enum(spec: Editor) -> None:
    """Keep the state of each role in a variable of an enum."""

    def convert(role: tree.RoleDeclaration) -> None:
        enum = spec.fresh(f"{role.name.text}Mode")
        members = {state.name.text: spec.fresh(f"In{state.name.text}") for state in role.states}
        spec.add(f"enum {enum}: {', '.join(members.values())}")
        _to_variable(spec, role, enum, members)

    spec.each((role for role in spec.roles if role.states), convert, "no role has states")


def states_to_int(spec: Editor) -> None:
    """Keep the state of each role in an `int`."""

    def convert(role: tree.RoleDeclaration) -> None:
        _to_variable(spec, role, "int", {s.name.text: str(i) for i, s in enumerate(role.states)})

    spec.each((role for role in spec.roles if role.states), convert, "no role has states")


def _to_variable(
    spec: Editor, role: tree.RoleDeclaration, type_: str, values: dict[str, str]
) -> None:
    mode = spec.fresh("mode")
    initial = next(values[state.name.text] for state in role.states if state.initial)
    spec.add("durable " * bool(role.durable_state) + f"{mode}: {type_} = {initial}", role)
    for state in role.states:
        spec.put(state, "\n".join(["{}"] * len(state.handlers)), *state.handlers)
        for handler in state.handlers:
            spec.require(handler, f"{mode} = {values[state.name.text]}")
    for become in every(tree.Become, role):
        spec.put(become, f"{mode} := {values[become.state.text]}")
    meant = [t for t in spec.meanings(checked.InState) if str(t.node.type) == role.name.text]
    for test in spec.written(tree.IsExpression, meant):
        assert isinstance(test.pattern, tree.StateName)
        node = "" if test.subject.span.text == "self" else "{0}."
        form = f"({node}{mode} = {values[test.pattern.name.text]})"
        spec.put(test, form, test.subject)
        for negation in every(tree.UnaryExpression, spec.tree):
            if negation.span == test.span:  # `n is not S`
                spec.put(negation, "not {}", negation)


def variable_to_states(spec: Editor) -> None:
    """In each role without states, turn an enum or `bool` that is set to literals into states."""

    def convert(role: tree.RoleDeclaration) -> None:
        found = [variable for variable in stored(spec, role) if _literals(variable)]
        if not found:
            raise NotApplicable("no enum or `bool` is assigned only literals")
        _to_states(spec, role, max(found, key=lambda variable: len(_literals(variable))))

    spec.each((role for role in spec.roles if not role.states), convert, "every role has states")


def _literals(variable: Variable) -> tuple[str, ...]:
    """Return the values of a variable that can become states, the initial one first."""
    type_, initial = variable.type, variable.declaration.initial
    values = type_.members if isinstance(type_, EnumType) else ("false", "true") * (type_ == BOOL)
    first = initial.span.text if initial else "false"
    assigned = {first, *(assignment.value.span.text for assignment in variable.assignments)}
    if variable.in_loop or len(assigned) < 2 or not assigned <= {*values}:
        return ()
    return first, *(value for value in values if value != first)


def _to_states(spec: Editor, role: tree.RoleDeclaration, variable: Variable) -> None:
    stem = variable.name.title().replace("_", "")
    states = {value: spec.fresh(stem + value.title()) for value in _literals(variable)}
    spec.put(variable.declaration, "durable state" * (variable.declaration.kind == "durable"))
    for i, state in enumerate(states.values()):
        spec.add(f"state {state}" + " (initial)" * (i == 0), role)
    for assignment in variable.assignments:
        spec.put(assignment, f"become {states[assignment.value.span.text]}")
    tests = {
        test.left: test
        for test in every(tree.BinaryExpression, spec.tree)
        if test.operator in ("=", "!=") and test.right.span.text in states
    }
    for use in variable.uses:
        node = use.subject if isinstance(use, tree.FieldExpression) else "self"
        if test := tests.get(use):
            negation = "not " * (test.operator == "!=")
            spec.put(test, f"({negation}{{}} is {states[test.right.span.text]})", node)
        elif variable.type == BOOL:
            spec.put(use, f"({{}} is {states['true']})", node)
        else:
            *others, last = states
            cases = "".join(f"{value} if {{0}} is {states[value]} else " for value in others)
            spec.put(use, f"({cases}{last})", node)
