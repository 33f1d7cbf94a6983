# IMAGE and TAG come from cdh.toml, DB_PASSWORD and REPORT_TOKEN from the application's secrets file.
x-program: &program
  image: ${IMAGE}:${TAG}
  init: true
  environment: &database
    PGHOST: db.service.consul
    PGUSER: shop
    PGPASSWORD: ${DB_PASSWORD}
  logging:
    driver: local

services:
  migrate:
    <<: *program
    command: [migrate]
    restart: "no"

  web:
    <<: *program
    command: [web]
    restart: always
    environment:
      <<: *database
      REPORT_TOKEN: ${REPORT_TOKEN}
    ports: ["8000:8000"]
    labels:
      SERVICE_NAME: shop
    depends_on:
      migrate: {condition: service_completed_successfully}

  worker:
    <<: *program
    command: [worker]
    restart: always
    depends_on:
      migrate: {condition: service_completed_successfully}
