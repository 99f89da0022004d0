"""Tests of `accordant mapreduce`. Those of its earlier spelling are in tests/examples."""
