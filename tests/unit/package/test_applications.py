"""The user's applications: what the package has of them, and what the build refuses."""

import hashlib

import pytest
import yaml

from consul_docker_host.build import last
from consul_docker_host.build.artefacts import overlay_keys
from consul_docker_host.build.user_data import read_order
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.request import read_request, with_compose
from consul_docker_host.package.applications import Needs, needs_of, render_applications
from consul_docker_host.package.plan import APPLICATIONS
from consul_docker_host.package.plans import make_plan
from consul_docker_host.package.standalone_settings import obstacles
from consul_docker_host.settings.load import project_settings
from consul_docker_host.snippets.cloudinit import inline_snippet
from consul_docker_host.verify.rules import check_tree

SHOP = '[[applications]]\nname = "shop"\ndirectory = "shop"\nimages = ["shop/shop.tar", "later.tar"]\n'
COMPOSE = "services:\n  web:\n    image: shop:1\n    ports: [8080:80]\n"


def project(folder, files=(), text=SHOP):
    """Write a project with an application, and return its settings and workspace."""
    for name, content in {"../cdh.toml": text, "compose.yaml": COMPOSE, **dict(files)}.items():
        (folder / "shop" / name).resolve().parent.mkdir(parents=True, exist_ok=True)
        (folder / "shop" / name).resolve().write_text(content)
    work = Workspace(own=folder)
    return project_settings(work, folder / "cdh.toml"), work


def refusal(folder, files=(), text=SHOP):
    with pytest.raises(BuildError) as caught:
        render_applications(*project(folder, files, text))
    return str(caught.value).replace(f"{folder}/", "")


def test_the_package_has_the_files_verbatim_and_their_list_but_no_image(tmp_path):
    files = {"a b/page.j2": "{{ x }}\r\nno end", "bad.json": "{", "run": "", "shop.tar": "image"}
    settings, work = project(tmp_path, files)
    (tmp_path / "shop/run").chmod(0o740)
    plan = make_plan(settings, work)
    shipped = {"a b/page.j2": files["a b/page.j2"], "bad.json": "{", "compose.yaml": COMPOSE, "run": ""}
    assert (plan.tree / f"{APPLICATIONS}shop.files").read_text().splitlines() == [
        f"{'0755' if name == 'run' else '0644'} {hashlib.sha256(text.encode()).hexdigest()} {name}"
        for name, text in shipped.items()
    ]
    paths = {f"{APPLICATIONS}shop/{name}" for name in shipped}
    assert {entry.path for entry in plan.entries if entry.origin} == paths
    assert check_tree(plan) == []
    assert f"{APPLICATIONS}shop/a b" in dict(plan.folders_for("rpm"))
    assert not any("bad.json" in path.read_text() for each in plan.scripts.values() for path in each.values())
    inline = yaml.safe_load(inline_snippet(plan, ROOT / "packaging/cloud-init"))
    assert paths < {each["path"][1:] for each in inline["write_files"]}
    assert "docker-compose" in plan.relations.named("recommends", "deb")[-1]
    assert list(obstacles(settings)) == ["[[applications]] needs the package"]


def test_a_changed_file_outdates_the_build_and_a_new_image_does_not(tmp_path):
    settings, work = project(tmp_path)
    empty = {name: {} for name in ("report", "outputs", "outside", "trees")}
    keys = overlay_keys(work, settings)
    last.remember(work, last.Built(key="", settings="", lines=(), overlays=keys, images=("shop/shop.tar",), **empty))
    (tmp_path / "shop/shop.tar").write_text("image")
    assert last.is_current(work, last.last_build(work), "")
    (tmp_path / "shop/compose.yaml").write_text(COMPOSE.replace(":1", ":2"))
    assert not last.is_current(work, last.last_build(work), "")
    assert "a change of shop/" in last.outdated(work)


def test_all_secrets_and_mistakes_are_refused_at_once_and_no_secret_is_shown(tmp_path):
    files = {
        "a/.env": "",
        ".env.production": "PORT=1\nexport DB_PASSWORD='hunter2'\n",
        "db.env": "URL=postgres://shop:hunter2@db/shop\n",
        "tls/key": "\n-----BEGIN EC PRIVATE KEY-----\n" + "A" * 64,
        "token": "CDH1-client-" + "a" * 40,
        "compose.yaml": COMPOSE + "    volume: []\n",
        ".env.example": "DB_PASSWORD=example\n",
        "web.env": 'TOKEN_TTL=60\nPASSWORD=${PASSWORD}\nSECRET=""\nPASSWORD_FILE=/run/a\nALLOW_EMPTY_PASSWORD=yes\n',
    }
    text = refusal(tmp_path, files)
    places = [line.partition(": ")[0].removeprefix("shop/") for line in text.splitlines() if line[0] != " "]
    assert places == [".env.production:2", "a/.env:1", "compose.yaml:5", "db.env:1", "tls/key:2", "token:1"]
    assert text.count("/etc/consul-docker-host/applications/shop.env") == 4
    assert "hunter2" not in text


def test_two_applications_share_a_port_only_if_hosts_do_not_run_both(tmp_path):
    both = SHOP + '[[applications]]\nname = "blog"\ndirectory = "shop"\n[registrator]\nenabled = false\n'
    assert "port 8080 is already published" in refusal(tmp_path, text=both)
    assert render_applications(*project(tmp_path, text=both + '[docker]\napplications = ["shop"]\n'))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (SHOP.replace('y = "shop"', 'y = "."'), "contains the whole project"),
        (SHOP.replace('y = "shop"', 'y = "shop/a"'), "shop/a: has no Compose file"),
        (SHOP.replace('y = "shop"', 'y = "shops"'), "cdh.toml:3: applications.1.directory: shops is not a directory"),
        (SHOP.replace('directory = "shop"', ""), "cdh.toml:1: applications.1.directory: is missing"),
        (SHOP.replace('e = "shop"', 'e = "Shop"'), "cdh.toml:2: applications.1.name: 'Shop' is not"),
        (SHOP.replace('e = "shop"', 'e = "all"'), "cdh.toml:2: applications.1.name: 'all' is reserved"),
        (SHOP.replace("images", "image"), "cdh.toml:4: applications.1.image: unknown key; use applications.images"),
        (SHOP.replace("[[applications]]", "[applications]"), "write [[applications]], in double brackets"),
        (SHOP + SHOP, "cdh.toml:6: applications.2.name: 'shop' is already"),
        (SHOP + '[docker]\napplications = ["shp"]', "cdh.toml:6: docker.applications: 'shp' is not the name"),
        (SHOP + '[docker]\napplications = ["shop", "none"]', "beside other words"),
        (SHOP + '[overlay]\ndirectory = "shop"', "is in the overlay"),
    ],
)
def test_wrong_settings_are_refused(tmp_path, text, message):
    assert message in refusal(tmp_path, {"a/b": ""}, text)


def test_the_needs_are_the_images_and_the_variables_without_a_default(tmp_path):
    compose = """
services:
  a: {image: "a:${TAG:-1}", command: "$A ${B} ${C:?why} ${D-x} ${E:+$F} ${G:-${H}} $$I $COMPOSE_PROJECT_NAME"} # $J
  b: {image: "b:$GIVEN", env_file: .env}
  c: {image: "c:$UNKNOWN"}
  d: {image: d, profiles: [debug]}
secrets: {key: {environment: KEY}}
"""
    settings, work = project(tmp_path, {"compose.yaml": compose}, SHOP + "[test]\nvariables = { GIVEN = 2 }\n")
    assert render_applications(settings, work)
    variables = ("A", "B", "C", "GIVEN", "H", "KEY", "UNKNOWN")
    needs = Needs(images=("a:1", "b:2"), variables=variables, open_images=("c:$UNKNOWN",))
    assert needs_of(settings.applications[0], settings, work) == needs


def test_an_image_gets_compose_or_names_the_suite_that_has_it():
    work, options = Workspace(), {"format_name": "tar", "size": "", "given": "", "preload": (), "mirror": ""}
    assert "docker-compose" in with_compose(work, read_request(work, suite="trixie", is_bios=False, **options)).packages
    with pytest.raises(BuildError, match="use --suite trixie"):
        with_compose(work, read_request(work, suite="bookworm", is_bios=False, **options))


def test_user_data_selects_only_applications_that_exist(tmp_path):
    settings, _ = project(tmp_path)
    assert read_order(settings, snippet="inline", pairs=["APPLICATIONS=shop"], file="").host == {"APPLICATIONS": "shop"}
    with pytest.raises(BuildError, match="the package has no shp"):
        read_order(settings, snippet="inline", pairs=["APPLICATIONS=shop,shp"], file="")
