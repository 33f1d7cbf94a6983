services:
  web:
    image: app
    restart: always
    ports: ["5432:80", "80"]
    volumes: ["rows:/rows", "./pages:/pages:ro"]
volumes: {rows: {}}
