"""A user's cloud-config has the limits of a settings file."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.snippets.user_data import read_own_config

LAUGHS = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [{', '.join([f'*a{n}'] * 9)}]\n" for n in range(10))
CHAIN = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(40))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"a: {'[' * 400}{']' * 400}", ":2: is nested more than 32 levels deep"),
        (f"a: {'[' * 100_000}", ":2: is nested more than 32 levels deep"),
        (CHAIN, ":33: is nested more than 32 levels deep"),
        ("a: &a [*a]", ":2: the alias is within its own anchor"),
        (LAUGHS, ":8: is larger than 4 MB with its aliases"),
        (f"a: {'1' * 5000}", ":2: has a number of more than 1000 characters"),
        ("#" * 2**22, ": is larger than 4 MB"),
    ],
    ids=["deep", "endless", "deep by aliases", "circle", "large by aliases", "number", "large"],
)
def test_it_has_the_limits_of_a_settings_file(tmp_path, text, reason):
    file = tmp_path / "own.yaml"
    file.write_text(f"#cloud-config\n{text}\n")
    with pytest.raises(BuildError) as refused:
        read_own_config(str(file))
    assert refused.value.message == f"{file}{reason}"
