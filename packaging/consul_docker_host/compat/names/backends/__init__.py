"""The names that the modules of ``backends`` have lost."""
