"""Former names of the modules of ``snippets``."""
