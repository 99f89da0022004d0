"""Inference for protocols with an election and a log that is a list."""
