"""Tests of `coverage`, and of the checks of claims in `verify`."""
