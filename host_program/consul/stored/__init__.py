"""Read and correct what Consul stores in its data directory."""
