"""Scenario: the power fails while a machine boots its image, the first time too: the next boot is a healthy one."""

import random
import time
from pathlib import Path

import pytest

from tests.image.kit import OFF, Made, alone, assert_clean, new_machine

ROUNDS = 5


@pytest.mark.long
@pytest.mark.timeout(7200)
def test_an_image_boots_healthy_after_each_power_cut(made: Made, tmp_path: Path) -> None:
    chance = random.Random(11)  # noqa: S311
    machine = new_machine(
        made.image,
        tmp_path / "cut",
        name="cut",
        settings={"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"},
        network=alone(),
        question=OFF,
    )
    try:
        for _ in range(ROUNDS):
            machine.switch_on()
            moment = chance.uniform(10.0, 80.0)
            time.sleep(moment)
            machine.cut_power()
            boots = len(machine.told())
            machine.switch_on()
            told = machine.wait_for_boot(boots + 1)
            assert told["state"] == "ok", f"power cut after {moment:.0f} s\n{machine.report()}"
            machine.wait_for_its_end()
        assert len({boot["machine"] for boot in machine.told()}) == 1, "it became another one"
    finally:
        machine.cut_power()
    assert_clean(tmp_path / "cut" / "disk.qcow2", tmp_path)
