"""Tests of the derived lemmas."""
