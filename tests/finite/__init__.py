"""Evaluation on finite structures."""
