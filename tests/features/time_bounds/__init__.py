"""Tests of `timers late` and `messages within`, from the model to running nodes."""
