"""The names that the modules of ``repository`` have lost."""
