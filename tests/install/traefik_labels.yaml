# Services as people label them for a Traefik beside them, in the manner of public files for whoami, Gitea, MinIO,
# Nextcloud, Authelia, Vaultwarden, Home Assistant and programs behind a VPN.
x-bare: &bare
  image: echo
  volumes: [/usr:/usr:ro, /root/echo_server.py:/echo_server.py:ro]
x-app: &app
  <<: *bare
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
        Host(`cloud.example`) ||
        Host(`files.example`)
      traefik.http.routers.cloud.middlewares: dav,robots@docker
      traefik.http.middlewares.dav.redirectregex.regex: ^(https?://[^/]{1,99})/.well-known/(?:card|cal)dav
      traefik.http.middlewares.dav.redirectregex.replacement: $${1}/dav/
      traefik.http.middlewares.robots.headers.customResponseHeaders.X-Robots-Tag: noindex, nofollow
  api:
    <<: *app
    environment: {APP: api}
    labels:
      - traefik.enable=true
      - traefik.http.routers.api.rule=Host(`api.example`) && PathPrefix(`/v1`)
      - traefik.http.routers.api.middlewares=api
      - traefik.http.middlewares.api.chain.middlewares=strip@docker,mark
      - traefik.http.middlewares.strip.stripprefix.prefixes=/v1
      - traefik.http.middlewares.mark.headers.customrequestheaders.X-Added=by-label
  secure:
    <<: *app
    environment: {APP: secure}
    labels:
      - traefik.enable=true
      - traefik.http.routers.secure.rule=Host(`secure.example`)
      - traefik.http.routers.secure.tls=true
  dns:
    <<: *app
    ports: ["53/udp"]
    environment: {APP: dns, PORTS: 53}
    labels:
      - traefik.enable=true
      - traefik.udp.routers.dns.entrypoints=dns
  # It names the service that the Docker provider makes by default.
  pages:
    <<: *app
    environment: {APP: pages}
    labels:
      - traefik.enable=true
      - traefik.http.routers.pages.rule=Host(`pages.example`)
      - traefik.http.routers.pages.service=pages-many
      - traefik.http.routers.pages.middlewares=pages
      - traefik.http.middlewares.pages.errors.status=503
      - traefik.http.middlewares.pages.errors.service=pages-many@docker
      - traefik.http.middlewares.pages.errors.query=/sorry

  # Ports.
  checked:
    <<: *app
    deploy: {replicas: 2}
    environment: {APP: checked}
    labels:
      - traefik.enable=true
      - traefik.http.routers.checked.rule=Host(`checked.example`)
      - traefik.http.services.checked.loadbalancer.server.port=80
      - traefik.http.services.checked.loadbalancer.healthcheck.path=/
      - traefik.http.services.checked.loadbalancer.healthcheck.interval=1s
      - traefik.http.services.checked.loadbalancer.healthcheck.port=80
  probed:
    <<: *app
    ports: ["80", "8081"]
    environment: {APP: probed, PORTS: 80 8081}
    labels:
      - traefik.enable=true
      - traefik.http.routers.probed.rule=Host(`probed.example`)
      - traefik.http.services.probed.loadbalancer.server.port=80
      - traefik.http.services.probed.loadbalancer.healthcheck.path=/
      - traefik.http.services.probed.loadbalancer.healthcheck.interval=1s
      - traefik.http.services.probed.loadbalancer.healthcheck.port=8081
  unprobed:
    <<: *app
    environment: {APP: unprobed, PORTS: 80 8081}
    labels:
      - traefik.enable=true
      - traefik.http.routers.unprobed.rule=Host(`unprobed.example`)
      - traefik.http.services.unprobed.loadbalancer.server.port=80
      - traefik.http.services.unprobed.loadbalancer.healthcheck.path=/
      - traefik.http.services.unprobed.loadbalancer.healthcheck.interval=1s
      - traefik.http.services.unprobed.loadbalancer.healthcheck.port=8081
  twins:
    <<: *app
    ports: ["80", "8081"]
    deploy: {replicas: 2}
    environment: {APP: twins, PORTS: 80 8081}
    labels:
      - traefik.enable=true
      - traefik.http.routers.twins.rule=Host(`twins.example`)
      - traefik.http.services.twins.loadbalancer.server.port=80
      - traefik.http.services.twins.loadbalancer.healthcheck.path=/
      - traefik.http.services.twins.loadbalancer.healthcheck.interval=1s
      - traefik.http.services.twins.loadbalancer.healthcheck.port=8081
  sticky:
    <<: *app
    ports: ["80", "9100"]
    environment: {APP: sticky, PORTS: 80 9100}
    labels:
      - traefik.enable=true
      - traefik.http.routers.sticky.rule=Host(`sticky.example`)
      - traefik.http.services.sticky.loadbalancer.sticky.cookie.name=visit
  metrics:
    <<: *app
    ports: ["9100"]
    expose: ["80"]
    environment: {APP: metrics, PORTS: 80 9100}
    labels:
      - traefik.enable=true
      - traefik.http.routers.metrics.rule=Host(`metrics.example`)
      - SERVICE_NAME=metrics
  inner:
    <<: *bare
    environment: {APP: inner, PORTS: 8080}
    labels:
      - traefik.enable=true
      - traefik.http.routers.inner.rule=Host(`inner.example`)
      - traefik.http.services.inner.loadbalancer.server.port=8080

  # Spellings of traefik.enable. All containers with one port are instances of the service echo.
  hidden:
    <<: *app
    environment: {APP: hidden}
    labels:
      - traefik.enable=false
      - traefik.http.routers.hidden.rule=Host(`hidden.example`)
  named:
    <<: *app
    environment: {APP: named}
    labels:
      - traefik.enable=0
      - SERVICE_NAME=named
  digit:
    <<: *app
    environment: {APP: digit}
    labels:
      - traefik.enable=1
      - traefik.http.routers.digit.rule=Host(`digit.example`)
  capital:
    <<: *app
    environment: {APP: capital}
    labels:
      - traefik.Enable=True
      - traefik.http.routers.capital.rule=Host(`capital.example`)
  word:
    <<: *app
    environment: {APP: word}
    labels:
      - traefik.enable=yes
      - traefik.http.routers.word.rule=Host(`word.example`)
  root:
    <<: *app
    environment: {APP: root}
    labels:
      - Traefik.enable=true
      - traefik.http.routers.root.rule=Host(`root.example`)
  ruleless:
    <<: *app
    environment: {APP: ruleless}
    labels:
      - traefik.enable=true
      - SERVICE_NAME=ruleless
  ignored:
    <<: *app
    environment: {APP: ignored}
    labels:
      - traefik.enable=true
      - traefik.http.routers.ignored.rule=Host(`ignored.example`)
      - SERVICE_IGNORE=1

  # Networks that are not the container's own.
  vpn:
    <<: *app
    ports: ["7000"]
    environment: {APP: vpn, PORTS: 7999}
  tunnelled:
    <<: *bare
    network_mode: service:vpn
    environment: {APP: tunnelled, PORTS: 7000}
    labels:
      - traefik.enable=true
      - traefik.http.routers.tunnelled.rule=Host(`tunnelled.example`)
      - traefik.http.services.tunnelled.loadbalancer.server.port=7000
  portless:
    <<: *bare
    network_mode: service:vpn
    environment: {APP: portless, PORTS: 7002}
    labels:
      - traefik.enable=true
      - traefik.http.routers.portless.rule=Host(`portless.example`)
  tunnel:
    <<: *bare
    environment: {APP: tunnel, PORTS: 7999}
  closed:
    <<: *bare
    network_mode: service:tunnel
    environment: {APP: closed, PORTS: 7001}
    labels:
      - traefik.enable=true
      - traefik.http.routers.closed.rule=Host(`closed.example`)
      - traefik.http.services.closed.loadbalancer.server.port=7001
  home:
    <<: *bare
    network_mode: host
    environment: {APP: home, PORTS: 8123}
    labels:
      - traefik.enable=true
      - traefik.http.routers.home.rule=Host(`home.example`)
      - traefik.http.services.home.loadbalancer.server.port=8123

  # Addresses of containers.
  sso:
    <<: *app
    ports: ["9091:9091"]
    environment: {APP: sso, PORTS: 9091}
    labels:
      - SERVICE_NAME=sso
      - traefik.enable=true
      - traefik.http.routers.sso.rule=Host(`sso.example`)
      - traefik.http.middlewares.sso.forwardauth.address=http://sso:9091/verify
  protected:
    <<: *app
    environment: {APP: protected}
    labels:
      - traefik.enable=true
      - traefik.http.routers.protected.rule=Host(`protected.example`)
      - traefik.http.routers.protected.middlewares=sso@docker
  asking:
    <<: *app
    environment: {APP: asking}
    labels:
      - traefik.enable=true
      - traefik.http.routers.asking.rule=Host(`asking.example`)
      - traefik.http.routers.asking.middlewares=ask
      - traefik.http.middlewares.ask.forwardauth.address=http://sso:9091/verify
  itself:
    <<: *app
    environment: {APP: itself}
    labels:
      - traefik.enable=true
      - traefik.http.routers.itself.rule=Host(`itself.example`)
      - traefik.http.services.itself.loadbalancer.server.url=http://itself:80
  relay:
    <<: *app
    environment: {APP: relay}
    labels:
      - traefik.enable=true
      - traefik.http.routers.relay.rule=Host(`relay.example`)
      - traefik.http.services.relay.loadbalancer.server.url=http://sso:9091

  # Middlewares with a password, and those of Traefik's own container.
  moved:
    <<: *app
    environment: {APP: moved}
    labels:
      - traefik.enable=true
      - traefik.http.routers.moved.rule=Host(`moved.example`)
      - traefik.http.routers.moved.middlewares=to-https
  admin:
    <<: *app
    environment: {APP: admin}
    labels:
      - traefik.enable=true
      - traefik.http.routers.admin.rule=Host(`admin.example`)
      - traefik.http.routers.admin.middlewares=gate
      - traefik.http.middlewares.gate.basicauth.users=admin:{SHA}made-up
  vault:
    <<: *app
    environment: {APP: vault}
    labels:
      - traefik.enable=true
      - traefik.http.routers.vault.rule=Host(`vault.example`)
      - traefik.http.routers.vault-admin.rule=Host(`vault.example`) && PathPrefix(`/admin`)
      - traefik.http.routers.vault-admin.middlewares=vault
      - traefik.http.middlewares.vault.basicauth.users=admin:{SHA}made-up
  blog:
    <<: *app
    environment: {APP: blog}
    labels:
      - traefik.enable=true
      - traefik.http.routers.blog.rule=Host(`blog.example`)
      - traefik.http.routers.blog-admin.rule=Host(`blog.example`) && PathPrefix(`/admin`)
      - traefik.http.routers.blog-admin.middlewares=staff@docker
  wiki:
    <<: *app
    environment: {APP: wiki}
    labels:
      - traefik.enable=true
      - traefik.http.routers.wiki.rule=Host(`wiki.example`)
      - traefik.http.routers.wiki-admin.rule=Host(`wiki.example`) && PathPrefix(`/admin`)
      - traefik.http.routers.wiki-admin.middlewares=frame
