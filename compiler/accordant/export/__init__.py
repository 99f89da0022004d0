"""A model in other tools' languages: a TLA+ module, with a configuration for TLC."""
