"""How strongly Python's operators bind."""

from enum import IntEnum


class Strength(IntEnum):
    """How strongly an expression holds together, weakest first."""

    WALRUS = 0
    CONDITIONAL = 1
    OR = 2
    AND = 3
    NOT = 4
    COMPARE = 5
    BIT_OR = 6
    BIT_AND = 7
    ADD = 8
    MULTIPLY = 9
    UNARY = 10
    ATOM = 11
