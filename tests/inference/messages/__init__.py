"""Inference and derived lemmas for protocols with plain handlers and messages."""
