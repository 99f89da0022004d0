"""Inference of the steps that prove an `eventually`. They are checked like written ones."""
