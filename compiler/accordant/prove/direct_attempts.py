"""Which hypotheses are close to a goal, for attempts in the `direct` encoding."""

from accordant.model.term import Term, symbols_of


def is_close(hypothesis: Term, goal: Term) -> bool:
    """Whether a hypothesis mentions no messages or tallies other than those of a goal."""
    others = symbols_of(hypothesis) - symbols_of(goal)
    return not any(s.is_history or (s.holder and len(s.arguments) > 1) for s in others)
