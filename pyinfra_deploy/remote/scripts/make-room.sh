#!/bin/sh
# make-room.sh DIRECTORY KIB: removes the packages that a stopped deploy has uploaded, and fails if
# the disk still has less free space.
rm -f "$1"/*.deb "$1"/*.rpm
. ./free-space.sh
