"""Bounded model checking: steps grounded to circuits, for a SAT solver or Z3."""
