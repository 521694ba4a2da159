# A weather station, which docs/from-compose.md runs. To try it without a sensor, write /dev/null in place of /dev/ttyUSB0.
services:
  db:
    image: redis:7.4
    command: redis-server --appendonly yes --requirepass ${DB_PASSWORD}
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, redis-cli, ping]
    restart: unless-stopped
  web:
    build: .
    environment:
      TITLE: Greenhouse
      DB_HOST: db
      DB_PASSWORD: ${DB_PASSWORD}
    devices:
      - /dev/ttyUSB0:/dev/sensor
    ports:
      - 8000:8080
    depends_on: [db]
    restart: unless-stopped
volumes:
  data:
