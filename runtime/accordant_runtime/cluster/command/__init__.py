"""The commands for a deployed cluster that need no compiler: members, certificates and backups."""
