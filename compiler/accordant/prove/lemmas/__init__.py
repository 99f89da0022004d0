"""Selects, among candidate lemmas, those that are inductive and that a proof needs.

Read `fixpoint` first. The candidates come from `inference` and `upgrade`.
"""
