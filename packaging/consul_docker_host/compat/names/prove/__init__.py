"""The former names of the modules in prove."""
