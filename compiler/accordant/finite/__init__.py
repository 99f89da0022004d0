"""Evaluation of a model's terms and steps on finite structures, without a solver."""
