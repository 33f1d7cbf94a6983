"""Run the Compose projects that the package carries."""
