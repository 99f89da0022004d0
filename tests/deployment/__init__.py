"""Upgrades on real nodes."""
