# One node and its server, for development:
#   docker compose -f src/projection/deploy/compose.yaml up --build
# Create the stream yourself; the node waits for it.
name: projection

services:
  nats:
    image: nats:2.11-alpine
    command: ["-js", "-sd", "/data", "-m", "8222"]
    ports: ["127.0.0.1:4222:4222"]
    volumes: ["nats:/data"]
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8222/healthz?js-enabled-only=true"]
      interval: 2s
      timeout: 2s
      retries: 15
    restart: unless-stopped

  projection:
    build:
      context: ../../..
      dockerfile: src/projection/deploy/Dockerfile
    image: projection:local
    depends_on:
      nats: { condition: service_healthy }
    environment:
      PROJECTION_NATS_URL: nats://nats:4222
      PROJECTION_STREAM: ${PROJECTION_STREAM:-EVENTS}
    # To this machine only, because queries need no token.
    ports: ["127.0.0.1:8090:8090"]
    volumes:
      - views:/data
      - ./manifest.yaml:/etc/projection/manifest.yaml:ro
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Longer than shutdown_timeout (8s).
    stop_grace_period: 30s
    restart: unless-stopped

volumes:
  nats:
  views:
