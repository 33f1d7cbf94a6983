"""A constant of 0.1.0."""

REMEDIES = {
    ("Cannot declare", "Cannot mutate", "Cannot overwrite", "Cannot redefine"): "keep one of them",
    ("Expected ']",): "write [TABLE] in a line of its own",
    ("Expected '='", "Invalid statement"): "write KEY = VALUE",
    ("",): "write strings in quotes and lists in [ ]",
}
