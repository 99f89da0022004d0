"""The earlier interface to the sharded store."""

from accordant_common import aliases

aliases.install()  # for the modules that are now in `accordant_runtime.sharded.command`
