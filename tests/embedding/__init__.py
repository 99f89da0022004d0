"""Tests of embedded nodes, clients and payloads."""
