"""`accordant node`: one node of a generated module, as this process."""

from __future__ import annotations

import argparse
import sys
from dataclasses import replace

from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.host.creation import create_data
from accordant_runtime.host.host import Options
from accordant_runtime.host.process import run_node
from accordant_runtime.load import LoadError, load
from accordant_runtime.storage.directory import StorageError

from accordant.errors import UsageError


def run(options: argparse.Namespace) -> int:
    """Run a node until it is told to stop; return 0, or 1 if it has failed."""
    try:
        module, config = load(options.module), read_config(options.cluster)
        try:
            config.cluster(module)
        except ConfigError as error:
            raise ConfigError(f"{options.cluster}: {error}") from None
        if options.init:
            create_data(module, options.id, config, options.data)
            sys.stdout.write(f"created the data of {options.id}; now start it without --init\n")
            return 0
        settings = Options(insecure_listen=options.insecure_listen, trace=options.trace)
        settings = replace(settings, serve_clients=options.serve_clients)
        if options.outbox_limit is not None:
            settings = replace(settings, outbox_limit=options.outbox_limit * 1024 * 1024)
        return run_node(
            module,
            options.id,
            config,
            options.data,
            options.app,
            settings,
            options.log_level,
        )
    except (LoadError, ConfigError, StorageError) as error:
        raise UsageError(str(error)) from None
