"""Tests of quorums of a set and of shared constants."""
