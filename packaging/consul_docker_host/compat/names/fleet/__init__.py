"""The names that the modules of ``fleet`` have lost."""
