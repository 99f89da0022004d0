"""TLA+ expressions as text: parentheses, line breaks, and the alignment of bulleted lists.

Every line of an expression after its first is indented relative to where the expression starts, so
it stays inside any bulleted list that it is put into.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

LOOSE, RELATION, OPERATOR, ATOM = range(4)
"""How tightly an expression binds. TLA+ has ranges of precedence; these four never conflict."""

_WIDTH: Final = 76
"""The longest expression that stays on one line, if it can be broken."""


class Expression(NamedTuple):
    """A text, and how tightly it binds."""

    text: str
    level: int = ATOM

    def at(self, level: int) -> str:
        """Return the text, in parentheses unless it binds at least so tightly."""
        return self.text if self.level >= level else beside("(", self.text, ")")


def beside(*parts: str) -> str:
    """Concatenate texts, indenting each to the column at which it starts."""
    text = ""
    for part in parts:
        text += part.replace("\n", "\n" + " " * len(text.rpartition("\n")[2]))
    return text


def fits(text: str) -> bool:
    """Whether a text is one short line."""
    return len(text) <= _WIDTH and "\n" not in text


def under(head: str, body: str, tail: str = "") -> str:
    """Return `body` after `head`, or indented below it."""
    line = f"{head} {body}{tail}"
    return line if fits(line) else f"{head}\n{beside('  ', body, tail)}"


def enclosed(opening: str, items: Sequence[Expression], closing: str) -> Expression:
    """Return a list in brackets."""
    texts = [item.at(RELATION if len(items) > 1 else LOOSE) for item in items]
    lines: list[str] = []
    for text in texts:
        if lines and fits(f"{lines[-1]}, {text}"):
            lines[-1] += f", {text}"
        else:
            lines.append(text)
    return Expression(beside(opening, ",\n".join(lines), closing))


def call(name: str, *arguments: Expression) -> Expression:
    """Return the application of an operator."""
    return enclosed(f"{name}(", arguments, ")") if arguments else Expression(name)


def row(columns: Sequence[Expression]) -> Expression:
    """Return a tuple; a single column stands for itself."""
    return columns[0] if len(columns) == 1 else enclosed("<<", columns, ">>")


def indexed(table: Expression, *keys: Expression) -> Expression:
    """Return `table[a][b]`."""
    if not keys:
        return table
    return Expression(beside(table.at(ATOM), *(enclosed("[", [key], "]").text for key in keys)))


def infix(operator: str, *operands: Expression, level: int = OPERATOR) -> Expression:
    """Return operands with an operator between them."""
    if len(operands) == 1:
        return operands[0]
    first, *rest = (operand.at(level + 1) for operand in operands)
    line = f" {operator} ".join((first, *rest))
    if fits(line):
        return Expression(line, level)
    return Expression("\n".join((first, *(beside(f"  {operator} ", r) for r in rest))), level)


def compare(left: Expression, operator: str, right: Expression) -> Expression:
    """Return a comparison, or a test of membership."""
    return Expression(
        under(beside(left.at(OPERATOR), f" {operator}"), right.at(OPERATOR)), RELATION
    )


def junction(operator: str, operands: Sequence[Expression], bulleted: bool = False) -> Expression:
    """Return a conjunction or disjunction, as a bulleted list if it is long."""
    if len(operands) < 2:
        return operands[0] if operands else Expression("TRUE" if operator == "/\\" else "FALSE")
    line = f" {operator} ".join(operand.at(RELATION) for operand in operands)
    if bulleted or not fits(line):
        line = "\n".join(beside(f"{operator} ", operand.text) for operand in operands)
    return Expression(line, LOOSE)


def conditional(condition: Expression, then: Expression, otherwise: Expression) -> Expression:
    """Return `IF … THEN … ELSE …`."""
    parts = [beside("IF ", condition.text), beside("THEN ", then.at(RELATION))]
    parts.append(beside("ELSE ", otherwise.text))
    line = " ".join(parts)
    return Expression(line if fits(line) else "\n".join(parts), LOOSE)


def let(definitions: Sequence[tuple[str, Expression]], body: Expression) -> Expression:
    """Return `LET … IN …`."""
    lines = "\n".join(under(f"{name} ==", value.text) for name, value in definitions)
    return Expression(f"{beside('LET ', lines)}\n{beside('IN ', body.text)}", LOOSE)


def within(pattern: Expression, domain: Expression) -> str:
    """Return the bound `pattern \\in domain`."""
    return beside(pattern.text, " \\in ", domain.at(OPERATOR))


def function(bound: str, value: Expression) -> Expression:
    """Return `[bound |-> value]`."""
    return Expression(beside("[", under(f"{bound} |->", value.text, "]")))


def filtered(bound: str, condition: Expression) -> Expression:
    """Return `{bound : condition}`."""
    return Expression(beside("{", under(f"{bound} :", condition.text, "}")))


def image(value: Expression, bound: str) -> Expression:
    """Return `{value : bound}`."""
    return Expression(beside("{", under(beside(value.at(OPERATOR), " :"), bound, "}")))


def prefixed(operator: str, operand: Expression) -> Expression:
    """Return `SUBSET s`, `UNION s` or `DOMAIN f`."""
    return Expression(beside(f"{operator} ", operand.at(ATOM)), OPERATOR)


EMPTY: Final = Expression("{}")
