"""Release a version: what is ready and what is not, the tag, the notes, and an SPDX document for each package."""
