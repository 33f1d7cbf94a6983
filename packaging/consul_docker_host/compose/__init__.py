"""Read and validate a Compose project without Docker. In doubt a file is accepted; `cdh test` runs real Compose."""
