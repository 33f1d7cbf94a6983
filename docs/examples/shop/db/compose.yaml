services:
  postgres:
    image: postgres:17
    restart: always
    environment:
      # The image creates this user, and a database of the same name, when it finds an empty volume.
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: ${DB_PASSWORD}
      # For psql and pg_dump in this container.
      PGUSER: shop
    # A fixed port, so that programs on every host can connect to db.service.consul:5432.
    ports: ["5432:5432"]
    labels:
      SERVICE_NAME: db
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      # Over TCP, because a temporary server answers on the Unix socket while the image creates the database.
      test: [CMD, pg_isready, --host, 127.0.0.1]
      interval: 2s
      start_period: 2m
    logging:
      driver: local

volumes:
  data:
