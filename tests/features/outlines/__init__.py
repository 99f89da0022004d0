"""Tests of `invariant` statements in handlers, tasks and procedures."""
