"""The prover: inductiveness for instances of any size, by weakest preconditions and Z3."""
