"""The deterministic simulator: faults, schedules, replay and shrinking."""
