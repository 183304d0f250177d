services:
  notes:
    build: .
    image: gong-example-notes
    command: python3 /app/server.py
    environment:
      WRITE_THROUGH: ${WRITE_THROUGH:-}
    volumes: [notes:/data]
    healthcheck:
      test: [CMD, test, -e, /data/notes]

  client:
    image: gong-example-notes
    command: python3 /app/ready.py
    depends_on:
      notes: {condition: service_healthy}
    volumes: [./main:/opt/antithesis/test/v1/main]

volumes:
  notes:
