"""Write the parts of the documentation that follow from code and data, and build the site from docs/."""
