"""Backward reachability with approximations, as in Cubicle: lemmas from pre-images."""
