# Copy to .gitlab-ci.yml. The runner's containers must be privileged: the tests start containers and namespaces of their own.
stages:
  - quick
  - test

default:
  image: debian:trixie
  before_script:
    - apt-get update -qq
    - apt-get install -y -qq --no-install-recommends git python3 python3-venv ca-certificates

variables:
  XDG_CACHE_HOME: $CI_PROJECT_DIR/.cache
  # The upgrade tests build earlier releases from their commits.
  GIT_DEPTH: "0"

quick:
  stage: quick
  timeout: 30 minutes
  script:
    - ./inv test --strict --quick --junit reports
  cache:
    key: quick
    paths:
      - .cache/consul-docker-host
  artifacts:
    when: always
    paths:
      - reports
    reports:
      junit: reports/TEST-*.xml

shard:
  stage: test
  timeout: 90 minutes
  # GitLab numbers the jobs: CI_NODE_INDEX is 1 to CI_NODE_TOTAL.
  parallel: 4
  script:
    # Add --strict with an image that has micromamba. Without it, the tests of clients are named as not run.
    - ./inv test --shard $CI_NODE_INDEX/$CI_NODE_TOTAL --junit reports
    - ./inv cache --prune
  cache:
    key: shard-$CI_NODE_INDEX
    paths:
      - .cache/consul-docker-host
  artifacts:
    when: always
    paths:
      - reports
    reports:
      junit: reports/TEST-*.xml
