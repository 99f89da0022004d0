"""Writing certificates: the search for evidence that the proof checker accepts."""
