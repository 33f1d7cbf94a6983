#!/bin/sh
# Part of preun: saves the host's files at this version's symlinks, which rpm is about to delete.
# It needs symlinks.sh.

# save_dropped_symlinks: the list on the host is already that of the version that stays
save_dropped_symlinks() {
    printf '%s\n' "$SYMLINKS" | files_at_symlinks | while read -r path; do
        overlay_has 'keep|replace' "$path" || save_file_at_symlink "$path"
    done
}
