"""Read and validate a Compose project. In doubt a file is accepted; only `validator` runs Compose itself."""
