"""What a handler must prove: its assertions, and that evaluating its expressions does not raise.

An assertion of an action is proved for the steps that are taken. But code also evaluates a guard,
a `require` or the condition of a `pick` when it then refuses the step, and everything before these.
So an obligation that precedes such a decision gets an action of its own, which is enabled exactly
where code would raise, and asserts `false`.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.model.system import Action, Assertion, Content, Received, Requested, TimedOut
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Implies,
    Term,
    conjunction,
    conjuncts,
    disjunction,
    free_variables,
    negation,
)
from accordant.typecheck.tree import checked, walk


@dataclass(frozen=True, slots=True)
class _Entry:
    assertion: Assertion
    evaluated: bool


class Obligations:
    """Collects the obligations of one handler; those of one statement and kind are merged."""

    def __init__(self) -> None:
        self._entries: dict[str, _Entry] = {}
        self._taken: set[str] = set()
        self._aside: frozenset[str] = frozenset()

    @property
    def names(self) -> frozenset[str]:
        """The names of the obligations so far."""
        return frozenset(self._entries)

    @contextmanager
    def beside(self, names: frozenset[str]) -> Iterator[None]:
        """Lower a branch whose decisions do not follow the obligations of another: `names`."""
        outer, self._aside = self._aside, self._aside | names
        yield
        self._aside = outer

    def add(self, name: str, formula: Term, span: Span, evaluated: bool) -> None:
        """Add an assertion of the spec, or one that an expression can be `evaluated`."""
        old, self._aside = self._entries.pop(name, None), self._aside - {name}
        formula = conjunction((formula,) if old is None else (old.assertion.formula, formula))
        self._entries[name] = _Entry(Assertion(name, formula, span), evaluated)

    def take(self, evaluated_only: bool = False) -> Iterator[Assertion]:
        """Remove and yield assertions, each under a name that none has had before."""
        for name, entry in list(self._entries.items()):
            early = entry.evaluated and entry.assertion.formula != TRUE and name not in self._aside
            if early or not evaluated_only:
                del self._entries[name]
                unique, number = name, 1
                while unique in self._taken:
                    number += 1
                    unique = f"{name} ({number})"
                self._taken.add(unique)
                yield Assertion(unique, entry.assertion.formula, entry.assertion.span)


@dataclass(frozen=True, slots=True)
class Raising:
    """An obligation before a decision, with the guard and contents up to there."""

    assertion: Assertion
    guard: Term
    contents: tuple[Content, ...]


def raising_actions(action: Action, found: Sequence[Raising]) -> Iterator[Action]:
    """Yield the actions that are enabled where the handler of `action` would raise."""
    trigger, given = action.trigger, {action.node}
    if isinstance(trigger, Received):
        given.add(trigger.sender)
    for field in trigger.fields if isinstance(trigger, Received | Requested | TimedOut) else ():
        given.update(field.variables, () if field.present is None else (field.present,))
    for number, one in enumerate(found, 1):
        guard = conjunction((one.guard, _violated(one.assertion.formula)))
        parts, used, contents = conjuncts(guard), given | free_variables(guard), list[Content]()
        for content in reversed(one.contents):
            if not used.isdisjoint(content.variables):
                used |= free_variables(content.formula).union(content.variables)
                contents.insert(0, content)
        choices = tuple(c for c in action.choices if not used.isdisjoint(c.variables))
        used.update(*(choice.variables for choice in choices))
        assumption, sets, above = (
            conjunction(part for part in conjuncts(formula) if part in parts)
            for formula in (action.assumption, action.sets, action.above)
        )
        handler = f"check{number if number > 1 else ''}_{action.handler}"
        yield replace(
            action,
            name=f"{action.role}.{handler}",
            handler=handler,
            choices=choices,
            contents=tuple(contents),
            parameters=tuple(p for p in action.parameters if p in used),
            guard=guard,
            updates=(),
            assertions=(replace(one.assertion, formula=FALSE),),
            assumption=assumption,
            conditions=tuple(pair for pair in action.conditions if pair[0] in parts),
            sets=sets,
            fresh=tuple(p for p in action.fresh if p in used),
            above=above,
            arming=(),
            restarts=(),
            effects=(),
            questions=(),
            raises=True,
        )


def _violated(formula: Term) -> Term:
    """Return the negation, with the conditions of an implication as conjuncts for joins to use."""
    if isinstance(formula, Implies):
        return conjunction((formula.left, _violated(formula.right)))
    if isinstance(formula, And):
        return disjunction(map(_violated, formula.operands))
    return negation(formula)


def is_ghost(statement: checked.Statement) -> bool:
    """Whether no code comes of a statement, so that its expressions are formulas."""
    match statement:
        case checked.Assign() | checked.Clear():
            return statement.ghost
        case checked.Assert():
            return not statement.executable
        case checked.If(branches=branches, otherwise=otherwise):
            return not has_code(branches, otherwise)
        case _:
            return isinstance(statement, checked.Assume)


def has_code(branches: Sequence[checked.Branch], otherwise: Sequence[checked.Statement]) -> bool:
    """Whether code evaluates the first condition of an `if`. It never drops a question."""
    blocks = (*(branch.body for branch in branches), otherwise)
    if not all(is_ghost(statement) for block in blocks for statement in block):
        return True
    parts = (part for branch in branches for part in walk.everything(branch.condition))
    return any(isinstance(part, checked.AskValue) for part in parts)
