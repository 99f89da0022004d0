"""Inference for specs with integers: bounds, differences and linear equalities among sums.

Candidates come from templates and must hold in all samples:

- a bound on one term, or on the sum or difference of two: `Pool.lent <= capacity`.
- an inequality of three terms, or of terms that the spec compares:
  `Sender.produced <= Sender.acked + width`.
- a linear equality, from the null space of the samples: `size(Server.holders) = Server.used`.
- an implication between two conditions: `c.inside implies c in Server.holders`.
- a condition that holds of one node or key at most: `b.paid and c.paid implies b = c`.

Terms are integer variables, entries, fields, sizes and sums, and constants lie within 1 of zero or
of a literal. Lists add prefixes, slices, membership, provenance and the order of elements.
"""
