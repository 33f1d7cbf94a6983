"""Decide Consul's configuration, and write it below /run."""
