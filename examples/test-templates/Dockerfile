FROM python:3.15-slim
RUN pip install --no-cache-dir antithesis
COPY server.py ready.py /app/
