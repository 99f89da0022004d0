"""Tests of written proofs of `eventually`."""
