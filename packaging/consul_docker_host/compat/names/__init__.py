"""The names that modules of earlier releases have lost, in files named as those modules were."""
