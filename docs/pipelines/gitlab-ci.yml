# .gitlab-ci.yml: builds and tests your package; a tag such as v1.4.0 also publishes it in the project's package registry.
# The runner's containers must be privileged, because the test starts containers of its own.
# For a weekly run, add a schedule under Build > Pipeline schedules; this file cannot have one.
# For container images in a private registry, set the variable DOCKER_AUTH_CONFIG to the text of Docker's config.json.
# To publish each tag in your apt repository, set the variables REPOSITORY_SITE, REPOSITORY_KEY and REPOSITORY_SSH_KEY.
# To deploy each tag, set the variables DEPLOY_INVENTORY, DEPLOY_SSH_KEY and DEPLOY_SECRETS.
# A hosted runner reaches private hosts only through a jump host or a VPN: see "Test and deploy from a pipeline" in the manual.
stages:
  - package
  - publish

default:
  image: python:3.15-slim-trixie

variables:
  CDH_SOURCE: "git+https://git.example.com/consul-docker-host.git@COMMIT"
  # The runner fetches the content of Git LFS by default, but submodules only with these two.
  GIT_SUBMODULE_STRATEGY: recursive
  GIT_SUBMODULE_FORCE_HTTPS: "true"
  PIP_ROOT_USER_ACTION: ignore
  XDG_CACHE_HOME: $CI_PROJECT_DIR/.cache

package:
  stage: package
  timeout: 30 minutes
  before_script:
    - apt-get update -qq && apt-get install -y -qq --no-install-recommends git skopeo
    - pip install "$CDH_SOURCE"
    - if [ -n "$DOCKER_AUTH_CONFIG" ]; then mkdir -p ~/.docker && printenv DOCKER_AUTH_CONFIG >~/.docker/config.json; fi
  script:
    # Without a tag: the version in cdh.toml.
    - cdh build --version "$CI_COMMIT_TAG"
    - if [ "$CI_PIPELINE_SOURCE" = schedule ]; then WEEKLY=yes; fi
    # If cdh.toml names archives in `images`, write them into images/, which the job `disk-image` gets too:
    # - mkdir -p images && skopeo copy docker://IMAGE docker-archive:images/NAME.tar:IMAGE
    - cdh test --strict --version "$CI_COMMIT_TAG" --upgrade-from published --junit reports ${WEEKLY:+--drills}
  cache:
    key: cdh-downloads
    # Not engine/: the cache is a zip, which does not keep the hard links and owners in Docker's layers.
    paths:
      - .cache/consul-docker-host/consul
      - .cache/consul-docker-host/images
  artifacts:
    when: always
    paths:
      - dist
      - images
    reports:
      junit: reports/TEST-*.xml

disk-image:
  stage: publish
  timeout: 60 minutes
  dependencies: [package]
  rules:
    - if: $CI_COMMIT_TAG || $CI_PIPELINE_SOURCE == "schedule" || $CI_PIPELINE_SOURCE == "web"
  before_script:
    - apt-get update -qq && apt-get install -y -qq --no-install-recommends git gpg gpgv skopeo
    - apt-get install -y -qq debian-archive-keyring dosfstools e2fsprogs fdisk mmdebstrap mtools ovmf qemu-system-x86 qemu-utils
    - pip install "consul-docker-host-builder[image] @ $CDH_SOURCE"
    - if [ -n "$DOCKER_AUTH_CONFIG" ]; then mkdir -p ~/.docker && printenv DOCKER_AUTH_CONFIG >~/.docker/config.json; fi
  script:
    - cdh image --fresh --version "$CI_COMMIT_TAG"
  artifacts:
    # The image is larger than GitLab's default limit for artifacts; raise that, or upload the image to your cloud here.
    expire_in: 14 days
    paths:
      - dist/images

publish:
  stage: publish
  rules:
    - if: $CI_COMMIT_TAG
  before_script:
    - apt-get update -qq && apt-get install -y -qq --no-install-recommends curl
  script:
    - |
      # The registry has no directories.
      sed -i 's|  .*/|  |' dist/SHA256SUMS
      url=$CI_API_V4_URL/projects/$CI_PROJECT_ID/packages/generic/$CI_PROJECT_NAME/$CI_COMMIT_TAG/
      for file in $(find dist -type f); do
        printf 'JOB-TOKEN: %s' "$CI_JOB_TOKEN" | curl -fsS --header @- --upload-file "$file" "$url" || exit
      done

# A release candidate, such as v1.4.0-rc1, goes to the channel testing.
repository:
  stage: publish
  timeout: 30 minutes
  dependencies: [package]
  rules:
    - if: $CI_COMMIT_TAG && $REPOSITORY_SITE
  environment: repository
  resource_group: repository
  variables:
    RSYNC_RSH: ssh -o UserKnownHostsFile=known_hosts
  before_script:
    - apt-get update -qq && apt-get install -y -qq --no-install-recommends git gpg gpg-agent libglib2.0-0t64 openssh-client rpm rsync
    - pip install "consul-docker-host-builder[repo] @ $CDH_SOURCE"
  script:
    - key=$(mktemp) && export key && trap 'rm "$key"' EXIT && printenv REPOSITORY_KEY >"$key"
    - ssh-agent sh -c 'printenv REPOSITORY_SSH_KEY | ssh-add -q - && cdh repo --version "$CI_COMMIT_TAG" --key "$key" --site "$REPOSITORY_SITE"'

deploy:
  stage: publish
  timeout: 60 minutes
  # The package that this job has tested. Nothing is built again.
  dependencies: [package]
  rules:
    - if: $CI_COMMIT_TAG && $DEPLOY_INVENTORY
  environment: production
  resource_group: production
  before_script:
    - apt-get update -qq && apt-get install -y -qq --no-install-recommends git openssh-client
    - pip install "consul-docker-host-builder[deploy] @ $CDH_SOURCE"
  script:
    - case $(ls dist) in *~*) echo "a release candidate is not deployed" && exit ;; esac
    - if [ -n "$DEPLOY_SECRETS" ]; then printenv DEPLOY_SECRETS | base64 -d | tar -xz --no-same-owner; fi
    - ssh-agent sh -c 'printenv DEPLOY_SSH_KEY | ssh-add -q - && cdh deploy --inventory "$DEPLOY_INVENTORY"'
