"""Replicated logs: recognition, the histories and lemmas of the proof, and candidates for maps."""
