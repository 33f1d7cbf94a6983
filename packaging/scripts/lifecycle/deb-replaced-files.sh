#!/bin/sh
# Part of preinst and postinst. The builder sets the paths of overlay.replace.

divert_replaced_files() { divert_files "$REPLACING"; }
