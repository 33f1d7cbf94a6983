"""Publish dist/ as a package repository in dist/repository/: static files for any web server or object store.

``publish`` serves the command and ``archive`` runs one publication: ``intake`` changes the packages, ``catalogue``
remembers them, ``apt`` and ``yum`` read them and write the indices, ``signing`` signs those, ``page`` writes the page
for people, ``swap`` replaces the old repository by the new one, and ``site`` uploads it.
"""
