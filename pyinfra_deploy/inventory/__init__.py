"""What the user wants: the keys of an inventory, the project, and its packages. No host is asked here."""
