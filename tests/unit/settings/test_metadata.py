"""Versions and URLs as people write them, and the true cause where one is refused."""

import re

import pytest

from consul_docker_host.settings.metadata import directory_url, page_url, repository_url, version


@pytest.mark.parametrize(
    ("written", "packaged"),
    [
        ("v1.2.0", "1.2.0"),
        ("V1.2.0-RC1", "1.2.0~RC1"),
        ("1.2.0-beta.1", "1.2.0~beta.1"),
        ("1.2.0-rc-1+build-5", "1.2.0~rc.1+build.5"),
        ("1.2.0rc1", "1.2.0~rc1"),
        ("1.2.0.dev3", "1.2.0~dev3"),
        ("1.2.0-SNAPSHOT", "1.2.0~SNAPSHOT"),
        ("v1.2.0-3-g1a2b3c4-dirty", "1.2.0+3.g1a2b3c4.dirty"),
        ("v1.2.0-rc1-3-g1a2b3c4", "1.2.0~rc1+3.g1a2b3c4"),
    ],
)
def test_a_version_gets_the_notation_of_dpkg_and_rpm(written, packaged):
    assert version(written) == packaged
    assert version(packaged) == packaged


@pytest.mark.parametrize(
    ("check", "value", "cause"),
    [
        (version, "1.2.0-1", "write 1.2.0~1 to sort before 1.2.0, or 1.2.0+1 to sort after it"),
        (version, "1.2.0.post1", "is not a version such as"),
        (page_url, "a.example/x", "write https://HOST/PATH"),
        (page_url, "https://a.example/a b", "contains ' '; write it as %20"),
        (page_url, "https://a.example/$HOME", "contains '$'; write it as %24"),
        (page_url, "https://a.example/100%", "contains '%'; write it as %25"),
        (page_url, "https://a.example/ü", "write it as %C3%BC"),
        (page_url, "https://bücher.example", "write a name in ASCII"),
        (page_url, "https://me:hidden@a.example", "contains a user name or password"),
        (directory_url, "https://a.example/?signature=hidden", "has a query"),
        (directory_url, "https://a.example/a;b", "write it as %3B"),
        (repository_url, "file:///srv/a b", "write it as %20"),
    ],
)
def test_a_refusal_has_the_true_cause_and_no_secret(check, value, cause):
    with pytest.raises(ValueError, match=re.escape(cause)) as caught:
        check(value)
    assert "hidden" not in str(caught.value)
