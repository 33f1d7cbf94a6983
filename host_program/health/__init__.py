"""Find out whether the host works: probes gather facts, and checks turn them into findings."""
