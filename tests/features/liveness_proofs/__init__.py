"""Tests of `at most once` and `fifo` links in the model and in inference."""
