"""Run scripts on a host, and read their answers."""
