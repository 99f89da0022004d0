"""A small instance of a model as a circuit without quantifiers. A solution is a real state.

Nodes and values are few, and integers are unbounded. A table has a few symbolic rows, and a
quantifier or sum ranges over the rows that its formula names. Begin at `instance`.
"""
