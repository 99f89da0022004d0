"""The tests and messages of a policy's triggers, in SQL that both databases understand."""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from accordant_runtime.services.mapping.dialect import Use, quoted
from accordant_runtime.services.mapping.triggers.policy import (
    NULL,
    NULL_OR_JSON_NULL,
    SIGNATURE,
    Policy,
    Rule,
)

WRITES: Final = (Use.INSERT, Use.UPDATE, Use.DELETE)


class Conditions:
    """Those of a `policy`, on the rows NEW and OLD.

    `differs` is the template of a test whether two values are not exactly the same.
    """

    def __init__(self, policy: Policy, differs: str) -> None:
        self._policy = policy
        self._differs = differs

    def counts(self, use: Use) -> str:
        """Return whether a write is among those that the service announces.

        `_announced` in changes.py must agree. Other code's rights do not apply to an update or a
        deletion here, so no trigger can change a row after the service has written it.
        """
        if use is Use.INSERT:
            return self.has_entry("NEW", self._policy.against(use.value))
        if use is Use.DELETE:
            return self._has_key("OLD")
        changes = any_of([*map(self._changes, (*self._policy.key, *self._policy.values))])
        return f"{changes} AND {any_of([self._has_key('OLD'), self._has_key('NEW')])}"

    def refusals(self, use: Use) -> Iterator[tuple[str, str]]:
        """Yield conditions under which other code must not make a write that `counts`, and why."""
        for rule in self._policy.against(use.value):
            if use is Use.UPDATE:
                yield from self._of_update(rule)
            elif use is Use.INSERT:
                yield from self._of_insert(rule)
            else:
                yield self.has_entry("OLD", [rule]), self.no_deletion(rule)

    def has_entry(self, row: str, rules: Collection[Rule]) -> str:
        """Return whether a row is not as good as a missing one, for the variables of some rules."""
        tests = [test for rule in rules for _, test in self._not_initial(row, rule)]
        return f"({self._has_key(row)} AND {any_of(tests)})"

    def no_deletion(self, rule: Rule) -> str:
        """Return the message for a deletion."""
        return self._message(rule, rule.columns, "delete such a row. Call one", Use.DELETE)

    @property
    def not_announced(self) -> str:
        """The message for a further change during a call."""
        policy = self._policy
        return (
            f"{SIGNATURE}a trigger, a rule or a cascade changes {self._label(policy.values)} "
            f"during a call of {policy.service}; take that out, and let the operation do it"
        )

    @property
    def outdated(self) -> str:
        """The message for triggers whose columns have changed."""
        return (
            f"{SIGNATURE}a migration has changed the columns of {self._policy.table} that "
            f"{self._policy.service} maps. With the code that is to run, call its "
            "`create_triggers`, or run Django's `migrate`"
        )

    def _of_update(self, rule: Rule) -> Iterator[tuple[str, str]]:
        advice = "change it. Call one, and make the field read-only in forms"
        for column in rule.columns:
            yield self._changes(column), self._message(rule, [column], advice, Use.UPDATE)
        has_entry = any_of([self.has_entry(row, [rule]) for row in ("OLD", "NEW")])
        for column in self._policy.key:
            message = self._message(rule, [column], advice, Use.UPDATE)
            yield f"{self._changes(column)} AND {has_entry}", message

    def _of_insert(self, rule: Rule) -> Iterator[tuple[str, str]]:
        advice = "give a new row a value there. Leave it at the spec's initial value, and call one"
        if rule.initial is None:
            advice = "create a row. Call one"
        for columns, test in self._not_initial("NEW", rule):
            yield test, self._message(rule, columns, advice, Use.INSERT)

    def _not_initial(self, row: str, rule: Rule) -> Iterator[tuple[Sequence[str], str]]:
        if rule.initial is None:
            yield rule.columns, "1 = 1"
            return
        for column, constant in zip(rule.columns, rule.initial, strict=True):
            value = f"{row}.{quoted(column)}"
            if constant == NULL:
                yield [column], f"{value} IS NOT NULL"
            elif constant == NULL_OR_JSON_NULL:
                yield [column], f"coalesce(CAST({value} AS text), 'null') <> 'null'"
            else:
                yield [column], f"({value} IS NULL OR {value} <> {constant})"

    def _changes(self, column: str) -> str:
        return self._differs.format(f"OLD.{quoted(column)}", f"NEW.{quoted(column)}")

    def _has_key(self, row: str) -> str:
        return " AND ".join(f"{row}.{quoted(column)} IS NOT NULL" for column in self._policy.key)

    def _label(self, columns: Sequence[str]) -> str:
        return ", ".join(f"{self._policy.table}.{column}" for column in columns or self._policy.key)

    def _message(self, rule: Rule, columns: Sequence[str], advice: str, use: Use) -> str:
        has = "has its key in" if columns and columns[0] in self._policy.key else "is in"
        return (
            f"{SIGNATURE}`{rule.variable}` of {self._policy.service} {has} {self._label(columns)}, "
            f"so only operations may {advice}; if the spec declares this write, give its `Rows` "
            f'others_may=["{use.value}"], and migrate'
        )


def any_of(conditions: Sequence[str]) -> str:
    """Return whether one of some conditions holds."""
    return f"({' OR '.join(conditions) or '1 = 0'})"
