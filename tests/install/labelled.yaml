# Services as people label them for a Traefik beside them, in the manner of public files for whoami, Gitea, MinIO, Nextcloud and a
# dashboard with a password. Only `ports` is added.
x-app: &app
  image: nginx:1.28
  ports: ["80"]

services:
  # Two containers of one image, each with only a rule.
  one:
    <<: *app
    environment: {APP: one}
    labels: [traefik.enable=true, "traefik.http.routers.one.rule=Host(`one.example`)"]
  two:
    <<: *app
    environment: {APP: two}
    labels: [traefik.enable=true, "traefik.http.routers.two.rule=Host(`two.example`)"]
  git:
    <<: *app
    ports: ["22", "3000"]
    environment: {APP: git, PORTS: 22 3000}
    labels:
      - traefik.enable=true
      - traefik.docker.network=proxy
      - traefik.http.routers.git.rule=Host(`git.example`)
      - traefik.http.routers.git.entrypoints=web
      - traefik.http.services.git.loadbalancer.server.port=3000
      - traefik.tcp.routers.git-ssh.rule=HostSNI(`*`)
      - traefik.tcp.routers.git-ssh.entrypoints=ssh
      - traefik.tcp.services.git-ssh.loadbalancer.server.port=22
  store:
    <<: *app
    ports: ["9000", "9001"]
    environment: {APP: store, PORTS: 9000 9001}
    labels:
      traefik.enable: true
      traefik.http.routers.s3.rule: Host(`s3.example`)
      traefik.http.routers.s3.service: s3
      traefik.http.services.s3.loadBalancer.server.port: 9000
      traefik.http.routers.console.rule: Host(`console.example`)
      traefik.http.routers.console.service: console@docker
      traefik.http.services.console.loadBalancer.server.port: 9001
  cloud:
    <<: *app
    environment: {APP: cloud}
    labels:
      traefik.enable: true
      traefik.http.routers.cloud.rule: |
        Host(`cloud.example`)
        || Host(`files.example`)
      traefik.http.routers.cloud.middlewares: dav,robots@docker
      traefik.http.middlewares.dav.redirectregex.regex: ^(https?://[^/]{1,99})/.well-known/(?:card|cal)dav
      traefik.http.middlewares.dav.redirectregex.replacement: $${1}/dav/
      traefik.http.middlewares.robots.headers.customResponseHeaders.X-Robots-Tag: noindex, nofollow
  admin:
    <<: *app
    labels:
      - traefik.enable=true
      - traefik.http.routers.admin.rule=Host(`admin.example`)
      - traefik.http.routers.admin.middlewares=gate
      - traefik.http.middlewares.gate.basicauth.realm=staff
      - traefik.http.middlewares.gate.basicauth.users=admin:$$apr1$$made$$up
  inner:
    image: nginx:1.28
    environment: {PORTS: 8080}
    labels:
      - traefik.enable=true
      - traefik.http.routers.inner.rule=Host(`inner.example`)
      - traefik.http.services.inner.loadbalancer.server.port=8080
  slow:
    <<: *app
    labels: {SERVICE_NAME: slow, SERVICE_CHECK_STARTING: critical}
    healthcheck: {test: [CMD, test, -e, /ready], interval: 1s, start_period: 20m}
