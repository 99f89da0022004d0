"""Circuits and their solvers, and the steps of a model without integers as a circuit for SAT."""
