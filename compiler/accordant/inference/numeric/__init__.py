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

# mypy: implicit-reexport

lazy from accordant.inference.numeric.abstraction import Abstraction
lazy from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
lazy from accordant.inference.numeric.classes import Classes
lazy from accordant.inference.numeric.elimination import without_middles
lazy from accordant.inference.numeric.frames import Samples, row_rank
lazy from accordant.inference.numeric.guards import guarded
lazy from accordant.inference.numeric.houdini import Houdini
lazy from accordant.inference.numeric.linear import coefficients, comparison, difference, written
lazy from accordant.inference.numeric.mining import Miner
lazy from accordant.inference.numeric.positions import Positions, Unreadable
lazy from accordant.inference.numeric.support import default_members, finitely_supported, is_guarded
lazy from accordant.inference.numeric.templates import Templates
