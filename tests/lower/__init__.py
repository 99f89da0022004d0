"""From the checked tree to the model."""
