"""Terms that give a guarded variable its values, though they mention it, as in `i = m[i]`.

Such a term has finitely many values, because it has the variable only in keys and in parts of a
finite sort. Each of those is replaced by a fresh variable, a *probe*. An integer probe takes the
keys that have entries, and `OTHER`; so the new term has all values of the old one.
"""

from collections.abc import Container, Iterator, Set
from itertools import count
from typing import Final

from accordant.model.formulas.forms import rebuild
from accordant.model.term import (
    INT,
    Apply,
    Join,
    Operation,
    Quantified,
    Sort,
    Sum,
    Term,
    Var,
    free_among,
    free_variables,
)

_PREFIX: Final = "probe for "


def is_key_probe(variable: Var) -> bool:
    """Whether a variable is an integer probe."""
    return variable.sort == INT and variable.name.startswith(_PREFIX)


def probe_names(variable: Var) -> Iterator[str]:
    """Yield names for the probes in the sources of a variable."""
    return (f"{_PREFIX}{variable.name} {number}" for number in count())


def generalised(
    term: Term, known: Set[Var], computed: Container[Sort], names: Iterator[str]
) -> Term:
    """Return a term with probes instead of the variables of `computed` sorts that are not `known`.

    A variable stays if it also occurs where no probe can stand.
    """
    unknown = {
        v for v in free_variables(term) - known if v.sort in computed and not is_key_probe(v)
    }
    if not unknown:
        return term
    unknown -= free_variables(_probed(term, unknown, computed, names))
    return _probed(term, unknown, computed, names) if unknown else term


def _probed(term: Term, unknown: Set[Var], computed: Container[Sort], names: Iterator[str]) -> Term:
    probes: dict[Term, Var] = {}

    def change(part: Term, is_key: bool, inner: frozenset[Var]) -> Term:
        if not free_among(unknown, part):
            return part
        if (is_key or part.sort not in computed) and not free_among(inner, part):
            return probes.setdefault(part, Var(next(names), part.sort))
        if isinstance(part, Quantified | Sum | Join):
            inner |= frozenset(part.variables)
        keys = _keys(part)
        return rebuild(
            part, lambda child: change(child, child.sort == INT and child in keys, inner)
        )

    return change(term, False, frozenset())


def _keys(term: Term) -> tuple[Term, ...]:
    """Return the arguments that a term looks up in a table or a map."""
    match term:
        case Apply(arguments=arguments):
            return arguments
        case Operation(operator="contains", arguments=(_, *keys)):
            return tuple(keys)
        case Operation(operator="get", arguments=(_, *keys, default)):
            return tuple(key for key in keys if key != default)
    return ()
