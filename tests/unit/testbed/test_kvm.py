"""Guests use KVM only where both its device and the processor's support are there."""

import pytest

from tests.support.machines.kvm import has_kvm


@pytest.mark.parametrize(
    ("has_device", "flags", "expected"),
    [(True, "fpu vmx", True), (True, "svm fpu", True), (True, "fpu hypervisor", False), (False, "vmx", False)],
)
def test_kvm_needs_the_device_and_the_processor_s_flag(tmp_path, has_device, flags, expected):
    (tmp_path / "cpuinfo").write_text(f"flags\t: {flags}\n")
    if has_device:
        (tmp_path / "kvm").touch()
    assert has_kvm(tmp_path / "kvm", tmp_path / "cpuinfo") is expected
