"""The names of quantified variables."""

from collections.abc import Iterable, Mapping, Sequence

from accordant.model.term import Var

type Names = Mapping[Var, str]


def name_variables(variables: Sequence[Var], taken: Iterable[str]) -> dict[Var, str]:
    """Return short names: the first letter of the sort, for further ones those after it."""
    used = set(taken)
    found: dict[Var, str] = {}
    sorts = [variable.sort for variable in variables]
    for variable in sorted(variables, key=lambda variable: sorts.index(variable.sort)):
        letter = variable.sort.name.removeprefix("set ").lstrip("(")[0].lower()
        alphabet = "abcdefghijklmnopqrstuvwxyz"
        start = alphabet.find(letter)
        options = [alphabet[(start + i) % 26] for i in range(26)]
        name = next(n for n in (*options, *(f"{letter}{i}" for i in range(99))) if n not in used)
        used.add(name)
        found[variable] = name
    return found
