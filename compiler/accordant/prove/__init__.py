"""The prover: inductiveness for instances of any size, by weakest preconditions and Z3.

Read `obligations` first, for what has to be shown, and then `solve`.
"""
