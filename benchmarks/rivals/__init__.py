"""Accordant, TLC and SPIN on the same models."""
