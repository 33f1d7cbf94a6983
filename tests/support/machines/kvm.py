"""Whether guests can use this machine's hardware virtualisation."""

import os
from pathlib import Path


def has_kvm(device=Path("/dev/kvm"), processors=Path("/proc/cpuinfo")):
    """Return whether KVM is usable. Some virtual machines have the device, but not the processor's support for it."""
    return os.access(device, os.R_OK | os.W_OK) and not {"vmx", "svm"}.isdisjoint(processors.read_text().split())
