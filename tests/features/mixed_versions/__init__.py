"""Tests of clusters that run several versions, or change their members."""
