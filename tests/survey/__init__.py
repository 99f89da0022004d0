"""Public specs from other languages, rewritten in Accordant, with their verdicts."""
