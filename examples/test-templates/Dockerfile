FROM python:3.11-slim
RUN pip install --no-cache-dir antithesis
COPY server.py ready.py /app/
