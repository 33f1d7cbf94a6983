FROM python:3.13-slim
RUN pip install --no-cache-dir "psycopg2-binary==2.9.*"
COPY . /app
USER nobody
ENTRYPOINT ["python3", "-u", "/app/shop.py"]
