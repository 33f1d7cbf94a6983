"""Former names of the modules of ``package``."""
