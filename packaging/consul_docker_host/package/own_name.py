"""Turn the description of our package into that of the user's: with their name and their further dependencies."""

from dataclasses import replace

from consul_docker_host.core.content import read_content
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.description import Dependency, PackageDescription
from consul_docker_host.package.plan import Rendered
from consul_docker_host.settings.model import Package
from consul_docker_host.settings.own_package import relation


def further_dependencies(package: Package) -> tuple[Dependency, ...]:
    """Return package.depends in the syntax of each format."""
    return tuple(Dependency(deb=relation(each, "deb"), rpm=relation(each, "rpm")) for each in package.depends)


def own_description(ours: PackageDescription, package: Package) -> PackageDescription:
    """Return the description with the settings' name and dependencies; another name takes the place of ours."""
    relations = {"depends": tuple(dict.fromkeys((*ours.relations.depends, *further_dependencies(package))))}
    if package.name != PROJECT:
        replaced = Dependency(deb=PROJECT, rpm=PROJECT)
        version = package.version
        provided = Dependency(deb=f"{PROJECT} (= {version})", rpm=f"{PROJECT} = {version}-{package.revision}")
        conflicts = (*ours.relations.conflicts, replaced)
        relations |= {"provides": (provided,), "replaces": (replaced,), "conflicts": conflicts}
    return ours.model_copy(update={"name": package.name, "relations": ours.relations.model_copy(update=relations)})


def renamed(file: Rendered, name: str) -> Rendered:
    """Return a file as the package of this name has it: Debian's tools find two files by the package's name."""
    if file.path == f"usr/share/doc/{PROJECT}/copyright":
        return replace(file, path=f"usr/share/doc/{name}/copyright")
    if file.path == f"usr/share/lintian/overrides/{PROJECT}":
        content = read_content(file.content).replace(f"\n{PROJECT}: ".encode(), f"\n{name}: ".encode())
        return replace(file, path=f"usr/share/lintian/overrides/{name}", content=content)
    return file
