"""The proof checker: a second opinion on everything that `verify` calls proved.

It derives the obligations from the model, and has a solver confirm each. A certificate only tells
it which hypotheses and instances to use, so a wrong one can fail a check and never pass it.

Read `obligations` first, then `encoding` with `laws`, and `check`. Quorum facts are in `counting`.
"""
