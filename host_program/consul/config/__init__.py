"""Read Consul's configuration as Consul does: its flags, its HCL and JSON files, and their precedence."""
