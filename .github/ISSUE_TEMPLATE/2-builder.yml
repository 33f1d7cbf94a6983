name: A task of the builder fails
description: "./inv build, deploy, repo, image or another task does not do what it should."
labels: [builder]
body:
  - type: textarea
    id: output
    attributes:
      label: The command and its whole output
      description: Remove secrets. A failed deploy also needs `consul-docker-host check --json` of a host that failed.
      render: text
    validations:
      required: true
  - type: textarea
    id: settings
    attributes:
      label: Your settings
      description: The keys that differ from packaging/settings.toml.
      render: toml
  - type: input
    id: system
    attributes:
      label: System, Python and commit
      placeholder: Ubuntu 24.04, Python 3.15, git rev-parse --short HEAD
    validations:
      required: true
