"""The names that commands.image had in 0.1.0."""

NO_CONSUL = "add --with consul=FILE (./inv consul builds one), or --no-proof for machines that get Consul later"
