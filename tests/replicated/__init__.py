"""Tests of replicated classes, locks and elections."""
