# What `services` advises for traefik_labels.yaml.
services:
  unprobed: {ports: ["8081"]}
  twins: {ports: !override ["80", "18081:8081"], deploy: {replicas: 1}}
  metrics: {ports: ["80"]}
  inner: {ports: ["8080"]}
  word: {labels: {traefik.enable: true}}
  root: {labels: !override [traefik.enable=true, "traefik.http.routers.root.rule=Host(`root.example`)"]}
  ruleless: {labels: ["traefik.http.routers.ruleless.rule=Host(`ruleless-many`)"]}
  ignored: {labels: {SERVICE_IGNORE: "", SERVICE_NAME: ignored}}
  vpn: {ports: ["7002"]}
  portless: {labels: [traefik.http.services.portless.loadbalancer.server.port=7002]}
  tunnel: {ports: ["7001"]}
  asking: {labels: [traefik.http.middlewares.ask.forwardauth.address=http://sso.service.consul:9091/verify]}
  relay: {labels: [traefik.http.services.relay.loadbalancer.server.url=http://sso.service.consul:9091]}
  admin: {labels: [traefik.http.routers.admin.middlewares=gate@file]}
  vault: {labels: [traefik.http.routers.vault-admin.middlewares=gate@file]}
  blog: {labels: [traefik.http.routers.blog-admin.middlewares=gate@file]}
