"""Tests of time in the model, in proofs, in bounded model checking and in inference."""
