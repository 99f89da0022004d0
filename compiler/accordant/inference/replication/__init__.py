"""The search for a proof about a replicated log that is a list; see `logs` for the proof."""
