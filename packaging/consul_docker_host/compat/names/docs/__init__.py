"""The former names of the modules in docs."""
