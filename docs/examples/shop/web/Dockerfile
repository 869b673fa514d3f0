ARG PYTHON_IMAGE=python:3.13-slim
FROM ${PYTHON_IMAGE}
RUN python3 -m pip install --disable-pip-version-check pg8000 redis
WORKDIR /app
COPY *.py ./
EXPOSE 8000
