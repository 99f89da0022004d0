"""The integers in the steps of a call, as values that these steps read from the state.

The steps of a call are requests, whose guards say that their fields are the stored arguments and
the stored answer. As it stands, that compares readings. But the fields are only names for them.
"""

from collections.abc import Collection, Set

from msgspec.structs import replace

from accordant.finite.steps import event_inputs
from accordant.model.formulas import forms
from accordant.model.system import (
    Action,
    Content,
    Model,
)
from accordant.model.term import (
    INT,
    TRUE,
    Apply,
    Equal,
    Iff,
    Quantified,
    Term,
    Var,
    conjunction,
    conjuncts,
    equivalence,
    exists,
    free_variables,
)
from accordant.modelcheck.liveness.fairness import call_step


def with_named_fields(model: Model) -> Model:
    """Return the model in which the integer fields of the steps of calls are contents."""
    actions = (_named(a) if call_step(model, a) else a for a in model.actions)
    return replace(model, actions=tuple(actions))


def _named(action: Action) -> Action:
    fields = set(event_inputs(action)).intersection(action.parameters)
    keys = {action.node, *(field for field in fields if field.sort != INT)}
    contents = list[Content]()
    rest = dict[Term, Term]()
    for part in conjuncts(action.guard):
        if (found := _naming(part, fields, keys)) is not None:
            contents.append(found[0])
            rest[part] = found[1]
            fields -= set(found[0].variables)
    guard, assumption = (
        conjunction(rest.get(part, part) for part in conjuncts(formula))
        for formula in (action.guard, action.assumption)
    )
    contents += action.contents
    return replace(action, contents=tuple(contents), guard=guard, assumption=assumption)


def _naming(part: Term, fields: Collection[Var], keys: Set[Var]) -> tuple[Content, Term] | None:
    """Return the content that a part of a guard gives to some fields, and what else it says.

    It comes before all other contents, so it may depend only on the `keys` of the call.
    """
    match part:
        case Equal(left=stored, right=Var() as field) if field.sort == INT:
            is_named = field in fields and free_variables(stored) <= keys
            return (Content.defining(field, stored), TRUE) if is_named else None
        case Quantified(kind="forall", body=Iff(left=Apply() as option, right=value)):
            names = dict[Var, Term]()
            present = list[Term]()
            for one in conjuncts(value):
                if isinstance(one, Equal | Iff) and one.left in part.variables:
                    names[one.left] = one.right
                else:
                    present.append(one)
            named = tuple(v for v in names.values() if isinstance(v, Var) and v in fields)
            is_option = option.symbol.unique == len(part.variables) == len(named)
            if not is_option or all(variable.sort != INT for variable in named):
                return None
            is_some = equivalence(conjunction(present), exists(part.variables, option))
            return Content(named, forms.instantiate(option, names)), is_some
        case _:
            return None
