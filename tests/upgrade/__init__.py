"""Tests of the composition of versions."""
